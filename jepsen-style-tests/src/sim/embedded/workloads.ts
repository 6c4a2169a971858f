import { setMaxListeners } from 'node:events';
import { type LockClient, LockdError } from '@lockd/client';
import { onWarning } from '@lockd/client/node';
import type { SimulatedProcess } from '@lockd/raft/testing';
import { Random } from '../../random.ts';
import { KINDS_OF_WORK, type WorkProgress } from '../../soak/application.ts';
import type { Journal } from '../../soak/journal.ts';
import { Workload } from '../../soak/workload.ts';
import { KeyedClaims } from '../service/mixed/keyed-claims.ts';
import { LatchBook } from '../service/mixed/latch-book.ts';
import { MixedLane } from '../service/mixed/mixed-lane.ts';
import { runLane } from '../service/mixed/run-lane.ts';
import { wallClockOf } from '../service/restores/machine.ts';
import { workloadTime } from '../service/workload-time.ts';
import { DEPOSIT_PATHS, deposit, FencedAccount } from '../world/fenced-account.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';
import { JournalChecks } from './journal-checks.ts';
import type { Judge } from './judge.ts';

/** One more than the semaphore's limit. The bound keeps a large fleet cheap. */
const MAX_WORKERS = 3;
/** At the soak's own rate, requests would take most of a run's time. */
const STRETCH = { usual: 6, busy: 3 };
const BURST_MS = 50;
const DEPOSIT_EVERY_MS = 1000;
/** How long the generated lanes run from the start of each scenario. */
const LANES_MS = 8000;

/** A process whose client has had a session. */
interface Candidate {
  readonly name: string;
  readonly process: SimulatedProcess;
  readonly client: LockClient;
  readonly journal: Journal;
}

interface Worker extends Candidate {
  readonly workload: Workload;
  readonly stopping: AbortController;
}

/** Runs the soak's workload, the fenced account, and in some seeds the generated lanes, in a few processes of a fleet at a time. */
export class Workloads {
  readonly checks: JournalChecks;
  readonly isBusy: boolean;
  readonly progress: WorkProgress = { servedNs: 0, workedNs: {} };
  /**
   * The journal of the process that has last read its wall clock. All simulated processes share the SDK's warnings, but
   * its rate limit reads the process's clock just before it emits one.
   */
  running: Journal | undefined;
  readonly #seed: number;
  readonly #parts: RunParts & { readonly judge: Judge };
  readonly #stretch: number;
  readonly #hasLanes: boolean;
  readonly #account = new FencedAccount('account');
  #candidates: Candidate[] = [];
  #workers: Worker[] = [];
  #operator: SimulatedProcess | undefined;
  #named = 0;
  readonly #books = { latches: new LatchBook(), keyedClaims: new KeyedClaims(), account: this.#account };
  #lanesEnded = AbortSignal.abort();
  #stopListening: (() => void) | undefined;

  constructor(seed: number, parts: RunParts & { readonly judge: Judge }, ttlMs: number) {
    this.#seed = seed;
    this.#parts = parts;
    this.#hasLanes = seed % 8 === 0;
    this.isBusy = seed % 8 === 7;
    this.#stretch = this.isBusy ? STRETCH.busy : STRETCH.usual;
    this.checks = new JournalChecks(parts, ttlMs, this.#stretch);
  }

  /** The number of processes that have had a session, and are not closing. */
  get size(): number {
    return this.#candidates.length + this.#workers.length;
  }

  newName(host: string): string {
    return `${host}#${++this.#named}`;
  }

  /** Call this once the first cluster is healthy, and `end` after the run. */
  begin(): void {
    this.#stopListening = onWarning((code, text) => {
      const isOfSteal = code === 'LOCKD_LOST' && text.includes(this.#account.name);
      if (!isOfSteal) this.running?.({ type: 'message', kind: `warning ${code}`, text });
    });
    // The lanes steal locks, and let calls fail.
    if (this.#hasLanes) this.checks.expect(undefined);
    this.#assign();
  }

  end(): void {
    this.#stopListening?.();
    this.#parts.counters.add('deposits', this.#account.deposits);
  }

  /** Starts the generated lanes, if this seed has them and they are not running. */
  startLanes(): void {
    if (!this.#hasLanes || !this.#lanesEnded.aborted) return;
    const ending = new AbortController();
    setMaxListeners(0, ending.signal);
    this.#lanesEnded = ending.signal;
    this.#parts.world.in(1000 * LANES_MS, () => ending.abort());
    for (const worker of this.#workers) this.#runLanes(worker);
  }

  add(candidate: Candidate): void {
    this.#candidates.push(candidate);
    this.#assign();
  }

  /** Passes the work of a process that closes, or has ended, to another. Resolves when its requests have ended. */
  async remove(process: SimulatedProcess): Promise<void> {
    const worker = this.#workers.find((each) => each.process === process);
    this.#workers = this.#workers.filter((each) => each !== worker);
    this.#candidates = this.#candidates.filter((each) => each.process !== process);
    this.#assign();
    if (!process.isAlive) return;
    worker?.stopping.abort();
    await worker?.workload.stop();
  }

  /** Returns the kinds of work that no process has done since then. */
  lackingSince(sinceUs: number): string[] {
    return KINDS_OF_WORK.filter((kind) => (this.progress.workedNs[kind] ?? 0) <= 1000 * sinceUs);
  }

  /** Each candidate decides in its own event loop, which may be stalled. The newest is first. */
  #assign(): void {
    if (this.#stopListening === undefined || this.#workers.length === MAX_WORKERS) return;
    for (const candidate of this.#candidates.toReversed())
      candidate.process.arrive(() => {
        if (this.#workers.length < MAX_WORKERS && this.#candidates.includes(candidate)) this.#start(candidate);
      });
  }

  #start(candidate: Candidate): void {
    const { world } = this.#parts;
    const { name, process, client, journal } = candidate;
    const random = Random.split(this.#seed, name);
    const workload = new Workload({
      name,
      locks: client,
      time: workloadTime(world, process, () => 1),
      wallMs: wallClockOf(world),
      random,
      journal,
      progress: this.progress,
      stretch: this.#stretch,
      restMs: (meanMs) => this.#untilBurstMs(meanMs, random),
      isOperator: () => {
        if (this.#operator?.isAlive !== true) this.#operator = process;
        return this.#operator === process;
      },
    });
    const worker = { ...candidate, workload, stopping: new AbortController() };
    this.#candidates = this.#candidates.filter((each) => each !== candidate);
    this.#workers.push(worker);
    this.#runDeposits(worker).catch((error: unknown) => world.fail(error));
    if (!this.#lanesEnded.aborted) this.#runLanes(worker);
    world.touch();
  }

  /** Rare requests conflict only if all processes send them together, at the multiples of `meanMs`. */
  #untilBurstMs(meanMs: number, random: Random): number {
    return 1.5 * meanMs - ((this.#parts.world.nowUs / 1000 + meanMs / 2) % meanMs) + random.between(0, BURST_MS);
  }

  async #runDeposits({ name, process, client, stopping: { signal } }: Worker): Promise<void> {
    const { world, judge } = this.#parts;
    const time = workloadTime(world, process, () => 1);
    const random = Random.split(this.#seed, `${name} deposits`);
    const work = (): Promise<void> => time.sleep(random.between(10, 300));
    for (;;) {
      await time.sleep(this.#untilBurstMs(this.#stretch * DEPOSIT_EVERY_MS, random), signal);
      if (signal.aborted) return;
      // Faults alone rarely cost the lock between a read and its write.
      const options = random.chance(0.25) ? { steal: true } : { wait: 1000 };
      await deposit(client, this.#account, { path: random.pick(DEPOSIT_PATHS), options, work }).catch(
        (error: unknown) => {
          // The two sides of a fork issue the same fencing tokens.
          if (!(error instanceof LockdError || (error instanceof Violation && judge.hasForked))) throw error;
        },
      );
    }
  }

  #runLanes({ name, process, client, stopping }: Worker): void {
    const { world, counters, judge } = this.#parts;
    const time = workloadTime(world, process, () => 1);
    const stop = new AbortController();
    // A process that is stalled or dead must not react to the end of the period.
    this.#lanesEnded.addEventListener('abort', () => time.after(0, () => stop.abort()));
    stopping.signal.addEventListener('abort', () => stop.abort());
    const lane = new MixedLane({
      ...this.#books,
      name,
      client,
      time,
      random: Random.split(this.#seed, `${name} lanes ${world.nowUs}`),
      report() {},
      stop: stop.signal,
      counters,
    });
    const onFailure = (error: unknown): void => {
      // Keyed locks and latches last only as long as their log.
      const hasOneLog = judge.clusters.length === 1 && !judge.hasForked;
      if (hasOneLog || !(error instanceof Violation)) world.fail(error);
    };
    time.after(0, () => void runLane(lane).catch(onFailure));
  }
}
