/** A process with `peers: 'this-machine'`. It reports its usage up to its first lock, and then that of each task. */
import type * as lockd from 'lockd';

export interface CallerSettings {
  /** The URL of the directory with a bundled lockd package. */
  readonly library: string;
  readonly dataDir: string;
  readonly port: number;
}

export interface CallerTask {
  /** Locks from `acquire` stay held. */
  readonly call: 'withLock' | 'acquire';
  readonly calls: number;
  readonly callers: number;
}

/** CPU time and memory are those of all threads. */
export interface CallerUsage {
  readonly cpuMs: number;
  readonly wallMs: number;
  readonly rssMib: number;
  readonly p99Ms: number;
}

const { library, ...place } = JSON.parse(process.argv[2] ?? '') as CallerSettings;
const { embed } = (await import(`${library}index.js`)) as typeof lockd;
const locks = await embed({ peers: 'this-machine', ...place });
const held: lockd.HeldLock[] = [];
let names = 0;

function report(cpuBefore: NodeJS.CpuUsage | undefined, beganMs: number, latenciesMs: readonly number[]): void {
  const { user, system } = process.cpuUsage(cpuBefore);
  process.send?.({
    cpuMs: (user + system) / 1000,
    wallMs: performance.now() - beganMs,
    rssMib: process.memoryUsage.rss() / 2 ** 20,
    p99Ms: latenciesMs.toSorted((a, b) => a - b)[Math.floor(0.99 * latenciesMs.length)] ?? 0,
  } satisfies CallerUsage);
}

async function perform({ call, calls, callers }: CallerTask): Promise<void> {
  const [cpuBefore, beganMs] = [process.cpuUsage(), performance.now()];
  const latenciesMs: number[] = [];
  const end = names + calls;
  const loop = async (): Promise<void> => {
    while (names < end) {
      const name = `invoice:${process.pid}:${names++}`;
      const calledMs = performance.now();
      if (call === 'acquire') held.push(await locks.acquire(name));
      else await locks.withLock(name, () => {});
      latenciesMs.push(performance.now() - calledMs);
    }
  };
  await Promise.all(Array.from({ length: callers }, loop));
  report(cpuBefore, beganMs, latenciesMs);
}

await locks.withLock('first', () => {});
process.on('message', (task: CallerTask) => void perform(task));
process.on('disconnect', () => void locks.close({ force: true }));
report(undefined, 0, []);
