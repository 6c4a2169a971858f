import type { ConnectionHandler, LockClient, Transport } from '@lockd/client';
import { EMBEDDING } from '@lockd/client/node';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ConfigurationError } from '../../../../src/config/config.ts';
import { type EmbedOptions, parseOptions } from '../../../../src/embed/app-thread/options.ts';
import { Clustered } from '../../../../src/embed/app-thread/several-machines/clustered.ts';
import type { HostedInstance, Machine } from '../../../../src/embed/app-thread/several-machines/machine.ts';
import type { ClusterPeers } from '../../../../src/embed/discovery/locate.ts';
import type { Registration, Report } from '../../../../src/embed/discovery/protocol.ts';
import { NodeStartError } from '../../../../src/storage/node-error.ts';
import { hasEnded, including } from '../../helpers.ts';
import { clientOf, report, voter } from '../../kubernetes/examples.ts';
import { World } from '../../kubernetes/world.ts';

const [OWN, SECOND, REMOTE] = ['192.0.2.1', '192.0.2.11', '192.0.2.2'];
const secret = 's'.repeat(32);
const READY = voter('a', 0, {
  client: clientOf(OWN),
  state: 'ready',
  leader: clientOf(REMOTE),
  isAddressProven: false,
});
const newHandler = () => ({ onOpen() {}, onFrame() {}, onClose: vi.fn<ConnectionHandler['onClose']>() });

/** A scripted machine with the addresses `OWN` and `SECOND`, on which one process calls `embed`. */
class FakeMachine implements Machine {
  readonly world = new World();
  readonly clock = this.world.clock;
  readonly dial = this.world.dial;
  pod: Machine['pod'];
  mount: Machine['mount'];
  readonly warn = vi.fn<Machine['warn']>();
  names: Record<string, string> = { vm1: OWN, vm2: REMOTE };
  directoryId = 'id';
  report: Report = READY;
  /** The instance's answer to a process that is leaving. Undefined if it has another directory. */
  registration: Registration | undefined = { phase: 'leaving', processes: 1 };
  /** What the process has last told the instance. */
  isLeaving: unknown;
  isVoteAbandoned: (() => boolean) | undefined;
  readonly sockets = { open: vi.fn<Transport['open']>() };
  readonly hosted = {
    connect: vi.fn<HostedInstance['connect']>(() => ({ send() {}, close() {} })),
    report: vi.fn<HostedInstance['report']>(async () => this.report),
    register: async (isLeaving: boolean) => this.#register(isLeaving) as Registration,
    isLastOfVoter: vi.fn<HostedInstance['isLastOfVoter']>(),
    stop: vi.fn<HostedInstance['stop']>(async () => {}),
  };
  readonly startInstance = vi.fn<Machine['startInstance']>(async () => this.hosted);
  isElectionStopped = false;
  readonly resolver = {
    addressesOf: vi.fn<Machine['resolver']['addressesOf']>(async (name) => [
      this.names[name] ?? (await Promise.reject(new Error(`EAI_AGAIN ${name}`))),
    ]),
    isLocal: (host: string) => [OWN, SECOND, '127.0.1.1'].includes(host),
    sourceOf: async () => OWN,
    isListening: async () => false,
  };
  readonly keptAlive: Machine['keptAlive'] = (work) => work;
  readonly scrape: Machine['scrape'] = async () => '';
  readonly readDirectoryId = () => this.directoryId;

  warnAtExit(check: () => boolean) {
    this.isVoteAbandoned = check;
    return () => (this.isVoteAbandoned = undefined);
  }

  election(start: () => Promise<HostedInstance>) {
    const election = {
      server: undefined as HostedInstance | undefined,
      failure: undefined,
      findOrHost: async (probe: () => Promise<boolean>) => {
        if (election.server === undefined && !(await probe()) && !this.isElectionStopped)
          election.server = await start();
      },
      resign: () => (election.server = undefined),
      stop: async () => {
        this.isElectionStopped = true;
      },
    };
    return election;
  }

  /** Lets another process host the instance. */
  withHostAt(host: string, more: Partial<Report> = {}): this {
    this.world.add({ ...READY, client: clientOf(host), ...more });
    this.world.onRequest = (op) => {
      if (op !== 'process') return undefined;
      const { directoryId, isLeaving } = this.world.requests.at(-1)?.args ?? {};
      return { ok: directoryId === this.directoryId && this.registration !== undefined, ...this.#register(isLeaving) };
    };
    return this;
  }

  embed(options: Partial<EmbedOptions> = {}): Promise<Clustered> {
    const { settings } = parseOptions({ peers: 'vm1,vm2', secret, dataDir: '/data', ...options });
    return Clustered.start(settings, settings.peers as ClusterPeers, this);
  }

  /** The addresses at which this process has started the instance. */
  get hosts(): string[] {
    return this.startInstance.mock.calls.map(([{ address }]) => address.host);
  }

  /** Passes time, and returns whether `work` has ended by then. */
  endsWithin(ms: number, work: Promise<unknown>): Promise<boolean> {
    return this.world.pass(ms).then(() => hasEnded(work));
  }

  #register(isLeaving: unknown): Registration | undefined {
    this.isLeaving = isLeaving;
    return this.registration && { ...this.registration, ...(isLeaving !== true && { phase: 'staying' }) };
  }
}

const NODE = { name: 'leader', members: [], warnings: ['of both', 'of the leader'] };
const clientWith = (more = {}) => ({ session: 1, status: async () => NODE, ...more }) as unknown as LockClient;

describe('starting', () => {
  test.each([undefined, OWN])(
    'with autoInit and the host %s, a name that is loopback here counts as listed',
    async (host) => {
      const [debian, other] = [new FakeMachine(), new FakeMachine()];
      debian.names = { vm1: '127.0.1.1', vm2: REMOTE, vm3: REMOTE };
      for (const machine of [debian, other]) await machine.embed({ peers: 'vm1,vm2,vm3', autoInit: true, host });
      const [own, theirs] = [debian, other].map(({ startInstance }) => startInstance.mock.lastCall?.[0]);
      expect(own?.fixedPeers).toEqual([OWN, 'vm2', 'vm3'].map(clientOf));
      expect([own?.listId, theirs?.listId]).toEqual([expect.any(String), own?.listId]);
    },
  );

  test.each<[Partial<EmbedOptions>, object]>([
    [
      {},
      {
        dataDir: '/data',
        secrets: [secret],
        address: { host: OWN, port: 7101 },
        node: { failureDomain: OWN },
        fixedPeers: ['vm1', 'vm2'].map(clientOf),
        initCommand: 'lockd init --peers vm1:7101,vm2:7101',
      },
    ],
    [
      { peers: 'dns:vm2', host: SECOND, failureDomain: 'z/m' },
      {
        address: { host: SECOND },
        node: { failureDomain: 'z/m' },
        fixedPeers: undefined,
        initCommand: 'lockd init --peers dns:vm2',
      },
    ],
    [
      { peers: 'dns:vm2', advertise: 'nat:9000' },
      {
        address: { host: '0.0.0.0', port: 7101 },
        advertise: { host: 'nat', port: 9000 },
        node: { failureDomain: 'nat' },
        initCommand: 'lockd init --peers dns:vm2 --port 9000',
      },
    ],
  ])('the options %j configure the instance', async (options, configuration) => {
    const machine = new FakeMachine();
    await machine.embed(options);
    expect(machine.startInstance.mock.calls).toMatchObject([[configuration, {}]]);
    expect((await machine.startInstance.mock.lastCall?.[1].discover?.())?.[0]).toContain(
      options.advertise ? ':9000' : ':7101',
    );
  });

  test.each([
    [new NodeStartError('listen', 'in use', undefined), /^in use.*free both ports/],
    [new NodeStartError('data-directory', 'read-only', undefined), /^read-only$/],
    [new ConfigurationError('forbidden'), /^forbidden$/],
  ])('the local fault "%s" rejects, and is not retried', async (error, message) => {
    const machine = new FakeMachine();
    machine.startInstance.mockRejectedValue(error);
    await expect(machine.embed()).rejects.toThrow(message);
    await machine.world.pass(3000);
    expect([machine.hosts, machine.isVoteAbandoned]).toEqual([[OWN], undefined]);
  });

  test('a locked directory is reported, and retried', async () => {
    const machine = new FakeMachine();
    machine.startInstance.mockRejectedValueOnce(new NodeStartError('data-directory', '', { code: 'STORAGE_LOCKED' }));
    const { transport } = (await machine.embed()).target;
    expect(transport.diagnose?.()).toContain(`another process uses /data, but the instance at ${OWN}:7101 does not`);
    await machine.world.pass(1000);
    expect(transport.diagnose?.()).toBeUndefined();
  });

  test.each([
    ['another directory', '/other', false, 'port 7101 belongs to an instance with the data directory /other'],
    ['another directory at the same path', '/data', false, 'started'],
    ['the same directory at another path', '/other', true, 'started'],
  ])('the port belongs to an instance with %s', async (_, path, isSame, outcome) => {
    const machine = new FakeMachine().withHostAt(OWN, { directory: `${path}/member` });
    if (!isSame) machine.registration = undefined;
    expect(await machine.embed().then(() => 'started', String)).toContain(outcome);
  });

  test('a process takes the instance over as soon as its host has exited', async () => {
    const machine = new FakeMachine().withHostAt(OWN);
    const instance = await machine.embed();
    expect(await instance.status(clientWith())).toMatchObject({ state: 'ready', isHost: false });
    machine.world.remove(OWN);
    await machine.world.pass(0);
    expect(machine.hosts).toEqual([OWN]);
  });

  test('a guest keeps registering, and reports the exit of its host while it takes over', async () => {
    const machine = new FakeMachine().withHostAt(OWN);
    const instance = await machine.embed();
    expect(await machine.world.rates(2)).toEqual({ queries: 2, dials: 0 });
    machine.startInstance.mockReturnValue(new Promise(() => {}));
    machine.world.remove(OWN);
    const [status] = await Promise.all([instance.status(clientWith()), machine.world.pass(2000)]);
    expect(status).toMatchObject({ state: 'pending', reason: including('does not respond') });
  });

  test('an idle host with a configured address sets no timer, and restarts a thread that has crashed', async () => {
    const machine = new FakeMachine();
    await machine.embed({ host: OWN });
    expect(machine.clock.timers.size).toBe(0);
    machine.startInstance.mock.lastCall?.[1].onFatal?.('crashed');
    await machine.world.pass(0);
    expect(machine.hosts).toEqual([OWN, OWN]);
  });

  test("a pod supplies the address and the failure domain, and pauses a client's timeouts until there is a leader", async () => {
    const machine = new FakeMachine();
    machine.pod = { locate: async () => SECOND, failureDomain: 'zone/node' };
    machine.report = report('a', {}, { isInitializing: true });
    const instance = await machine.embed({ peers: 'kubernetes:app=shop' });
    expect(machine.startInstance.mock.lastCall?.[0]).toMatchObject({
      address: { host: SECOND },
      node: { failureDomain: 'zone/node' },
    });
    await machine.world.pass(2000);
    const { pausedMs } = instance.target.transport[EMBEDDING] ?? {};
    await machine.world.pass(3000);
    machine.report = READY;
    await machine.world.pass(5000);
    expect(pausedMs?.()).toBe(4000);
  });

  test("with autoInit, the countdown and the founding delay a client's warning, but a missing machine does not", async () => {
    const machine = new FakeMachine();
    const waiting = (isPausing: boolean) => ({ ...report('a'), list: { id: 'list', sessionTtlMs: 0, isPausing } });
    machine.report = waiting(false);
    const instance = await machine.embed({ peers: [OWN, 'vm2', 'vm3'], autoInit: true });
    const { quietMs } = instance.target.transport[EMBEDDING] ?? {};
    await machine.world.pass(5000);
    expect(quietMs?.()).toBe(0);
    machine.report = waiting(true);
    await machine.world.pass(18_000);
    machine.report = waiting(false);
    await machine.world.pass(30_000);
    expect(quietMs?.()).toBe(28_000);
  });
});

describe('the address', () => {
  test('before DNS works, clients get the cause, and their endpoint works afterwards', async () => {
    const machine = new FakeMachine();
    machine.names = {};
    const { transport } = (await machine.embed()).target;
    const [endpoint, handler] = [transport.defaults?.endpoints?.[0] ?? '', newHandler()];
    transport.open(endpoint, handler);
    machine.names = { vm1: OWN };
    await machine.world.pass(1000);
    expect(handler.onClose).toHaveBeenCalledWith(including('cannot find its own address (EAI_AGAIN vm1)'));
    transport.open(endpoint, handler);
    expect(machine.hosted.connect).toHaveBeenCalledWith(handler);
    expect(machine.sockets.open).not.toHaveBeenCalled();
  });

  test('two listed addresses of this machine are rejected', async () => {
    await expect(new FakeMachine().embed({ peers: [OWN, SECOND] })).rejects.toThrow('set `host`');
  });

  test('an instance on loopback moves when the other names resolve, and stops looking them up once it is reached', async () => {
    const machine = new FakeMachine();
    machine.names = { vm1: '127.0.1.1' };
    const instance = await machine.embed();
    const endpoint = instance.target.transport.defaults?.endpoints?.[0] ?? '';
    await machine.world.pass(60_000);
    // Two names, at the start and after 1, 3, 7, 15, 30, 45 and 60 s.
    expect(machine.resolver.addressesOf).toHaveBeenCalledTimes(16);
    machine.names['vm2'] = REMOTE;
    await machine.world.pass(15_000);
    expect(machine.hosts).toEqual(['127.0.1.1', OWN]);
    expect(machine.hosted.stop).toHaveBeenCalledOnce();
    expect(machine.startInstance.mock.lastCall?.[0].fixedPeers).toEqual([OWN, 'vm2'].map(clientOf));
    const handler = newHandler();
    instance.target.transport.open(endpoint, handler);
    expect(machine.hosted.connect).toHaveBeenCalledWith(handler);
    machine.report = { ...READY, isAddressProven: true };
    await machine.world.pass(15_000);
    machine.resolver.addressesOf.mockClear();
    await machine.world.pass(60_000);
    expect(machine.resolver.addressesOf).not.toHaveBeenCalled();
    // Only the check that the machine still has its address remains.
    expect(machine.clock.timers.size).toBe(1);
  });

  test('a lookup that hangs delays embed() by 5 s, and is reported', async () => {
    const machine = new FakeMachine();
    machine.resolver.addressesOf.mockReturnValue(new Promise(() => {}));
    const [instance] = await Promise.all([machine.embed(), machine.world.pass(5000)]);
    expect(instance.target.transport.diagnose?.()).toContain('discovery timed out');
  });

  test('an instance moves once its DNS name returns more than loopback, even if it does not stop cleanly', async () => {
    const machine = new FakeMachine();
    machine.names = { shop: '127.0.1.1' };
    await machine.embed({ peers: 'dns:shop' });
    machine.hosted.stop.mockRejectedValue(new Error('EIO'));
    machine.names = { shop: OWN };
    await machine.world.pass(1000);
    expect(machine.hosts).toEqual(['127.0.1.1', OWN]);
  });

  test("another port at the machine's own name stays in the list of peers", async () => {
    const machine = new FakeMachine();
    machine.names['vm1'] = '127.0.1.1';
    await machine.embed({ peers: 'vm1,vm1:7102,vm2' });
    expect(machine.startInstance.mock.lastCall?.[0].fixedPeers).toContain('wss://vm1:7102');
  });

  test('an instance at the chosen address is preferred to the recorded address', async () => {
    const machine = new FakeMachine().withHostAt(OWN);
    machine.directoryId = `id@${SECOND} 1 2`;
    expect((await machine.embed()).target.transport.defaults?.endpoints).toEqual([clientOf(OWN)]);
  });

  test('a list of loopback addresses is not checked again', async () => {
    const machine = new FakeMachine();
    await machine.embed({ peers: '127.0.1.1' });
    expect(machine.clock.timers.size).toBe(0);
  });

  test.each([
    ['is used', SECOND, true, {}, []],
    ['is ignored on another machine', REMOTE, true, {}, [OWN]],
    ['is ignored if it has another directory', SECOND, false, {}, [OWN]],
    ['is ignored if `host` is set', SECOND, true, { host: OWN }, [OWN]],
  ])('an instance at the address that the directory records %s', async (_, host, isSame, options, hosts) => {
    const machine = new FakeMachine().withHostAt(host);
    machine.directoryId = `id@${host} 1 2`;
    if (!isSame) machine.registration = undefined;
    const instance = await machine.embed(options);
    await machine.world.pass(2000);
    expect(machine.hosts).toEqual(hosts);
    expect(machine.world.closed.has(clientOf(host))).toBe(!isSame);
    expect(instance.target.transport.defaults?.endpoints).toEqual([clientOf(hosts[0] ?? host)]);
  });

  test('behind NAT, clients reach their own instance on loopback, and others at their addresses', async () => {
    const machine = new FakeMachine().withHostAt('127.0.0.1');
    const { transport } = (await machine.embed({ advertise: 'nat:9000' })).target;
    for (const endpoint of ['wss://nat:9000', clientOf(REMOTE)]) transport.open(endpoint, newHandler());
    expect(machine.sockets.open.mock.calls.map(([url]) => url)).toEqual(['127.0.0.1', REMOTE].map(clientOf));
  });
});

describe('a lost address', () => {
  /** Returns a machine that has lost `OWN`, and whose instance has moved to `SECOND`. */
  async function moved(ownName = OWN, isAddressProven = true) {
    const machine = new FakeMachine();
    const setAddresses = (...hosts: string[]): void => {
      machine.resolver.isLocal = (host) => hosts.includes(host);
      machine.resolver.sourceOf = async () => hosts[0] as string;
    };
    machine.names['vm1'] = ownName;
    machine.report = { ...READY, isAddressProven: true };
    await machine.embed();
    machine.report = { ...READY, isAddressProven };
    setAddresses(SECOND);
    await machine.world.pass(25_000);
    expect(machine.hosts).toEqual([OWN, SECOND]);
    machine.resolver.addressesOf.mockClear();
    return { machine, setAddresses, lookups: () => machine.resolver.addressesOf.mock.calls.length };
  }

  test.each([
    ['listed, and the other one was reached', OWN, true],
    ['listed, and the other one is behind a firewall', OWN, false],
    ['that of a name which is loopback here', '127.0.1.1', true],
  ])('is used again within a second of each return if it is %s', async (_, ownName, isProven) => {
    const { machine, setAddresses } = await moved(ownName, isProven);
    for (const outages of [1, 2]) {
      setAddresses(OWN, SECOND);
      await machine.world.pass(1000);
      expect(machine.hosts.slice(2 * outages)).toEqual([OWN]);
      setAddresses(SECOND);
      await machine.world.pass(25_000);
    }
  });

  test.each(['host', 'guest'])(
    'is found in a list of IP addresses by a %s that starts during the outage',
    async (role) => {
      const machine = new FakeMachine();
      Object.assign(machine.resolver, { isLocal: (host: string) => host === SECOND, sourceOf: async () => SECOND });
      machine.report = { ...READY, isAddressProven: true };
      if (role === 'guest') machine.withHostAt(SECOND, { isAddressProven: true });
      await machine.embed({ peers: [REMOTE, OWN] });
      await machine.world.pass(3000);
      const isLocal = vi.fn<(host: string) => boolean>((host) => host !== REMOTE);
      machine.resolver.isLocal = isLocal;
      if (role === 'guest') machine.world.remove(SECOND);
      await machine.world.pass(1000);
      expect(machine.hosts.at(-1)).toBe(OWN);
      isLocal.mockClear();
      await machine.world.pass(5000);
      expect(isLocal.mock.calls).toEqual([[OWN]]);
    },
  );

  test('is not given up again for an address that the machine has lost in the meantime', async () => {
    const { machine, setAddresses } = await moved('127.0.1.1');
    for (const hosts of [['192.0.2.21'], [OWN], [SECOND, OWN]]) {
      setAddresses(...hosts);
      await machine.world.pass(10_000);
    }
    expect(machine.hosts).toEqual([OWN, SECOND, '192.0.2.21', OWN]);
  });

  test('causes no lookups while it is gone, and few if it returns after the name has changed', async () => {
    const { machine, setAddresses, lookups } = await moved();
    machine.names['vm1'] = SECOND;
    await machine.world.pass(20_000);
    expect(lookups()).toBe(0);
    setAddresses(OWN, SECOND);
    await machine.world.pass(60_000);
    // Two names, after 1, 3, 7, 15, 30, 45 and 60 s.
    expect([machine.hosts, lookups()]).toEqual([[OWN, SECOND], 14]);
  });
});

describe('status', () => {
  const joining = { state: 'pending', reason: 'joining' } as const;
  test.each<[string, Partial<Report>, object, boolean, object]>([
    [
      'all is well',
      { warnings: ['own', 'of both'] },
      {},
      true,
      { state: 'ready', reason: null, warnings: ['own', ...NODE.warnings], clusterId: 'old', isHost: true, node: NODE },
    ],
    ['the client has no session', {}, { session: 0 }, false, { state: 'pending', reason: including('no session') }],
    [
      'the leader is silent',
      {},
      { status: () => Promise.reject(new Error('late')) },
      false,
      { state: 'pending', reason: 'late' },
    ],
    ['the instance is joining', joining, {}, false, { ...joining, node: NODE }],
    ['only the state of a joining instance is needed', joining, {}, true, { ...joining, node: null }],
    [
      'there is no leader',
      { state: 'no-quorum', reason: 'lost', leader: null },
      {},
      false,
      { state: 'no-quorum', reason: 'lost', node: null },
    ],
  ])('if %s', async (_, reported, client, isStateOnly, expected) => {
    const machine = new FakeMachine();
    const instance = await machine.embed();
    machine.report = { ...READY, ...reported };
    expect(await instance.status(clientWith(client), isStateOnly)).toMatchObject(expected);
  });

  test("a client's errors do not blame an instance that is joining a cluster with a leader", async () => {
    const machine = new FakeMachine();
    machine.report = { ...READY, ...joining };
    expect((await machine.embed()).target.transport.diagnose?.()).toBeUndefined();
  });

  test("a client that dials again learns that the instance's thread is frozen", async () => {
    const machine = new FakeMachine();
    const { transport } = (await machine.embed()).target;
    machine.hosted.report.mockReturnValue(new Promise(() => {}));
    transport.open(clientOf(REMOTE), newHandler());
    await machine.world.pass(6000);
    expect(transport.diagnose?.()).toBe("the instance's thread does not respond");
    expect(machine.hosted.connect).not.toHaveBeenCalled();
  });

  test.each([
    [READY, 250],
    [{ ...READY, ...joining }, 250],
    [undefined, 10_000],
  ])('init() waits up to 10 s until the own instance has found the cluster (%#)', async (found, ms) => {
    const machine = new FakeMachine();
    machine.report = { ...READY, state: 'uninitialized' };
    const instance = await machine.embed({ peers: 'nat', advertise: 'nat' });
    machine.world.add(report('127.0.0.1', { pod: undefined }));
    const init = instance.init({}, () => {});
    expect(await machine.endsWithin(1000, init)).toBe(false);
    machine.report = found ?? report('a');
    expect(await machine.endsWithin(250, init)).toBe(found !== undefined);
    expect(await machine.endsWithin(ms, init)).toBe(true);
  });
});

describe.each(['host', 'guest'])('leaving as the %s', (role) => {
  async function start() {
    const machine = role === 'host' ? new FakeMachine() : new FakeMachine().withHostAt(OWN);
    return { machine, instance: await machine.embed() };
  }

  test.each(['left', 'staying'] as const)(
    'leave() ends when the instance answers "%s", and can be withdrawn',
    async (phase) => {
      const { machine, instance } = await start();
      const left = instance.requestLeave(10_000);
      expect([await machine.endsWithin(1000, left), machine.isLeaving]).toEqual([false, true]);
      machine.registration = { phase, processes: 1 };
      expect(await machine.endsWithin(250, left)).toBe(true);
      instance.cancelLeave();
      await machine.world.pass(0);
      expect(machine.isLeaving).toBe(false);
    },
  );

  test('close() waits for the handover if the process that kept the instance has gone, and then stops everything', async () => {
    const { machine, instance } = await start();
    machine.registration = { phase: 'staying', processes: 2 };
    instance.leave(2000);
    await machine.world.pass(0);
    expect(machine.isLeaving).toBe(true);
    machine.registration = { phase: 'leaving', processes: 1 };
    const stopped = instance.stop();
    expect([await machine.endsWithin(1750, stopped), await machine.endsWithin(250, stopped)]).toEqual([false, true]);
    await machine.world.pass(2000);
    expect(machine.hosted.stop).toHaveBeenCalledTimes(machine.hosts.length);
    expect(machine.isElectionStopped).toBe(true);
    expect([machine.clock.timers.size, [...machine.world.closed]]).toEqual([0, [clientOf(OWN)]]);
  });
});

test('leave() does not wait in a process that has found no instance', async () => {
  const machine = new FakeMachine();
  machine.names = {};
  const instance = await machine.embed();
  expect(await machine.endsWithin(250, instance.requestLeave(10_000))).toBe(true);
});

describe('the warning at exit', () => {
  test("is due in a voter's last process, until it has waited for the handover", async () => {
    const machine = new FakeMachine();
    const instance = await machine.embed();
    machine.hosted.isLastOfVoter.mockReturnValueOnce(false);
    expect(machine.isVoteAbandoned?.()).toBe(false);
    void instance.requestLeave(1000);
    expect(machine.isVoteAbandoned?.()).toBe(true);
    await machine.world.pass(1000);
    expect(machine.isVoteAbandoned?.()).toBe(false);
  });

  test.each([
    [2, READY.name, true],
    [3, READY.name, false],
    [2, null, false],
  ])(
    'in a guest whose host has just exited, with %i processes and the voter %s: %s',
    async (processes, name, isDue) => {
      const machine = new FakeMachine().withHostAt(OWN, { name });
      machine.registration = { phase: 'staying', processes };
      await machine.embed();
      expect(machine.isVoteAbandoned?.()).toBe(false);
      machine.startInstance.mockReturnValue(new Promise(() => {}));
      machine.world.remove(OWN);
      await machine.world.pass(0);
      expect(machine.isVoteAbandoned?.()).toBe(isDue);
    },
  );
});

test.each([
  [4000, 'it reaches no leader', 1],
  [4000, undefined, 0],
  [0, 'it reaches no leader', 0],
])(
  'leave() and close() with a handover of %i ms and the problem "%s" warn %i times',
  async (handoverMs, handoverProblem, count) => {
    const machine = new FakeMachine();
    machine.registration = { phase: 'leaving', processes: 1, handoverProblem };
    const instance = await machine.embed();
    void instance.requestLeave(handoverMs);
    instance.leave(handoverMs);
    expect(await machine.endsWithin(6000, instance.stop())).toBe(true);
    const warning = [
      'LOCKD_HANDOVER_FAILED',
      expect.stringMatching(/because it reaches no leader.*records.*lockd status/),
    ];
    expect(machine.warn.mock.calls).toEqual(Array.from({ length: count }, () => warning));
  },
);

test.each([
  [3, 'container-layer', 1],
  [3, 'memory', 1],
  [3, 'anonymous-volume', 1],
  [3, 'local-volume', 0],
  [3, 'unknown', 0],
  [1, 'container-layer', 0],
] as const)('minVoters: %i on the mount %s gets %i warnings, also in the status', async (minVoters, type, count) => {
  const machine = new FakeMachine();
  machine.mount = { type };
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const { warnings } = await (await machine.embed({ minVoters, dataDir: `/${type}` })).status({
    session: 0,
  } as LockClient);
  expect(warnings).toHaveLength(count);
  expect(emitWarning.mock.calls).toMatchObject(warnings.map((warning) => [warning, { code: 'LOCKD_NO_VOLUME' }]));
});

test('the warning of a missing volume names autoInit, if that is the option', async () => {
  const machine = new FakeMachine();
  machine.mount = { type: 'container-layer' };
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  await machine.embed({ peers: [OWN, 'vm2', 'vm3'], autoInit: true });
  expect(emitWarning.mock.lastCall?.[0]).toMatch(/^`autoInit` relies on disks.*an empty cluster/);
});

test('the last release reads `takesBackups`, `metrics` and the embedding of an instance that it shares', async () => {
  const instance = await new FakeMachine().embed();
  expect(instance).toMatchObject({ takesBackups: true, metrics: expect.any(Function) });
  expect(Reflect.get(instance.target.transport, Symbol.for('lockd.embedding'))).toHaveProperty('quietMs');
});
