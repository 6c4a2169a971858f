import { connectFor } from '@lockd/client/for-embed';
import { Chance, SimulatedProcess } from '@lockd/raft/testing';
import { describe, expect, test, vi } from 'vitest';
import { CONTRADICTED_MS, WITNESS_SCAN_MS } from '../../src/cluster/timing.ts';
import { MAX_LIVES } from '../../src/crashes/crash-report.ts';
import { CrashWitness } from '../../src/crashes/crash-witness.ts';
import { addressOf } from '../../src/embed/discovery/protocol.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { ClientClock, clientRandom, simulatedTransport } from '../../src/testing/sdk-parts.ts';
import { clientOf } from '../embed/kubernetes/examples.ts';
import { Fleet, type Instance } from '../embed/worker-thread/member/fleet.ts';

const TTL_MS = 10_000;

/** A cluster whose leader is `a`. The last host has the life sockets, and a process of it holds the lock `job`. */
async function holding(hosts = ['a', 'b', 'c'], options = {}) {
  const fleet = new Fleet();
  const instances = await fleet.cluster(...hosts);
  /** Whether each socket refuses connections. */
  const sockets = new Map<string, () => boolean>();
  const disk = { place: 'here' };
  const unprovable: string[] = [];
  const logged = vi.fn<(message: string) => void>();
  const nowMs = () => fleet.time.nowUs / 1000;

  async function start(name: string) {
    const process = new SimulatedProcess(name, fleet.time, { originMs: 0, ratePpm: 0 });
    sockets.set(name, () => !process.isAlive);
    const hooks = { life: `${name} here`, onSchedule() {}, close: async () => {} };
    const network = simulatedTransport(fleet.internet, { host: name, process, usesPromises: true }, ['lockd.v1.json']);
    const client = await fleet.finish(
      connectFor(
        { name: 'embed', hooks },
        {
          endpoints: hosts.map(clientOf),
          transport: { open: (endpoint, handler) => network.open(addressOf(endpoint), handler) },
          clock: new ClientClock(fleet.time, process),
          random: clientRandom(Chance.of(1, name)),
          sessionTtl: TTL_MS,
        },
      ),
    );
    const disconnect = () => fleet.internet.ended(process, 'closed');
    return { client, process, disconnect, kill: () => (process.die(), disconnect()) };
  }

  function witnessAt({ controller, environment }: Instance) {
    const askLeader = vi.fn<typeof controller.reportCrashes>((report) => controller.reportCrashes(report));
    const list = vi.fn<() => string[]>(() => [...sockets.keys()]);
    const witness = new CrashWitness({
      clock: environment.node.clock,
      log: { warn: logged },
      system: {
        endedCode: 'ECONNREFUSED',
        placeOf: (name) => (sockets.has(name) ? disk.place : undefined),
        async contact(name) {
          if (sockets.get(name)?.()) throw Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
        },
        list,
        remove: (name) => void sockets.delete(name),
      },
      askLeader,
      onUnprovable: ({ message }) => unprovable.push(message),
    });
    return { check: () => witness.check(), resume: () => witness.resume(), askLeader, list };
  }

  const [holder, waiter] = [await start('holder'), await start('waiter')];
  const lock = await fleet.finish(holder.client.acquire('job', options));
  async function msUntilGrant(name = 'job') {
    const startMs = nowMs();
    await fleet.finish(waiter.client.acquire(name, { wait: '1m' }), 60_000);
    return nowMs() - startMs;
  }
  const witness = witnessAt(instances.at(-1) as Instance);
  const parts = { fleet, instances, sockets, disk, unprovable, logged, nowMs };
  return { ...parts, start, holder, waiter, lock, witness, msUntilGrant };
}

describe('after a crash', () => {
  test.each([
    ['a follower', ['a', 'b', 'c']],
    ['the only voter', ['a']],
    ['an instance that is no member', 'abcdefghijk'.split('')],
  ])('%s frees the lock, removes the socket, and then rests', async (role, hosts) => {
    const { fleet, instances, holder, witness, sockets, msUntilGrant } = await holding(hosts);
    expect(instances.at(-1)?.controller.service === undefined).toBe(role.includes('no member'));
    holder.kill();
    witness.check();
    expect(await msUntilGrant()).toBeLessThanOrEqual(100);
    await fleet.time.pass(100);
    expect([...sockets.keys()]).toEqual(['waiter']);
    witness.askLeader.mockClear();
    await fleet.time.pass(10_000);
    expect(witness.askLeader).not.toHaveBeenCalled();
  });

  test.each(['lockDelay', 'minHold'])('%s still applies', async (option) => {
    const { holder, witness, msUntilGrant } = await holding(undefined, { [option]: '3s' });
    holder.kill();
    witness.check();
    expect(await msUntilGrant()).toBeCloseTo(3000, -2.5);
  });

  test('an interrupted tick resumes when it would without the proof', async () => {
    async function play(isReported: boolean) {
      const { fleet, holder, waiter, witness, msUntilGrant, nowMs } = await holding();
      let starts = 0;
      const schedule = ({ client }: typeof holder) =>
        client.schedule('tick', '@every 1s', { maxHold: '1h' }, () => new Promise(() => starts++));
      schedule(holder);
      await fleet.until(() => starts === 1);
      schedule(waiter);
      holder.kill();
      if (isReported) witness.check();
      const isOtherFree = (await msUntilGrant()) < 1000;
      await fleet.until(() => starts === 2, 60_000);
      return { isOtherFree, resumedMs: nowMs() };
    }
    const [without, reported] = [await play(false), await play(true)];
    expect([without.isOtherFree, reported.isOtherFree]).toEqual([false, true]);
    expect(reported.resumedMs).toBeCloseTo(without.resumedMs, -2.5);
  });

  test('a process that has never registered is found long after the last event, by rare scans', async () => {
    const { fleet, holder, witness, msUntilGrant } = await holding(['a']);
    witness.check();
    await fleet.time.pass(10 * WITNESS_SCAN_MS);
    witness.list.mockClear().mockImplementationOnce(() => {
      throw Object.assign(new Error('too many open files'), { code: 'EMFILE' });
    });
    witness.resume();
    await fleet.time.pass(2 * WITNESS_SCAN_MS);
    expect(witness.list).toHaveBeenCalledTimes(2);
    holder.kill();
    expect(await msUntilGrant()).toBeLessThanOrEqual(WITNESS_SCAN_MS + 100);
  });

  test('an empty folder is scanned again only when a client connects', async () => {
    const { fleet, instances, start, holder, witness, msUntilGrant } = await holding(['a']);
    Object.assign(instances[0]!.environment, { onClient: witness.resume });
    witness.list.mockReturnValueOnce([]);
    witness.check();
    await fleet.time.pass(2 * WITNESS_SCAN_MS);
    expect(witness.list).toHaveBeenCalledOnce();
    await start('another');
    holder.kill();
    expect(await msUntilGrant()).toBeLessThanOrEqual(WITNESS_SCAN_MS + 100);
  });

  test('the next leader gets the report if the leader has died too', async () => {
    const { instances, holder, witness, msUntilGrant } = await holding();
    holder.kill();
    witness.check();
    instances[0]?.kill();
    expect(await msUntilGrant()).toBeLessThan(TTL_MS / 2);
  });

  test('a second crash during the report of the first is reported too', async () => {
    const { fleet, start, holder, witness, msUntilGrant } = await holding();
    const second = await start('second');
    await fleet.finish(second.client.acquire('other'));
    holder.kill();
    witness.check();
    await fleet.time.pass(2);
    second.kill();
    witness.check();
    expect((await msUntilGrant()) + (await msUntilGrant('other'))).toBeLessThanOrEqual(200);
  });
});

describe('a live holder keeps its lock', () => {
  test('if a copy of its socket refuses connections while it is frozen and disconnected', async () => {
    const { holder, witness, sockets, disk, msUntilGrant } = await holding();
    holder.process.stall(60e6);
    holder.disconnect();
    disk.place = 'elsewhere';
    sockets.set('holder', () => true);
    witness.check();
    expect(await msUntilGrant()).toBeGreaterThan(TTL_MS / 2);
    expect(sockets.has('holder')).toBe(false);
  });

  test('if its socket had refused a connection before it listened', async () => {
    const { holder, witness, sockets, msUntilGrant } = await holding();
    holder.process.stall(60e6);
    holder.disconnect();
    let probes = 0;
    sockets.set('holder', () => ++probes === 1);
    witness.check();
    expect(await msUntilGrant()).toBeGreaterThan(TTL_MS / 2);
    expect(sockets.has('holder')).toBe(true);
  });

  test.each([
    ['it loses its connection later', CONTRADICTED_MS + 1000, false],
    ['the leader dies at once', 100, true],
  ])('if a clone of its VM reports it, and %s', async (_, afterMs, isFailover) => {
    const { fleet, instances, holder, waiter, lock, witness, sockets } = await holding();
    sockets.set('holder', () => true);
    witness.check();
    await fleet.time.pass(afterMs);
    holder.process.stall(3e6);
    if (isFailover) instances[0]?.kill();
    else holder.disconnect();
    await fleet.time.pass(6000);
    expect(await fleet.finish(waiter.client.tryLock('job'))).toBeUndefined();
    expect([lock.held, sockets.has('holder')]).toEqual([true, false]);
  });
});

describe('reports', () => {
  test('after a long crash loop, the newest crash is reported, and all sockets are removed', async () => {
    const { fleet, holder, witness, sockets, logged, msUntilGrant } = await holding();
    for (let count = 0; count < 10 * MAX_LIVES; count++) sockets.set(`0${count}`, () => true);
    holder.kill();
    witness.check();
    expect(await msUntilGrant()).toBeLessThanOrEqual(100);
    await fleet.time.pass(100);
    expect([...sockets.keys()]).toEqual(['waiter']);
    expect(logged).toHaveBeenCalledOnce();
  });

  test('without a leader, no more sockets are kept than fit into one', async () => {
    const { fleet, instances, witness, sockets } = await holding();
    for (const instance of instances.slice(0, 2)) instance.kill();
    for (let count = 0; count < 3 * MAX_LIVES; count++) sockets.set(`0${count}`, () => true);
    witness.check();
    await fleet.time.pass(1000);
    expect(sockets.size).toBe(MAX_LIVES + 2);
  });

  test('the leader answers without iterating over its sessions, and a follower refuses', async () => {
    const { fleet } = await holding();
    const iterations = vi.spyOn(LockTable.prototype, 'sessions');
    const report = { suspected: ['holder here', 'holder elsewhere'], ended: [], term: 0 };
    const named = { lives: ['holder here'], connected: ['holder here'] };
    expect(await fleet.ask('a', 'witness', report)).toMatchObject(named);
    expect(await fleet.ask('b', 'witness', report)).toMatchObject({ reason: 'not-leader' });
    expect(iterations).not.toHaveBeenCalled();
  });

  test.each([{ suspected: Array(MAX_LIVES + 1).fill('life') }, { ended: [7] }, { term: undefined }])(
    'the leader refuses a malformed report (%#)',
    async (fault) => {
      const fleet = new Fleet();
      await fleet.cluster('a');
      const answer = await fleet.ask('a', 'witness', { suspected: [], ended: [], term: 0, ...fault });
      expect(answer).toMatchObject({ reason: 'invalid' });
    },
  );

  test('a refused delay of a tick is not repeated, because each attempt renews the session', async () => {
    const { fleet, holder, witness, msUntilGrant } = await holding();
    let hasStarted = false;
    holder.client.schedule('tick', '@every 1s', { maxHold: '1h' }, () => new Promise(() => (hasStarted = true)));
    await fleet.until(() => hasStarted);
    // With a used sequence number, the table takes the delay for a duplicate.
    const sessionsWith = vi.spyOn(LockTable.prototype, 'sessionsWith');
    await fleet.ask('a', 'witness', { suspected: ['holder here'], ended: [], term: 0 });
    const [session] = sessionsWith.mock.results[0]!.value;
    const outdated = new Proxy(session, { get: (_, key) => (key === 'highestSeq' ? session[key] - 1 : session[key]) });
    sessionsWith.mockImplementation(() => (session.isDead ? [] : [outdated]));
    holder.kill();
    witness.check();
    expect(await msUntilGrant()).toBeCloseTo((7 / 6) * TTL_MS, -3);
  });
});
