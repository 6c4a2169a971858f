/** A process of the `crash` benchmark. After a line on stdin, it acquires the lock and works until it is killed. */
import { once } from 'node:events';
import { writeSync } from 'node:fs';
import { connectAnyDriver } from '../drivers/connect.ts';
import type { DriverSpec } from '../drivers/driver.ts';
import { sharedNowMs } from '../embedded/history.ts';

export interface CrashTarget {
  readonly spec: DriverSpec;
  readonly ttlMs: number;
  readonly name: string;
}

const WORK_EVERY_MS = 5;

const { spec, ttlMs, name } = JSON.parse(process.argv[2] ?? '') as CrashTarget;
const report = (event: string): void => void writeSync(1, `${JSON.stringify({ event, atMs: sharedNowMs() })}\n`);

const driver = await connectAnyDriver(spec, { connections: 1, workers: 1, usage: 'contended', ttlMs });
if (!('run' in driver)) throw new Error(`${spec.type} cannot run a body`);
await driver.run(0, `${name}/warm-up/${process.pid}`);
process.stdin.on('end', () => process.exit());
report('ready');
await once(process.stdin, 'data');
report('calling');
await driver.run(0, name, () => {
  report('entered');
  return new Promise(() => setInterval(report, WORK_EVERY_MS, 'working'));
});
