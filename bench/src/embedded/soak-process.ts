/** The process of the `soak` benchmark. It embeds all instances, uses them, and prints a sample after each snapshot. */
import { once } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { basename, join } from 'node:path';
import { runInThisContext } from 'node:vm';
import type * as lockd from 'lockd';
import { pause } from '../processes/children.ts';

export interface SoakSettings {
  readonly library: string;
  readonly directory: string;
  /** With one port, the mode is `'this-machine'`. */
  readonly ports: readonly number[];
  readonly secret: string;
  readonly snapshots: number;
}

/** Memory includes buffers, and is measured after a garbage collection. Files are those of the first node. */
export interface SoakSample {
  readonly calls: number;
  readonly applicationBytes: number;
  /** The mean of the nodes' threads. */
  readonly nodeBytes: number;
  readonly logBytes: number;
  readonly historyBytes: number;
}

/** Time for the node to delete the log that a snapshot covers. */
const SETTLE_MS = 500;
const MEASURE = { expression: 'gc(), gc(), process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers' };

const { library, directory, ports, secret, snapshots } = JSON.parse(process.argv[2] ?? '') as SoakSettings;
const { embed } = (await import(`${library}index.js`)) as typeof lockd;
const peers = ports.length === 1 ? 'this-machine' : ports.map((port) => `127.0.0.1:${port}`);
const open = (port: number): Promise<lockd.EmbeddedClient> =>
  embed({ peers, secret, host: '127.0.0.1', port, dataDir: join(directory, String(port)) });

/** Makes one call of each kind that leaves state behind. Resolves to their number. */
async function use(locks: lockd.EmbeddedClient, name: string): Promise<number> {
  const calls = [
    () => locks.withLock(name, () => {}),
    () => locks.withLock('shared', () => {}),
    () => locks.once('job', { key: name, keep: '1s' }, () => {}),
    () => locks.semaphore(`permits/${name}`, { limit: 2 }).withPermit(() => {}),
    () => locks.acquire('taken', { wait: 1 }).catch(() => {}),
    () => locks.acquire('taken', { signal: AbortSignal.timeout(1) }).catch(() => {}),
  ];
  for (const call of calls) await call();
  return calls.length;
}

function files(pattern: RegExp): string[] {
  const dataDir = join(directory, String(ports[0]));
  const names = readdirSync(dataDir, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => pattern.test(name)).map((name) => join(dataDir, name));
}

const sizeOf = (pattern: RegExp): number =>
  files(pattern).reduce((sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.size ?? 0), 0);
const lastSnapshot = (): string =>
  basename(
    files(/snapshot[-\d]+$/)
      .sort()
      .at(-1) ?? '',
  );

async function measureThread(sessionId: string): Promise<number> {
  const answered = once(inspector, 'NodeWorker.receivedMessageFromWorker');
  const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: MEASURE });
  await inspector.post('NodeWorker.sendMessageToWorker', { sessionId, message });
  const [{ params }] = (await answered) as [{ params: { message: string } }];
  return (JSON.parse(params.message) as { result: { result: { value: number } } }).result.result.value;
}

// The inspector's responses do not keep the process alive.
setInterval(() => {}, 3_600_000);
const clients = await Promise.all(ports.map(open));
const holder = await open(ports[0] as number);
if (ports.length > 1) await holder.cluster.init();
await holder.acquire('taken');
for (const locks of clients) locks.schedule('tick', '* * * * * *', () => {});

const threads: string[] = [];
const inspector = new Session();
inspector.connect();
inspector.on('NodeWorker.attachedToWorker', ({ params }) => threads.push(params.sessionId));
await inspector.post('NodeWorker.enable', { waitForDebuggerOnStart: false });

let calls = 0;
for (let taken = 0; taken < snapshots; taken++) {
  const before = lastSnapshot();
  const visitor = await open(ports[0] as number);
  while (lastSnapshot() === before) for (const locks of [...clients, visitor]) calls += await use(locks, `a/${calls}`);
  await visitor.close();
  // Finalizers run during the pause, and free what they had kept.
  globalThis.gc?.();
  await pause(SETTLE_MS);
  let nodeBytes = 0;
  for (const thread of threads) nodeBytes += (await measureThread(thread)) / threads.length;
  const applicationBytes = runInThisContext(MEASURE.expression) as number;
  const [logBytes, historyBytes] = [sizeOf(/raft\//), sizeOf(/history\//)];
  console.log(JSON.stringify({ calls, applicationBytes, nodeBytes, logBytes, historyBytes } satisfies SoakSample));
}
process.exit(0);
