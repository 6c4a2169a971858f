/** Runs a batch of empty items on an embedded node, and prints what it measured. */
import type * as lockd from 'lockd';

export interface EachSettings {
  /** The URL of the directory with a bundled lockd package. */
  readonly library: string;
  readonly dataDir: string;
  readonly port: number;
  readonly concurrency: number;
  readonly task: { readonly seconds: number } | { readonly failing: number };
}

/** Items a second. */
export interface EachSpeed {
  readonly run: number;
  readonly skipped: number;
}

/** The sizes are the growth of the application's heap, in bytes. */
export interface EachMemory {
  readonly atLastItem: number;
  readonly withRejection: number;
  readonly kinds: number;
  readonly ids: number;
  readonly warnings: number;
}

const WARM_UP_SECONDS = 1;
const ERROR_NAMES = 30;
const { library, dataDir, port, concurrency, task } = JSON.parse(process.argv[2] ?? '') as EachSettings;
const { embed } = (await import(`${library}index.js`)) as typeof lockd;
const locks = await embed({ peers: 'this-machine', dataDir, port });

function runBatch(
  step: string,
  hasItem: (item: number) => boolean,
  work = (_item: number): void => {},
): Promise<unknown> {
  function* items(): Generator<number> {
    for (let item = 0; hasItem(item); item++) yield item;
  }
  const job = locks.schedule('batch', '@yearly', { timeZone: 'UTC' }, ({ each }) =>
    each(step, items(), { id: String, concurrency }, work),
  );
  return job.runNow().finally(() => job.stop());
}

async function measureSpeed(seconds: number): Promise<EachSpeed> {
  const lasting =
    (limit: number, startMs = performance.now()) =>
    (): boolean =>
      performance.now() - startMs < 1000 * limit;
  await runBatch('warm-up', lasting(WARM_UP_SECONDS));
  const startMs = performance.now();
  const { ran } = (await runBatch('send', lasting(seconds))) as lockd.EachResult;
  const ranMs = performance.now();
  const { skipped } = (await runBatch('send', (item) => item < ran)) as lockd.EachResult;
  return { run: (1000 * ran) / (ranMs - startMs), skipped: (1000 * skipped) / (performance.now() - ranMs) };
}

async function measureMemory(count: number): Promise<EachMemory> {
  const heapBytes = (): number => (globalThis.gc?.(), process.memoryUsage().heapUsed);
  let [atLastItem, warnings] = [0, 0];
  process.on('warning', () => warnings++);
  const before = heapBytes();
  const fail = (item: number): void => {
    if (item === count - 1) atLastItem = heapBytes() - before;
    throw Object.assign(new Error('declined'), { name: `Error${item % ERROR_NAMES}`, response: Array(128).fill(item) });
  };
  const error = await runBatch('send', (item) => item < count, fail).catch((thrown: unknown) => thrown);
  const withRejection = heapBytes() - before;
  const { failures = [] } = error as { readonly failures?: readonly lockd.EachFailure[] };
  return {
    atLastItem,
    withRejection,
    warnings,
    kinds: failures.length,
    ids: failures.flatMap(({ ids }) => ids).length,
  };
}

process.stdout.write(
  JSON.stringify(await ('seconds' in task ? measureSpeed(task.seconds) : measureMemory(task.failing))),
);
await locks.close();
