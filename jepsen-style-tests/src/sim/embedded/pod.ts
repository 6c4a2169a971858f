import { type HeldLock, type LockClient, LockdError } from '@lockd/client';
import { type Chance, SimulatedProcess } from '@lockd/raft/testing';
import { Controller, type Party, SUBPROTOCOL_CONTROL } from 'lockd/service';
import { connectSimulated } from '../service/connect-simulated.ts';
import { ObservedMachine } from '../service/observed-machine.ts';
import { wallClockOf } from '../service/restores/machine.ts';
import { workloadTime } from '../service/workload-time.ts';
import type { RunParts } from '../world/run.ts';
import type { Dns } from './dns.ts';
import type { History } from './history.ts';
import type { Judge } from './judge.ts';
import type { Network } from './network.ts';
import type { Volume } from './volume.ts';

/**
 * The instances' session TTL. It is short, so that the lock of a killed instance does not block the others for long.
 */
export const POD_TTL_MS = 3000;
const HANDOVER_MS = 10_000;
/** How long the completion of a `once` job is remembered. This is longer than any simulated run. */
const KEEP_MS = 3_600_000;

export interface PodContext extends RunParts {
  readonly internet: Network;
  readonly dns: Dns;
  readonly judge: Judge;
  readonly history: History;
  readonly onFirstAnswer: (pod: Pod) => void;
  readonly onExit: (pod: Pod) => void;
}

type ControllerEnvironment = Parameters<typeof Controller.open>[0];

export interface PodSetup {
  readonly host: string;
  readonly volume: Volume;
  /** The `failureDomain` option of `embed()`. */
  readonly domain?: string | undefined;
  /**
   * If false, the instance is an older release of the application that does not embed lockd, and listens on no port.
   */
  readonly hasLockd?: boolean | undefined;
  /** Overrides how the embedded node's controller is created, for peer discovery other than DNS or a fixed list. */
  readonly open?: ((environment: ControllerEnvironment, process: SimulatedProcess) => Promise<Controller>) | undefined;
}

export function clientUrlAt(host: string): string {
  return `ws://${host}:7101`;
}

/**
 * Returns a simulated clock, and a function that opens control connections to instances, for code that uses promises.
 */
export function dialerOf({ world, internet }: Pick<PodContext, 'world' | 'internet'>, party: Party) {
  const { clock } = party.process;
  const time = workloadTime(world, party.process, () => 1);
  return {
    clock: {
      ...clock,
      after: (ms: number, callback: () => void) => time.after(ms, callback),
      wallMs: wallClockOf(world),
    },
    dial: (client: string) => internet.dial(party, new URL(client).hostname, client, [SUBPROTOCOL_CONTROL]),
  };
}

/** One process of a simulated application that embeds lockd and competes for one lock. */
export class Pod {
  readonly host: string;
  /** The URL of the instance's client port. */
  readonly url: string;
  readonly volume: Volume;
  readonly domain: string | undefined;
  readonly process: SimulatedProcess;
  controller: Controller | undefined;
  isStopping = false;
  grants = 0;
  /** Whether the instance's SDK client has rejected the cluster for lacking a log entry that the client has seen. */
  sawRollback = false;
  /** Whether the instance's SDK client has rejected the cluster because the client had a session in a newer cluster. */
  sawEarlierCluster = false;
  /** The client URLs that the instance's last peer discovery returned. */
  discovered: readonly string[] = [];
  readonly #context: PodContext;
  readonly #chance: Chance;
  #client: LockClient | undefined;
  #isClosing = false;

  constructor(
    { host, volume, domain, hasLockd = true, open = (environment) => Controller.open(environment) }: PodSetup,
    context: PodContext,
    chance: Chance,
  ) {
    const { world, internet } = context;
    this.host = host;
    this.url = clientUrlAt(host);
    this.volume = volume;
    this.domain = domain;
    this.#context = context;
    this.#chance = chance;
    this.process = new SimulatedProcess(host, world, { originMs: chance.below(1_000_000), ratePpm: 0 });
    internet.lit(host);
    this.#log('starts');
    if (!hasLockd) return;
    this.process.clock.after(chance.between(1, 300), () => {
      world.touch();
      this.#run(open).catch((error: unknown) => world.fail(error));
    });
  }

  /** What `cluster.settled()` would resolve to now. */
  get state(): string {
    const state = this.controller?.report().state ?? 'pending';
    return state === 'ready' && (this.#client?.session ?? 0) === 0 ? 'pending' : state;
  }

  get reason(): string | undefined {
    return this.controller?.report().reason ?? undefined;
  }

  get leads(): boolean {
    return this.controller?.service?.driver.status().isReady === true;
  }

  isReadyIn(clusterId: string): boolean {
    return this.state === 'ready' && this.controller?.report().cluster?.id === clusterId;
  }

  /**
   * Sends SIGTERM, on which the application calls `close()` and exits. With `killAfterMs`, it only calls `leave()`, and
   * continues using locks until it is killed.
   */
  terminate(killAfterMs?: number): void {
    const { world, judge } = this.#context;
    if (this.isStopping) return;
    this.#log('gets SIGTERM');
    this.isStopping = true;
    judge.mayShrink = true;
    this.#isClosing = killAfterMs === undefined;
    if (killAfterMs !== undefined) world.in(1000 * killAfterMs, () => this.crash());
    const close = async (): Promise<void> => {
      if (!this.#isClosing) return this.controller?.leave(HANDOVER_MS);
      await Promise.all([this.controller?.leave(HANDOVER_MS), this.#client?.close()]);
      await this.controller?.stop();
      this.#end('exits', false);
    };
    this.process.arrive(() => {
      world.touch();
      close().catch((error: unknown) => world.fail(error));
    });
  }

  /** Ends the process. Half of the time its machine loses power too. */
  kill(): void {
    const isDark = this.#chance.oneIn(2);
    this.#end(isDark ? 'loses power' : 'is killed', isDark);
  }

  /** Ends the process, while its machine continues running. */
  crash(): void {
    if (!this.process.isAlive) return;
    this.#end('is killed', false);
    this.#context.internet.lit(this.host);
  }

  #end(what: string, isDark: boolean): void {
    if (!this.process.isAlive) return;
    const { internet, onExit } = this.#context;
    this.#log(what);
    this.process.die();
    internet.ended(this.process, isDark ? 'dark' : 'closed');
    // Connections to the address of a deleted pod often time out instead of being refused.
    if (isDark || this.#chance.oneIn(2)) internet.wentDark(this.host);
    if (isDark) this.volume.disk?.losePower();
    else this.volume.disk?.kill();
    onExit(this);
  }

  async #run(open: NonNullable<PodSetup['open']>): Promise<void> {
    const { internet, dns, judge } = this.#context;
    const { host, process, volume } = this;
    const chance = this.#chance;
    const party = { host, process, usesPromises: true };
    const peerParty = { ...party, usesPromises: false };
    const { clock, dial } = dialerOf(this.#context, party);
    const log = (message: string, fields?: object): void => this.#log(message, fields);
    let answers = 0;
    const environment: ControllerEnvironment = {
      client: this.url,
      store: volume.mount(process),
      dial,
      discover: async () => {
        await new Promise<void>((resolve) => clock.after(chance.between(1, 20), resolve));
        this.discovered = [];
        try {
          this.discovered = dns.resolve();
          return this.discovered;
        } finally {
          if (++answers === 1) this.#context.onFirstAnswer(this);
        }
      },
      newName: () => `${chance.below(1_000_000)}-${host}`,
      hasFixedPeers: dns.list !== undefined,
      initCommand: 'lockd init',
      node: {
        log: { debug: () => {}, info: log, warn: log, error: log },
        clock,
        random: chance.below,
        dialPeer: (address) => internet.dialPeer(peerParty, address),
        newClusterId: () => `cluster-${chance.below(1_000_000_000)}`,
        pid: 1,
        failureDomain: this.domain,
        firstIndexMin: 1,
        // Vary how much log is kept, so that new members catch up from both old and recent snapshots.
        tuning: { keepLogBytes: chance.pick([0, 1000, 100_000]) },
        observe: (machine, table) =>
          new ObservedMachine(machine, table, judge.eventsOf(volume.record?.cluster.id ?? '')),
      },
    };
    const controller = await open(environment, process);
    this.controller = controller;
    internet.listen(`${host}:7201`, {
      ...peerParty,
      choose: () => '',
      onSocket: (peer) => controller.acceptPeer(peer),
    });
    internet.listen(this.url, {
      ...party,
      choose: (offered) => offered[0] ?? '',
      onSocket: (socket) => controller.acceptClient(socket, socket.protocol),
    });
    await Promise.all([controller.run(), this.#work()]);
  }

  async #work(): Promise<void> {
    const { world, history } = this.#context;
    const chance = this.#chance;
    const time = workloadTime(world, this.process, () => 1);
    const context = { ...this.#context, ttlMs: POD_TTL_MS, endpoints: [this.url] };
    const hold = async (lock: HeldLock): Promise<void> => {
      history.granted(this.host, lock);
      this.grants += 1;
      if (chance.oneIn(10)) this.controller?.service?.driver.makeSnapshot();
      await time.sleep(chance.between(10, 200), lock.signal);
    };
    const runJob = async (client: LockClient, key: string): Promise<void> => {
      let token = 0;
      const { ran } = await client.once('payroll', { key, wait: 1000, keep: KEEP_MS }, (lock) => {
        token = lock.token;
        history.jobRuns(this.host, key, lock);
        return hold(lock);
      });
      if (ran) history.jobDone(key, token);
    };
    while (!this.#isClosing) {
      try {
        this.#client ??= await connectSimulated(this.host, this.process, context, chance, {});
        if (chance.oneIn(3)) await runJob(this.#client, `job ${chance.below(2 * history.jobsDone + 1)}`);
        else await this.#client.withLock('payroll', { wait: 1000 }, hold);
      } catch (error) {
        if (!(error instanceof LockdError)) throw error;
        this.sawRollback = error.message.includes('runs with an older copy of its data');
        this.sawEarlierCluster = error.message.includes('That cluster would reissue fencing tokens');
      }
      await time.sleep(chance.between(500, 2500));
    }
  }

  #log(what: string, fields?: object): void {
    const { world, trace } = this.#context;
    if (this.process.isAlive) trace.event(world.nowUs, this.host, what, fields && (() => JSON.stringify(fields)));
  }
}
