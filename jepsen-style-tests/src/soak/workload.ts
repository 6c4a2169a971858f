import { type HeldLock, type LockClient, LockLost, type ScheduledJob, type Tick } from '@lockd/client';
import { ticksOf } from '@lockd/client/schedule-format';
import type { Time } from '../clock.ts';
import { period } from '../periods.ts';
import type { Random } from '../random.ts';
import { BATCH, SCHEDULES, type WorkProgress } from './application.ts';
import { type JobId, type Journal, messageOf } from './journal.ts';

const PERMITS = 2;
const PAUSE_MS = 6000;
const POLL_MS = 100;
const TERM_MS = 10_000;
/** The length of an item, for each worker of the hand-written loop. Both are well within the margin of `close()`. */
const ITEMS_MS = [290, 370];
/** The lengths of the items of `each`, in turn. All are well within the drain. */
const EACH_ITEMS_MS = [700, 1300, 400, 1000];
const HELD_EVERY_NS = 500e6;

const JOBS = [...SCHEDULES, BATCH];

type Schedule = (typeof JOBS)[number];

interface WorkloadParts {
  /** Unique among all processes of the run. */
  readonly name: string;
  readonly locks: LockClient;
  readonly time: Time;
  readonly wallMs: () => number;
  readonly random: Random;
  readonly journal: Journal;
  readonly progress: WorkProgress;
  /** The factor by which calls, ticks and pauses are further apart. A job takes the same time. */
  readonly stretch: number;
  /** Returns the time until a lane's next call: between a half and about one and a half of `meanMs`. */
  readonly restMs: (meanMs: number) => number;
  /** Whether this process pauses schedules. Only one may, so that nobody ends another's pause. */
  readonly isOperator: () => boolean;
}

/** Uses a client as the guides describe, in a real or a simulated process, and writes what it observes to the journal. */
export class Workload {
  readonly #parts: WorkloadParts;
  readonly #stopping = new AbortController();
  readonly #jobs: readonly ScheduledJob[];
  readonly #requests: readonly Promise<void>[];
  /** The latest tick of each schedule that this process has copied from the records to the journal. */
  readonly #reportedUpTo = new Map<string, number>();
  #lastId = 0;
  /** When the client last lost its connection or its session, on the wall clock. */
  #disturbedAt = 0;

  constructor(parts: WorkloadParts) {
    const { locks, wallMs, random, journal, stretch } = parts;
    this.#parts = parts;
    for (const event of ['disconnected', 'lost'] as const) locks.on(event, () => void (this.#disturbedAt = wallMs()));
    locks.on('lost', ({ reason }) => {
      if (reason === 'client-closed') return;
      journal({ type: 'session-lost' });
      journal({ type: 'message', kind: 'event lost', text: `the session was lost: ${reason}` });
    });
    this.#jobs = JOBS.map((schedule) => this.#schedule(schedule));
    const pool = locks.semaphore('pool', { limit: PERMITS });
    this.#requests = [
      this.#lane(500, (askedNs) => this.#probe(askedNs)),
      this.#lane(1000, () => this.#handleWebhook()),
      this.#lane(400, (askedNs) =>
        locks.withLock(`stock:${random.between(1, 2)}`, (lock) => this.#work(lock, random.between(10, 200), askedNs)),
      ),
      this.#lane(600, (askedNs) =>
        pool.withPermit((permit) => this.#work(permit, random.between(200, 900), askedNs, PERMITS)),
      ),
      this.#lane(3000, () => this.#pauseAndResume()),
    ];
    void this.#lane(1000, () =>
      locks.election('poller').run(async (term) => {
        await this.#work(term, stretch * TERM_MS);
        // A release can fail in an outage, like the calls of a lane.
        await term.release().catch((error: unknown) => parts.journal(messageOf('error', error)));
      }),
    );
    void this.#lane(500, () => this.#runLoop());
  }

  /** Starts no more ticks or requests. Resolves when the running requests have ended. */
  async stop(): Promise<void> {
    this.#parts.journal({ type: 'stopping' });
    this.#stopping.abort();
    for (const job of this.#jobs) void job.stop();
    await Promise.all(this.#requests);
  }

  /** Repeats a call until `stop`. */
  async #lane(meanRestMs: number, call: (askedNs: number) => Promise<unknown>): Promise<void> {
    const { time, journal, stretch, restMs } = this.#parts;
    const { signal } = this.#stopping;
    for (;;) {
      await time.sleep(restMs(stretch * meanRestMs), signal);
      if (signal.aborted) return;
      await call(time.nowNs()).catch((error: unknown) => journal(messageOf('error', error)));
    }
  }

  #schedule(schedule: Schedule): ScheduledJob {
    const { locks, journal, stretch } = this.#parts;
    const { name, everyMs } = schedule;
    const isBatch = 'items' in schedule;
    return locks.schedule(
      name,
      `@every ${(stretch * everyMs) / 1000}s`,
      {
        maxHold: isBatch ? '10m' : '1m',
        onError(error, { scheduledAt }) {
          journal({ type: 'reported', ...tickOf(name, scheduledAt) });
          // `each` passes on the errors of its calls, like a lane.
          const [first] = error instanceof AggregateError ? error.errors : [error];
          journal(messageOf(isBatch ? 'error' : 'onError', first));
        },
      },
      (tick) =>
        isBatch ? this.#runBatch(tick) : this.#runJob(tickOf(name, tick.scheduledAt), true, tick, schedule.workMs),
    );
  }

  #newId(): string {
    return `${this.#parts.name}/${++this.#lastId}`;
  }

  /** Works for `ms`, and throws if the signal aborts. The clock is read before `held`, because a freeze can come between. */
  async #work(lock: HeldLock, ms: number, askedNs = this.#parts.time.nowNs(), limit?: number): Promise<void> {
    const { time, journal, progress, stretch } = this.#parts;
    const { name, token, signal } = lock;
    const owner = this.#newId();
    let heldNs = time.nowNs();
    lock.assertHeld();
    journal({ type: 'enter', owner, name, token, limit, askedNs, heldNs });
    let journaledNs = heldNs;
    for (const endNs = heldNs + ms * 1e6; heldNs < endNs && !signal.aborted;) {
      await time.sleep(Math.min(Math.ceil((endNs - heldNs) / 1e6), stretch * POLL_MS), signal);
      const nowNs = time.nowNs();
      if (!lock.held) break;
      heldNs = nowNs;
      progress.workedNs[name.replace(/:.*/, '')] = heldNs;
      if (heldNs - journaledNs < HELD_EVERY_NS) continue;
      journaledNs = heldNs;
      journal({ type: 'held', owner, heldNs });
    }
    journal({ type: 'leave', owner, heldNs, isLost: !lock.held });
    signal.throwIfAborted();
  }

  async #runJob(job: JobId, isTick: boolean, lock: HeldLock, ms: number): Promise<void> {
    const { journal } = this.#parts;
    journal({ type: 'started', ...job, isTick, token: lock.token });
    await this.#work(lock, ms);
    journal({ type: 'finished', ...job });
  }

  /** Collects the evidence for the checks of jobs. */
  async #probe(askedNs: number): Promise<void> {
    const { locks, wallMs, journal, progress, stretch } = this.#parts;
    const askedAt = wallMs();
    await locks.withLock(`order:${this.#newId()}`, () => journal({ type: 'served', askedNs }));
    progress.servedNs = askedNs;
    for (const { name, everyMs } of JOBS) {
      const info = await locks.inspect(name);
      for (const { scheduledAt, state } of ticksOf(info).slice(0, 10).toReversed()) {
        const isNew = scheduledAt > (this.#reportedUpTo.get(name) ?? 0);
        if (!isNew || !['skipped', 'missed', 'failed', 'crashed'].includes(state)) continue;
        this.#reportedUpTo.set(name, scheduledAt);
        journal({ type: 'reported', ...tickOf(name, scheduledAt) });
      }
      const due = askedAt - (askedAt % (stretch * everyMs));
      // After a disturbance, a schedule may back off until its next tick.
      const isAble = this.#disturbedAt < due && wallMs() < due + stretch * everyMs && !this.#stopping.signal.aborted;
      if (isAble && info.holders.length + info.waiters.length === 0) journal({ type: 'idle', ...tickOf(name, due) });
    }
  }

  /** All processes receive the same webhooks, and some again up to a minute later. */
  async #handleWebhook(): Promise<void> {
    const { locks, wallMs, random, journal, stretch } = this.#parts;
    const receivedAt = wallMs() - (random.chance(0.25) ? 1000 * random.between(1, 60) : 0);
    const key = String(Math.floor(receivedAt / 1000 / stretch));
    const job = { name: `webhook:${Number(key) % 4}`, key };
    const { ran } = await locks.once(job.name, { key, keep: '10m' }, (lock) =>
      this.#runJob(job, false, lock, random.between(20, 300)),
    );
    if (ran) journal({ type: 'recorded', ...job });
  }

  /** Reads no signal, as the guide advises. */
  async #runBatch({ each, scheduledAt, token }: Tick): Promise<void> {
    const { time, journal, progress } = this.#parts;
    const { name, items, concurrency } = BATCH;
    const job = tickOf(name, scheduledAt);
    const tick = job.key;
    journal({ type: 'started', ...job, isTick: true, token });
    const list = Array.from({ length: items }, (_, item) => item);
    try {
      await each('send', list, { id: (item) => item, concurrency }, async (item) => {
        journal({ type: 'item-begun', tick, item });
        progress.batch = { tick, item };
        await time.sleep(EACH_ITEMS_MS[item % EACH_ITEMS_MS.length] as number);
        journal({ type: 'item-done', tick, item });
        progress.workedNs[name] = time.nowNs();
      });
    } finally {
      progress.batch = undefined;
      journal({ type: 'batch-left' });
    }
    journal({ type: 'finished', ...job });
  }

  /** Runs a hand-written loop that never ends, so that it outlasts the drain of every process that has it. */
  async #runLoop(): Promise<void> {
    const { locks, journal } = this.#parts;
    await locks.withLock('batch', { wait: Number.POSITIVE_INFINITY }, async ({ signal }) => {
      const onError = (error: unknown): void => {
        if (!(error instanceof LockLost && error.reason === 'client-closed')) journal(messageOf('error', error));
      };
      await Promise.all(ITEMS_MS.map((ms, worker) => this.#runItems(`item:${worker}`, ms, signal).catch(onError)));
    });
  }

  /** Continues at the last recorded item, so an item that has finished without a record runs again. */
  async #runItems(name: string, ms: number, signal: AbortSignal): Promise<void> {
    const { locks, time, journal } = this.#parts;
    const { completions = [] } = await locks.inspect(name);
    for (let item = Math.max(0, ...completions.map(({ key }) => Number(key))); !signal.aborted; item++) {
      const job = { name, key: String(item) };
      const { ran } = await locks.once(name, { key: job.key, keep: '10m' }, async (lock) => {
        journal({ type: 'started', ...job, isTick: false, token: lock.token });
        await time.sleep(ms);
        lock.assertHeld();
        journal({ type: 'finished', ...job });
      });
      if (ran) journal({ type: 'recorded', ...job });
    }
  }

  async #pauseAndResume(): Promise<void> {
    const { locks, time, wallMs, random, journal, stretch, isOperator } = this.#parts;
    if (!isOperator()) return;
    const [{ name }] = SCHEDULES;
    const pauseMs = stretch * PAUSE_MS;
    const listed = (await locks.listSchedules()).find((schedule) => schedule.name === name);
    if (listed === undefined || listed.pausedUntil !== undefined) return;
    const end = await locks.pauseSchedule(name, { for: period(pauseMs) });
    journal({ type: 'paused', name, untilNs: time.nowNs() + (end.getTime() - wallMs()) * 1e6 });
    await time.sleep(pauseMs / 2, this.#stopping.signal);
    if (random.chance(0.7)) {
      journal({ type: 'paused', name, untilNs: 0 });
      await locks.resumeSchedule(name);
    }
    await time.sleep(3 * pauseMs, this.#stopping.signal);
  }
}

function tickOf(name: string, scheduledAt: Date | number): JobId {
  return { name, key: new Date(scheduledAt).toISOString() };
}
