import type { Footprint } from './footprint.ts';
import type { LockRequest } from './lock-request.ts';
import { Session } from './session.ts';

/** Handle of a keyed lock's request. The handles of sessions start at 1. */
export const KEYED_HANDLE = 0;

/**
 * A keyed lock: the owner of one request that belongs to a secret key instead of a session. For queues and grants it
 * acts as a session, but it has no nonce and no TTL, and is not in `TableState.sessions`. Its id is the index of the
 * log entry that created it.
 *
 * It exists while its request waits or holds. If one of its several names is stolen, it exists until the other names
 * are free.
 */
export class KeyedLock extends Session {
  /** Hash of the names and the secret key. Empty for a lock of the Redis adapter, which has a `value` instead. */
  readonly key: string;
  /** A secret that authorizes extending and releasing this lock of the Redis adapter. */
  readonly value: string;
  /**
   * Attempt number of the latest acquire that waited. Only the close of that attempt's connection marks the waiter as
   * disconnected.
   */
  attempt = 0;

  constructor(id: number, key: string, value: string, metadata: readonly string[], footprint: Footprint) {
    super(id, '', 0, 0, metadata, id, footprint);
    this.key = key;
    this.value = value;
  }

  /** The held or waiting request. Undefined after the lock was stolen. */
  get request(): LockRequest | undefined {
    return this.requests.get(KEYED_HANDLE);
  }
}

/** Returns `owner` if it is a lock of the Redis adapter. */
export function adapterLockOf(owner: Session | undefined): KeyedLock | undefined {
  return owner instanceof KeyedLock && owner.key === '' ? owner : undefined;
}

/** The key of a lock that has ended. Keys are numbered in the order in which they ended. */
export interface EndedKey {
  readonly key: string;
  readonly number: number;
  stamp: number;
}

/** The keys of the most recently ended keyed locks, so that a late duplicate of an acquire is refused. */
export class EndedKeys {
  readonly #max: number;
  readonly #keys: Map<string, EndedKey> = new Map();
  /**
   * Reused across calls to find the oldest entry. A new iterator would have to skip all deleted entries, which V8 keeps
   * in a Map for a while.
   */
  readonly #oldest = this.#keys.values();
  lastNumber = 0;

  constructor(max: number) {
    this.#max = max;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Adds a key with a number above `lastNumber`. If the capacity is exceeded, evicts the oldest key and returns it. */
  add(ended: EndedKey): EndedKey | undefined {
    this.lastNumber = ended.number;
    this.#keys.set(ended.key, ended);
    if (this.#keys.size <= this.#max) return undefined;
    const oldest = this.#oldest.next().value as EndedKey;
    this.#keys.delete(oldest.key);
    return oldest;
  }

  values(): IterableIterator<EndedKey> {
    return this.#keys.values();
  }
}
