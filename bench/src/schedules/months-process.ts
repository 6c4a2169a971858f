/** Runs daily schedules for months, on a real node in this process. Prints a sample of each day. */

import type * as sdk from '@lockd/client';
import { until } from '@lockd/testkit';
import type * as lockd from 'lockd';

export interface MonthsSettings {
  /** The URL of the directory with a bundled lockd package. */
  readonly library: string;
  readonly dataDir: string;
  /** The first of two free ports. */
  readonly port: number;
  readonly daily: number;
  readonly days: number;
}

export interface DaySample {
  readonly day: number;
  readonly runs: number;
  readonly records: number;
  readonly tableBytes: number;
  readonly budgetBytes: number;
  readonly hasOnceRun: boolean;
}

const DAY_MS = 86_400_000;
const DEADLINE_MS = 300_000;
const { library, dataDir, port, daily, days } = JSON.parse(process.argv[2] ?? '') as MonthsSettings;

/** Returns a function that skips to a time. Records expire on the monotonic clock, so it moves both clocks. */
function takeOverClocks(): (wallMs: number) => void {
  const real = { wall: Date.now, monotonic: performance.now.bind(performance), setTimeout, clearTimeout };
  const pending = new Map<NodeJS.Timeout, () => void>();
  let skippedMs = 0;
  const cancel = (timer: NodeJS.Timeout): void => {
    pending.delete(timer);
    real.clearTimeout(timer);
  };
  const start = (callback: (...args: unknown[]) => void, ms: number, ...args: unknown[]): NodeJS.Timeout => {
    const fire = (): void => {
      cancel(timer);
      callback(...args);
    };
    const timer = real.setTimeout(fire, ms);
    pending.set(timer, fire);
    return timer;
  };
  Object.assign(globalThis, { setTimeout: start, clearTimeout: cancel });
  Date.now = () => real.wall() + skippedMs;
  performance.now = () => real.monotonic() + skippedMs;
  return (wallMs) => {
    skippedMs = wallMs - real.wall();
    // No timer of a node is longer than a day.
    for (const timer of Array.from(pending.keys())) pending.get(timer)?.();
  };
}

const skipTo = takeOverClocks();
const { createNode } = (await import(`${library}index.js`)) as typeof lockd;
const { connect } = (await import(`${library}client.js`)) as typeof sdk;
const host = '127.0.0.1';
const node = await createNode(
  {
    name: 'n1',
    dataDir,
    listenClient: { host, port },
    listenPeer: { host, port: port + 1 },
    initialCluster: new Map([['n1', `${host}:${port + 1}`]]),
  },
  { thread: 'caller' },
);

const firstMs = Math.ceil(Date.now() / DAY_MS) * DAY_MS;
const samples: DaySample[] = [];
// Day 0 is the first deploy, which runs nothing.
for (let day = 0; day <= days; day++) {
  skipTo(firstMs + day * DAY_MS);
  const client = await connect({ transport: node.localTransport(), sessionTtl: '5m', requestTimeout: '5m' });
  let runs = 0;
  const jobs = Array.from({ length: daily }, (_, id) =>
    client.schedule(`report/customer-${id}`, '@daily', { timeZone: 'UTC' }, () => runs++),
  );
  const count = async (): Promise<number> => (day === 0 ? (await client.listSchedules()).length : runs);
  await until(`the schedules of day ${day}`, async () => (await count()) >= daily, DEADLINE_MS, 20);
  await Promise.all(jobs.map((job) => job.stop()));
  const { ran } = await client.once('unrelated', { key: `day ${day}`, keep: '1h' }, () => {});
  await client.close();
  const metrics = await (await fetch(`http://${host}:${port}/metrics`, { headers: { connection: 'close' } })).text();
  const gauge = (name: string): number => Number(new RegExp(`^lockd_${name} (.*)`, 'm').exec(metrics)?.[1]);
  const [records, tableBytes, budgetBytes] = [gauge('completions'), gauge('table_bytes'), gauge('table_budget_bytes')];
  samples.push({ day, runs, records, tableBytes, budgetBytes, hasOnceRun: ran });
  if (day % 10 === 0) process.stderr.write(`day ${day}: ${records} records\n`);
}
process.stdout.write(JSON.stringify(samples));
await node.stop();
