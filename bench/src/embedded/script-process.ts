/** A short script of the `cost` benchmark. It prints its CPU time up to its first lock, in microseconds. */
import { createRequire } from 'node:module';
import type * as lockd from 'lockd';

export interface ScriptSettings {
  /** The URL of the directory with a bundled lockd package. Without it, the script uses `proper-lockfile`. */
  readonly library?: string;
  readonly dataDir: string;
  readonly port?: number;
  /** Further calls, by concurrent callers. */
  readonly calls?: number;
  /** Whether the script exits without `close()`. */
  readonly isAbrupt?: boolean;
}

const CALLERS = 256;

const { library, dataDir, port, calls = 0, isAbrupt } = JSON.parse(process.argv[2] ?? '') as ScriptSettings;

function printCpu(): void {
  const { user, system } = process.cpuUsage();
  process.stdout.write(`${user + system}\n`);
}

if (library === undefined) {
  const lockfile = createRequire(import.meta.url)('proper-lockfile') as { lock(file: string): Promise<unknown> };
  await lockfile.lock(dataDir);
  printCpu();
} else {
  const { embed } = (await import(`${library}index.js`)) as typeof lockd;
  const locks = await embed({ peers: 'this-machine', dataDir, port });
  await locks.withLock('first', printCpu);
  let made = 0;
  const call = async (): Promise<void> => {
    while (made < calls) await locks.withLock(`invoice:${made++}`, () => {});
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  if (isAbrupt === true) process.exit(0);
  await locks.close();
}
