/** An application that uses `embed()` as the guides describe, and writes what it observes to the journal. */
import { execFileSync } from 'node:child_process';
import { closeSync, existsSync, openSync, read, readdirSync, statSync, unlinkSync, writeSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { HeldLock } from '@lockd/client';
import { ticksOf } from '@lockd/client/protocol';
import { createLogger, type EmbedOptions, embed } from 'lockd';
import { every, monotonicNs, sleep, wallMs } from '../clock.ts';
import { Random } from '../random.ts';
import { type ApplicationSettings, type Blockade, type Progress, SCHEDULES } from './application.ts';
import { type JobId, openJournal } from './journal.ts';

const PERMITS = 2;
const PAUSE_MS = 6000;
const HELD_EVERY_NS = 500e6;

const options = JSON.parse(process.argv[2] as string) as EmbedOptions & { readonly dataDir: string };
const settings = JSON.parse(process.argv[3] as string) as ApplicationSettings;
const journal = openJournal(settings.journal, settings.name);
const random = Random.split(settings.seed, settings.name);
const progress: Progress = { node: undefined, servedNs: 0, workedNs: {}, unblockedNs: 0 };
const stopping = new AbortController();
let lastId = 0;
/** When the client last lost its connection or its session, on the wall clock. */
let disturbedAt = 0;

function report(source: string, error: unknown): void {
  const { code, name, message } = error as NodeJS.ErrnoException;
  journal({ type: 'message', kind: `${source} ${code ?? name}`, text: message });
}

function writeLog(line: string): void {
  process.stderr.write(line);
  const { level, message, code } = JSON.parse(line) as Readonly<Record<string, string | undefined>>;
  // The process warning with the same code is in the journal already.
  const isWarningCopy = level === 'warn' && code?.startsWith('LOCKD_') === true;
  if (level !== 'info' && !isWarningCopy) journal({ type: 'message', kind: `log ${message}`, text: line.trim() });
}

process.on('disconnect', () => process.exit(1));
process.on('warning', (warning) => report('warning', warning));
process.on('message', ({ of, forMs }: Blockade) => {
  if (of === 'thread pool') void fillThreadPool(forMs);
  else {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs);
    progress.unblockedNs = monotonicNs();
  }
});

/** Occupies libuv's threads as a burst of password hashes does, but with reads of a pipe, which need no CPU. */
async function fillThreadPool(forMs: number): Promise<void> {
  const path = `${settings.journal}.${process.pid}.pipe`;
  execFileSync('mkfifo', [path]);
  const pipe = openSync(path, 'r+');
  unlinkSync(path);
  const threads = Number(process.env['UV_THREADPOOL_SIZE'] ?? 4);
  const reads = Array.from({ length: threads }, () => promisify(read)(pipe, Buffer.alloc(1), 0, 1, null));
  const wasFull = await Promise.race([stat(settings.journal).then(() => false), sleep(forMs).then(() => true)]);
  writeSync(pipe, Buffer.alloc(threads));
  await Promise.all(reads);
  closeSync(pipe);
  if (wasFull) progress.unblockedNs = monotonicNs();
}

const locks = await embed({
  ...options,
  autoInit: true,
  onCrash: 'release',
  sessionTtl: settings.ttlMs,
  releaseTimeout: '2s',
  log: createLogger({ level: 'info', format: 'json', write: writeLog }),
});
for (const event of ['disconnected', 'lost'] as const) locks.on(event, () => void (disturbedAt = wallMs()));
locks.on('lost', ({ reason }) => {
  if (reason === 'client-closed') return;
  journal({ type: 'session-lost' });
  journal({ type: 'message', kind: 'event lost', text: `the session was lost: ${reason}` });
});

function newId(): string {
  return `${settings.name}.${process.pid}/${++lastId}`;
}

/** Works for `ms`, and throws if the signal aborts. The clock is read before `held`, because a freeze can come between. */
async function work(lock: HeldLock, ms: number, askedNs = monotonicNs(), limit?: number): Promise<void> {
  const { name, token, signal } = lock;
  const owner = newId();
  let heldNs = monotonicNs();
  lock.assertHeld();
  journal({ type: 'enter', owner, name, token, limit, askedNs, heldNs });
  let journaledNs = heldNs;
  for (const endNs = heldNs + ms * 1e6; heldNs < endNs && !signal.aborted; ) {
    await sleep(Math.min(ms, 100), signal);
    const nowNs = monotonicNs();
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

async function runJob(job: JobId, isTick: boolean, lock: HeldLock, ms: number): Promise<void> {
  journal({ type: 'started', ...job, isTick, token: lock.token });
  await work(lock, ms);
  journal({ type: 'finished', ...job });
}

function tickOf(name: string, scheduledAt: Date | number): JobId {
  return { name, key: new Date(scheduledAt).toISOString() };
}

const jobs = SCHEDULES.map(({ name, everyMs, workMs }) =>
  locks.schedule(
    name,
    `@every ${everyMs / 1000}s`,
    {
      maxHold: '1m',
      onError(error, { scheduledAt }) {
        journal({ type: 'reported', ...tickOf(name, scheduledAt) });
        report('onError', error);
      },
    },
    (tick) => runJob(tickOf(name, tick.scheduledAt), true, tick, workMs),
  ),
);

/** The latest tick of each schedule that this process has copied from the records to the journal. */
const reportedUpTo = new Map<string, number>();

/** Collects the evidence for the checks of jobs. */
async function probe(askedNs: number): Promise<void> {
  const askedAt = wallMs();
  await locks.withLock(`order:${newId()}`, () => journal({ type: 'served', askedNs }));
  progress.servedNs = askedNs;
  for (const { name, everyMs } of SCHEDULES) {
    const info = await locks.inspect(name);
    const ticks = ticksOf(info);
    for (const { scheduledAt, state } of ticks.slice(0, 10).toReversed()) {
      const isNew = scheduledAt > (reportedUpTo.get(name) ?? 0);
      if (!isNew || !['skipped', 'missed', 'failed', 'crashed'].includes(state)) continue;
      reportedUpTo.set(name, scheduledAt);
      journal({ type: 'reported', ...tickOf(name, scheduledAt) });
    }
    const due = askedAt - (askedAt % everyMs);
    // After a disturbance, a schedule may back off until its next tick.
    const isAble = disturbedAt < due && wallMs() < due + everyMs && !stopping.signal.aborted;
    if (isAble && info.holders.length + info.waiters.length === 0) journal({ type: 'idle', ...tickOf(name, due) });
  }
}

/** All processes receive the same webhooks, and some again up to a minute later. */
async function handleWebhook(): Promise<void> {
  const key = String(Math.floor(wallMs() / 1000) - (random.chance(0.25) ? random.between(1, 60) : 0));
  const job = { name: `webhook:${Number(key) % 4}`, key };
  const { ran } = await locks.once(job.name, { key, keep: '10m' }, (lock) =>
    runJob(job, false, lock, random.between(20, 300)),
  );
  if (ran) journal({ type: 'recorded', ...job });
}

async function pauseAndResume(): Promise<void> {
  const [{ name }] = SCHEDULES;
  const listed = (await locks.listSchedules()).find((schedule) => schedule.name === name);
  if (listed === undefined || listed.pausedUntil !== undefined) return;
  const end = await locks.pauseSchedule(name, { for: PAUSE_MS });
  journal({ type: 'paused', name, untilNs: monotonicNs() + (end.getTime() - wallMs()) * 1e6 });
  await sleep(PAUSE_MS / 2, stopping.signal);
  if (random.chance(0.7)) {
    journal({ type: 'paused', name, untilNs: 0 });
    await locks.resumeSchedule(name);
  }
  await sleep(3 * PAUSE_MS, stopping.signal);
}

/** Repeats a call until SIGTERM, with about `restMs` in between. */
async function lane(restMs: number, call: (askedNs: number) => Promise<unknown>): Promise<void> {
  for (;;) {
    await sleep(random.between(restMs / 2, restMs * 1.5), stopping.signal);
    if (stopping.signal.aborted) return;
    await call(monotonicNs()).catch((error: unknown) => report('error', error));
  }
}

const pool = locks.semaphore('pool', { limit: PERMITS });
const requests = [
  lane(500, probe),
  lane(1000, handleWebhook),
  lane(400, (askedNs) =>
    locks.withLock(`stock:${random.between(1, 2)}`, (lock) => work(lock, random.between(10, 200), askedNs)),
  ),
  lane(600, (askedNs) => pool.withPermit((permit) => work(permit, random.between(200, 900), askedNs, PERMITS))),
  // A single operator, so that nobody ends another's pause.
  ...(settings.name === 'n2' ? [lane(3000, pauseAndResume)] : []),
];
void lane(1000, () => locks.election('poller').run((term) => work(term, 10_000).then(() => term.release())));
void lane(250, async () => {
  const status = options.peers === 'this-machine' ? await locks.cluster.status() : undefined;
  progress.node = status?.isHost === true ? (status.node ?? undefined) : undefined;
  process.send?.(progress);
});

async function shutDown(): Promise<void> {
  journal({ type: 'stopping' });
  stopping.abort();
  for (const job of jobs) void job.stop();
  void locks.cluster.leave();
  await Promise.race([Promise.all(requests), sleep(4000)]);
  await locks.close({ drain: '3s', handover: '8s' });
  journal({ type: 'closed' });
  process.exit();
}
process.on('SIGTERM', () => {
  if (!stopping.signal.aborted) void shutDown();
});

function bytesAt(path: string): number {
  try {
    const stats = statSync(path);
    return stats.isDirectory()
      ? readdirSync(path).reduce((sum, name) => sum + bytesAt(join(path, name)), 0)
      : stats.size;
  } catch {
    // The node has just deleted it.
    return 0;
  }
}

function sample(): void {
  const { rss, heapUsed } = process.memoryUsage();
  const descriptors = existsSync('/dev/fd') ? readdirSync('/dev/fd').length : undefined;
  journal({ type: 'sample', rssBytes: rss, heapBytes: heapUsed, descriptors, diskBytes: bytesAt(options.dataDir) });
}
sample();
every(settings.sampleMs, sample);

process.stdout.write(`${JSON.stringify({ event: 'ready', state: await locks.cluster.settled() })}\n`);
