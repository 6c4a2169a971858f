import type { Scratch } from '../processes/scratch.ts';
import type { LockSystem, RunningSystem } from '../systems/system.ts';

/** The temporary directory and the progress log that every benchmark receives. */
export interface Context {
  readonly scratch: Scratch;
  /** Prints one line of progress. */
  log(line: string): void;
}

/** How often each measurement is repeated, and how long its warm-up and its measured period last. */
export interface Timing {
  readonly repeats: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
}

/** The default number of connections that a load generator opens. */
export const CONNECTIONS = 8;
export const SESSION_TTL_MS = 15_000;

/** Returns true if the lock service cannot run on this machine, and then logs the reason and adds it to `skipped`. */
export function isLeftOut(context: Context, system: LockSystem, skipped: string[]): boolean {
  const reason = system.unavailable();
  if (reason === undefined) return false;
  skipped.push(`${system.name} left out: ${reason}`);
  context.log(`${system.name} left out: ${reason}`);
  return true;
}

/** Starts every lock service that can run on this machine. `skipped` has the reason for each service that cannot. */
export async function startSystems(
  context: Context,
  systems: readonly LockSystem[],
): Promise<{ readonly running: readonly RunningSystem[]; readonly skipped: readonly string[] }> {
  const running: RunningSystem[] = [];
  const skipped: string[] = [];
  for (const system of systems) {
    if (isLeftOut(context, system, skipped)) continue;
    context.log(`starting ${system.name} …`);
    try {
      running.push(await system.start(context.scratch));
    } catch (error) {
      await stopSystems(running);
      throw error;
    }
  }
  return { running, skipped };
}

export async function stopSystems(systems: readonly RunningSystem[]): Promise<void> {
  await Promise.allSettled(systems.map((system) => system.stop()));
}

let runs = 0;

/** Returns a unique prefix for lock names, so that no two measurements use the same locks. */
export function freshPrefix(kind: string): string {
  return `bench/${kind}/${++runs}`;
}

/** Applies `--only`. Throws if no row is left. */
export function selectRows<Row extends { readonly name: string }>(
  rows: readonly Row[],
  only: readonly string[] | undefined,
): readonly Row[] {
  const selected = rows.filter(({ name }) => only?.some((text) => name.includes(text)) ?? true);
  if (selected.length > 0) return selected;
  throw new Error(`--only matches none of these rows: ${rows.map(({ name }) => name).join('; ')}`);
}
