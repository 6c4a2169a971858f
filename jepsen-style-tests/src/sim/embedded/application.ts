import { type ConnectOptions, type HeldLock, type LockClient, LockdError } from '@lockd/client';
import { type Chance, SimulatedProcess } from '@lockd/raft/testing';
import type { EmbeddedClient } from 'lockd';
import {
  Clustered,
  type ClusterPeers,
  clientRandom,
  connectTo,
  type Election,
  type HostedInstance,
  type Machine,
  referenceInstance,
  simulatedTransport,
} from 'lockd/service';
import { period } from '../../periods.ts';
import type { Journal } from '../../soak/journal.ts';
import { workloadTime } from '../service/workload-time.ts';
import { dialerOf, POD_TTL_MS, PORT, type PodSetup, type Surroundings } from './context.ts';

/** How long the completion of a `once` job is remembered. This is longer than any simulated run. */
const KEEP_MS = 3_600_000;
/** A larger fleet requests the common lock only as often as this many processes do. */
const MAX_RIVALS = 6;
/** The waits of a shutdown. Their sum is well below the handover's timeout, so that scenarios can detect that one. */
const SHUTDOWN_MS = { requests: 1000, drain: 2000, release: 2000 };

type Clock = ReturnType<typeof dialerOf>['clock'];

/** The machine as one of its processes sees it. */
interface Host extends Pick<Machine, 'startInstance' | 'readDirectoryId'> {
  /** Whether the data directory is free, or whether the thread that has locked it is listening yet. */
  directory(): 'free' | 'starting' | 'locked';
  onGrant(): void;
  exit(how: string): void;
}

/** One process of a simulated application that embeds lockd. It competes for one lock, and may get more from `Workloads`. */
export class Application {
  readonly process: SimulatedProcess;
  grants = 0;
  isClosing = false;
  handoverMs = 10_000;
  /** The message of the last error of the SDK. */
  lastError = '';
  /** With `onCrash: 'release'`: a lock that the process holds throughout, and takes again if it is lost. */
  ownLock: HeldLock | undefined;
  /** The name of the life socket. */
  #socket: string | undefined;
  readonly #setup: PodSetup;
  readonly #context: Surroundings;
  readonly #chance: Chance;
  readonly #host: Host;
  readonly #name: string;
  #client: EmbeddedClient | undefined;
  /** The latest session, even if it has ended. */
  #lastSession = 0;

  constructor(setup: PodSetup, context: Surroundings, chance: Chance, host: Host) {
    this.#setup = setup;
    this.#context = context;
    this.#chance = chance;
    this.#host = host;
    this.#name = context.workloads.newName(setup.host);
    this.process = new SimulatedProcess(setup.host, context.world, { originMs: chance.below(1_000_000), ratePpm: 0 });
    if (setup.hasLockd !== false) this.#inMs(chance.between(1, 300), () => this.#run());
  }

  /** The ID of the client's session, or 0. */
  get session(): number {
    return this.#client?.session ?? 0;
  }

  get hasSession(): boolean {
    return this.session !== 0;
  }

  /** Calls `cluster.leave()`, and continues using locks. */
  leave(): void {
    this.#inMs(0, async () => this.#client?.cluster.leave({ handover: this.handoverMs }));
  }

  /** Calls `close()`, and exits. */
  close(): void {
    if (this.isClosing) return;
    this.isClosing = true;
    this.#inMs(0, async () => {
      if (this.#client !== undefined) await this.#shutDown(this.#client);
      this.#host.exit('exits');
    });
  }

  /** Repeats a `once` job until the cluster has acknowledged its completion, or until the process ends. */
  runJob(name: string, onDone: (hasRun: boolean) => void): void {
    let hasRun = false;
    const attempt = async (): Promise<void> => {
      const result = await this.#client
        ?.once(name, { key: name, wait: 1000, keep: period(KEEP_MS) }, () => {
          hasRun = true;
        })
        .catch((error: unknown) => {
          if (!(error instanceof LockdError)) throw error;
        });
      if (result === undefined) this.#inMs(500, attempt);
      else onDone(hasRun);
    };
    this.#inMs(0, attempt);
  }

  /** Half of the time, this is the handler of the guides. Otherwise `close()` has to start the handover itself. */
  async #shutDown(client: EmbeddedClient): Promise<void> {
    const { world, workloads } = this.#context;
    const handover = this.handoverMs;
    const requests = workloads.remove(this.process);
    if (this.#chance.oneIn(2)) {
      void client.cluster.leave({ handover });
      await Promise.race([requests, workloadTime(world, this.process, () => 1).sleep(SHUTDOWN_MS.requests)]);
    }
    // The drain would wait for this lock.
    void this.ownLock?.release();
    await client.close({ drain: SHUTDOWN_MS.drain, handover });
    this.#journal({ type: 'closed' });
  }

  readonly #journal: Journal = (entry) => {
    this.#lastSession = this.session || this.#lastSession;
    if (this.process.isAlive) this.#context.workloads.checks.add(this.#name, this.#lastSession, entry);
  };

  #inMs(delayMs: number, work: () => Promise<void>): void {
    const { world } = this.#context;
    this.process.clock.after(delayMs, () => {
      world.touch();
      work().catch((error: unknown) => world.fail(error));
    });
  }

  async #run(): Promise<void> {
    const { host, peers: listed, startup, minVoters, autoInit, advertise } = this.#setup;
    const peers: ClusterPeers = listed
      ? { type: 'list', addresses: listed.map((each) => ({ host: each, port: PORT })) }
      : { type: 'dns', name: 'shop' };
    const unset = { secrets: [], log: undefined };
    const settings = {
      ...unset,
      peers,
      dataDir: '/',
      isDataDirGiven: true,
      isPortGiven: true,
      host: listed && advertise === undefined ? undefined : host,
      advertise: advertise === undefined ? undefined : { host: advertise, port: PORT },
      port: PORT,
      node: { failureDomain: undefined, minVoters },
      autoInit: autoInit === true || undefined,
    };
    const machine = this.#machine();
    const reference = await referenceInstance(settings, () => Clustered.start(settings, peers, machine), new Map());
    try {
      this.#client = await this.#connect(reference, machine.clock);
      if (startup === 'lock') await this.#client.withLock('migrations', () => {});
    } catch (error) {
      if (!(error instanceof LockdError)) throw error;
      if (this.isClosing) return;
      this.#context.counters.add('start failed');
      return this.#host.exit(`crashes: ${error.message}`);
    }
    await this.#work(this.#client);
  }

  #connect(reference: Parameters<typeof connectTo>[0], clock: Clock): Promise<EmbeddedClient> {
    const { workloads } = this.#context;
    const wallMs = (): number => {
      workloads.running = this.#journal;
      return clock.wallMs();
    };
    const session: ConnectOptions = {
      clock: { ...clock, now: () => ({ monotonicMs: this.process.nowMs(), wallMs: wallMs() }) },
      random: clientRandom(this.#chance),
      sessionTtl: POD_TTL_MS,
      releaseTimeout: SHUTDOWN_MS.release,
      background: this.#setup.startup !== 'session',
    };
    const parts = { log: undefined, life: this.#openLife(), onClosed() {} };
    return connectTo(reference, session, parts, { ...clock, wallMs });
  }

  #openLife(): Parameters<typeof connectTo>[2]['life'] {
    const { lives } = this.#context;
    const { sockets } = this.#setup.volume;
    if (!lives.areStated) return undefined;
    const name = String(++lives.count).padStart(8, '0');
    this.#socket = name;
    return { text: sockets.open(name, this.process), close: () => sockets.remove(name) };
  }

  #machine(): Machine & { readonly clock: Clock } {
    const { host, inPod } = this.#setup;
    const { internet } = this.#context;
    const party = { host, process: this.process, usesPromises: true };
    return {
      ...dialerOf(this.#context, party),
      ...this.#host,
      resolver: internet.resolverOf(host),
      sockets: simulatedTransport(internet, party, ['lockd.v1.msgpack']),
      pod: inPod?.(this.process),
      election: (start) => this.#election(start),
      scrape: () => Promise.reject(new Error('the simulated network has no HTTP')),
      keptAlive: (work) => work,
      warnAtExit: () => () => {},
      warn: (code, message) => {
        this.#context.counters.add(code);
        this.#journal({ type: 'message', kind: `warning ${code}`, text: message });
      },
    };
  }

  /** Stands in for `HostElection`, which needs files. */
  #election(start: () => Promise<HostedInstance>): Election {
    const time = workloadTime(this.#context.world, this.process, () => 1);
    let starting: Promise<HostedInstance> | undefined;
    let isStopped = false;
    const election = {
      server: undefined as HostedInstance | undefined,
      failure: undefined,
      findOrHost: async (probe: () => Promise<boolean>) => {
        const isOpen = (): boolean => !isStopped && election.server === undefined;
        while (isOpen() && !(await probe())) {
          await time.sleep(this.#chance.between(1, 40));
          if (this.#host.directory() === 'locked' && !(await probe())) throw new Error('the directory is locked');
          if (this.#host.directory() === 'free' && isOpen()) election.server = await (starting = start());
        }
      },
      resign() {
        const { server } = election;
        election.server = undefined;
        return server;
      },
      async stop() {
        isStopped = true;
        await starting;
      },
    };
    return election;
  }

  async #work(client: LockClient): Promise<void> {
    const { world, history, workloads } = this.#context;
    const { host } = this.#setup;
    const chance = this.#chance;
    const time = workloadTime(world, this.process, () => 1);
    const hold = async (lock: HeldLock): Promise<void> => {
      history.granted(host, lock, this.#socket === undefined ? undefined : this.process);
      this.grants += 1;
      this.#host.onGrant();
      await time.sleep(chance.between(10, 200), lock.signal);
    };
    const runJob = async (key: string): Promise<void> => {
      let token = 0;
      const { ran } = await client.once('payroll', { key, wait: 1000, keep: period(KEEP_MS) }, (lock) => {
        token = lock.token;
        history.jobRuns(host, key, lock);
        return hold(lock);
      });
      if (ran) history.jobDone(key, token);
    };
    let isOffered = false;
    while (!this.isClosing) {
      try {
        if (this.#socket !== undefined && this.ownLock?.held !== true)
          this.ownLock = await client.acquire(`own ${this.#socket}`, { wait: 1000 });
        if (chance.oneIn(3)) await runJob(`job ${chance.below(2 * history.jobsDone + 1)}`);
        else await client.withLock('payroll', { wait: 1000 }, hold);
      } catch (error) {
        if (!(error instanceof LockdError)) throw error;
        this.lastError = error.message;
      }
      if (!isOffered && this.hasSession && !this.isClosing) {
        isOffered = true;
        workloads.add({ name: this.#name, process: this.process, client, journal: this.#journal });
      }
      await time.sleep(chance.between(500, 2500) * Math.max(1, workloads.size / MAX_RIVALS));
    }
  }
}
