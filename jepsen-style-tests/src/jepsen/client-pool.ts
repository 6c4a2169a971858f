import { WAIT_MS, waitFor } from '@lockd/testkit';
import type { Cluster } from '../cluster/cluster.ts';
import type { FakeClock } from '../cluster/fake-clock.ts';
import { PROCESS_WORKLOADS, type ProcessWorkload, type WorkerSpec } from '../workload/messages.ts';
import { ClientProcess } from './client-process.ts';
import type { Collector } from './collector.ts';
import type { JepsenOptions } from './options.ts';
import { preloadOf } from './planted-bugs.ts';
import { StartTimeout } from './start-timeout.ts';
import type { Store } from './store.ts';

/**
 * The client processes of a test run. Most run a mix of all lock workloads. Two more update the sets in the external
 * data store that the locks protect.
 */
export class ClientPool {
  lastFrozenSet: string | undefined;
  readonly #cluster: Cluster;
  readonly #collector: Collector;
  readonly #store: Store;
  readonly #options: JepsenOptions;
  readonly #troubles: string[];
  readonly #clockFor: (name: string) => FakeClock | undefined;
  readonly #processes = new Set<ClientProcess>();
  #names = 0;
  #turn = 0;
  #isStopping = false;

  constructor(
    cluster: Cluster,
    collector: Collector,
    store: Store,
    options: JepsenOptions,
    troubles: string[],
    clockFor: (name: string) => FakeClock | undefined,
  ) {
    this.#clockFor = clockFor;
    this.#cluster = cluster;
    this.#collector = collector;
    this.#store = store;
    this.#options = options;
    this.#troubles = troubles;
  }

  get alive(): readonly ClientProcess[] {
    return [...this.#processes];
  }

  /** The size of this run's workload as a fraction of the default workload. */
  get share(): number {
    const all = PROCESS_WORKLOADS.length - 2;
    const mixed = this.#options.workloads.length - this.#sets.length;
    return (this.#options.clients * mixed + 2 * this.#sets.length) / (4 * all + 2 * 2);
  }

  get hasSets(): boolean {
    return this.#sets.length > 0;
  }

  get #sets(): readonly ProcessWorkload[] {
    return this.#options.workloads.filter((name) => name === 'fenced' || name === 'unfenced');
  }

  async start(): Promise<void> {
    const mixed = this.#options.workloads.filter((name) => !this.#sets.includes(name));
    // The exclusive workload gets two lanes (concurrent loops) in each client, so that it makes up most of the
    // operations.
    const lanes: ProcessWorkload[] = mixed.flatMap((name) => (name === 'exclusive' ? [name, name] : [name]));
    const starting: Promise<void>[] = [];
    if (lanes.length > 0) for (let i = 0; i < this.#options.clients; i++) starting.push(this.#add(lanes));
    if (this.#sets.length > 0) for (let i = 0; i < 2; i++) starting.push(this.#add(this.#sets));
    await Promise.all(starting);
    const unready = (): string[] => this.alive.flatMap(({ name, isReady }) => (isReady ? [] : name));
    if (await waitFor(() => unready().length === 0, WAIT_MS)) return;
    const errors = [...this.#collector.errors.keys()].join(', ') || 'none';
    throw new StartTimeout(`each client to open a session (missing: ${unready().join(', ')}; errors: ${errors})`);
  }

  /**
   * Waits for a client that holds a lock and is between reading and writing a set in the data store. Calls alternate
   * between the two sets. The set without fencing is first, because the run must show lost updates on it.
   */
  async holderAtWork(timeoutMs: number, signal: AbortSignal): Promise<ClientProcess | undefined> {
    const sets = [...this.#sets].sort().toReversed();
    const set = sets[this.#turn++ % sets.length];
    if (set === undefined) return undefined;
    this.lastFrozenSet = set;
    this.#store.watchedSet = set;
    return waitFor(
      () => this.#processes.values().find((client) => client.atWork.has(set) && !client.isPaused),
      timeoutMs,
      5,
      signal,
    );
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    const slow = await Promise.all(
      [...this.#processes].map(async (client) => ((await client.stop(30_000)) ? undefined : client.name)),
    );
    for (const name of slow) if (name !== undefined) this.#troubles.push(`client ${name} did not exit within 30 s`);
  }

  killAll(): void {
    this.#isStopping = true;
    for (const client of this.#processes) if (client.pid !== undefined) void client.stop(0);
  }

  async #add(lanes: readonly ProcessWorkload[]): Promise<void> {
    const name = `c${++this.#names}`;
    const spec: WorkerSpec = {
      name,
      seed: this.#options.seed,
      ttlMs: this.#options.ttlMs,
      endpoints: this.#cluster.names.map((node) => this.#cluster.clientUrl(node)),
      links: await this.#cluster.linksFor(name),
      secret: this.#cluster.embedded?.secret,
      codec: this.#names % 2 === 0 ? 'json' : 'msgpack',
      lanes,
      storePort: this.#store.port,
    };
    const client = new ClientProcess(spec, (report) => this.#collector.take(name, report), {
      clock: this.#clockFor(name),
      preload: preloadOf(this.#options.planted),
    });
    this.#processes.add(client);
    client.onDeath = (isExpected, words) => {
      this.#processes.delete(client);
      this.#collector.died(name);
      if (!isExpected) this.#troubles.push(`client ${name} exited unexpectedly, ${words}`);
    };
    client.onKill = async () => {
      if (this.#isStopping) return;
      await this.#add(lanes);
    };
  }
}
