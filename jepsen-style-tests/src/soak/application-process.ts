/** A process that runs the workload on `embed()`, and shuts down as the guides describe. */
import { execFileSync } from 'node:child_process';
import { closeSync, existsSync, openSync, read, readdirSync, statSync, unlinkSync, writeSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createLogger, type EmbedOptions, embed } from 'lockd';
import { every, monotonicNs, realTime, sleep, wallMs } from '../clock.ts';
import { Random } from '../random.ts';
import type { ApplicationSettings, Blockade, Progress } from './application.ts';
import { messageOf, openJournal } from './journal.ts';
import { Workload } from './workload.ts';

const options = JSON.parse(process.argv[2] as string) as EmbedOptions & { readonly dataDir: string };
const settings = JSON.parse(process.argv[3] as string) as ApplicationSettings;
const journal = openJournal(settings.journal, settings.name);
const random = Random.split(settings.seed, settings.name);
const progress: Progress = { node: undefined, servedNs: 0, workedNs: {}, unblockedNs: 0 };
const stopping = new AbortController();

function writeLog(line: string): void {
  process.stderr.write(line);
  const { level, message, code } = JSON.parse(line) as Readonly<Record<string, string | undefined>>;
  if (level === 'warn' && code?.startsWith('LOCKD_') === true)
    journal(messageOf('warning', Object.assign(new Error(message), { code })));
  else if (level !== 'info') journal({ type: 'message', kind: `log ${message}`, text: line.trim() });
}

process.on('disconnect', () => process.exit(1));
process.on('warning', (warning) => journal(messageOf('warning', warning)));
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
const workload = new Workload({
  name: `${settings.name}.${process.pid}`,
  locks,
  time: realTime,
  wallMs,
  random,
  journal,
  progress,
  stretch: 1,
  restMs: (meanMs) => random.between(meanMs / 2, meanMs * 1.5),
  isOperator: () => settings.name === 'n2',
});

async function sendProgress(): Promise<void> {
  for (;;) {
    await sleep(250, stopping.signal);
    if (stopping.signal.aborted) return;
    const status = options.peers === 'this-machine' ? await locks.cluster.status() : undefined;
    progress.node = status?.isHost === true ? (status.node ?? undefined) : undefined;
    process.send?.(progress);
  }
}
void sendProgress();

async function shutDown(): Promise<void> {
  stopping.abort();
  const requests = workload.stop();
  void locks.cluster.leave();
  await Promise.race([requests, sleep(4000)]);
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
