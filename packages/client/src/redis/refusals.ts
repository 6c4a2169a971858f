import type { RedisPort } from '../api/redis-port.ts';
import type { RedisEntry } from '../protocol/index.ts';

/**
 * How long the adapter remembers that a lock was busy. Until then, a retry of the acquire first checks the lock with a
 * cheap read.
 */
const KEEP_MS = 60_000;
/**
 * The maximum number of busy locks that the adapter remembers, and of lock values from failed acquires. Forgetting an
 * entry only costs an extra write to the Raft log.
 */
const MAX_REFUSALS = 10_000;

interface Refusal {
  readonly nameCount: number;
  ageMs: () => number;
  /**
   * The latest read of a single-key lock. Commands with a sequence number up to `command` were issued before that read
   * began, so they can reuse its result.
   */
  read: { readonly command: number; readonly entries: readonly (RedisEntry | null)[] } | undefined;
}

/**
 * Remembers the locks that the adapter has recently found busy. Retries check them with a read first, because every
 * write is a log entry that must be synced to disk.
 */
export class Refusals {
  readonly #port: RedisPort;
  readonly #latestCommand: () => number;
  /** The failed acquires by the lock's first name, oldest first. */
  readonly #byName = new Map<string, Refusal>();
  readonly #values = new Set<string>();

  constructor(port: RedisPort, latestCommand: () => number) {
    this.#port = port;
    this.#latestCommand = latestCommand;
  }

  /**
   * Whether an acquire of this lock has recently failed; with `value`, an acquire with that value. Redlock sends a
   * needless release after each such failure.
   */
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

  /** Drops the cached reads of these locks. Called before a write, which later commands must observe. */
  forgetReads(names: readonly string[]): void {
    for (const name of names) {
      const refusal = this.#byName.get(name);
      if (refusal !== undefined) refusal.read = undefined;
    }
  }

  /**
   * Reads the locks for the command with this sequence number. Reuses an earlier result if that read began after the
   * command was made.
   */
  async read(names: readonly string[], command: number): Promise<readonly (RedisEntry | null)[]> {
    const refusal = names.length === 1 ? this.#byName.get(names[0] as string) : undefined;
    if (refusal?.read !== undefined && refusal.read.command >= command) return refusal.read.entries;
    const latest = this.#latestCommand();
    // Pass a timeout, so that the read waits through a leader election as a write would, instead of failing fast.
    const entries = await Promise.all(names.map((name) => this.#port.get(name, this.#port.requestTimeoutMs)));
    if (refusal !== undefined) refusal.read = { command: latest, entries };
    return entries;
  }
}
