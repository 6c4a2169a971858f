import type { RedisEntry } from '../protocol/index.ts';
import type { Port } from './port.ts';

/** An attempt that comes later than this after the last refusal counts as a first one. */
const KEEP_MS = 60_000;
/** Locks, and values, that are remembered. Forgetting one costs a write. */
const MAX_REFUSALS = 10_000;

interface Refusal {
  readonly nameCount: number;
  ageMs: () => number;
  /** The latest read of a lock with one name. It also answers the commands up to `command`, which were waiting. */
  read: { readonly command: number; readonly entries: readonly (RedisEntry | null)[] } | undefined;
}

/** The locks that an adapter was refused lately. It polls them with reads, because every write is a synced log entry. */
export class Refusals {
  readonly #port: Port;
  readonly #latestCommand: () => number;
  /** By the first name of the lock, oldest first. */
  readonly #byName = new Map<string, Refusal>();
  readonly #values = new Set<string>();

  constructor(port: Port, latestCommand: () => number) {
    this.#port = port;
    this.#latestCommand = latestCommand;
  }

  /** With `value`, whether an attempt with that value was refused. Redlock sends a release after such an attempt. */
  has(names: readonly string[], value?: string): boolean {
    const refusal = this.#byName.get(names[0] as string);
    if (refusal?.nameCount !== names.length || refusal.ageMs() > KEEP_MS) return false;
    return value === undefined || this.#values.has(value);
  }

  add(names: readonly string[], value: string): void {
    const name = names[0] as string;
    const read = names.length === 1 ? this.#byName.get(name)?.read : undefined;
    this.#byName.delete(name);
    this.#byName.set(name, { nameCount: names.length, ageMs: this.#port.stopwatch(), read });
    this.#values.delete(value);
    this.#values.add(value);
    for (const known of [this.#byName, this.#values])
      if (known.size > MAX_REFUSALS) known.delete(known.keys().next().value as string);
  }

  granted(names: readonly string[], value: string): void {
    if (this.#byName.delete(names[0] as string)) this.#values.delete(value);
  }

  /** Called before a write. The commands behind it must observe it. */
  forgetReads(names: readonly string[]): void {
    for (const name of names) {
      const refusal = this.#byName.get(name);
      if (refusal !== undefined) refusal.read = undefined;
    }
  }

  /** Reads the names for the command with this number, unless a read has begun since that command was called. */
  async read(names: readonly string[], command: number): Promise<readonly (RedisEntry | null)[]> {
    const refusal = names.length === 1 ? this.#byName.get(names[0] as string) : undefined;
    if (refusal?.read !== undefined && refusal.read.command >= command) return refusal.read.entries;
    const latest = this.#latestCommand();
    // With a timeout, a read outlasts an election, as the write would.
    const entries = await Promise.all(names.map((name) => this.#port.get(name, this.#port.requestTimeoutMs)));
    if (refusal !== undefined) refusal.read = { command: latest, entries };
    return entries;
  }
}
