import type { Footprint } from './footprint.ts';
import type { LockRequest } from './lock-request.ts';
import { Session } from './session.ts';

/** Handle of a keyed lock's request. The handles of sessions start at 1. */
export const KEYED_HANDLE = 0;

/**
 * The owner of one request that belongs to a secret instead of a client. For queues and grants it acts as a session, but it has no nonce and no TTL, and it is
 * not among `TableState.sessions`. Its id is the index of the entry that created it.
 *
 * It exists while its request waits or holds. After a steal of one of several names, it exists until the other names are free.
 */
export class KeyedLock extends Session {
  /** Hash of the names and the secret key. Empty for a lock of the Redis adapter, which has a `value` instead. */
  readonly key: string;
  /** A secret that authorizes extending and releasing this lock of the Redis adapter. */
  readonly value: string;
  /** The latest acquire that waited. Only its connection can detach the waiter. */
  attempt = 0;

  constructor(id: number, key: string, value: string, metadata: readonly string[], footprint: Footprint) {
    super(id, '', 0, 0, metadata, id, footprint);
    this.key = key;
    this.value = value;
  }

  /** Undefined after a steal. */
  get request(): LockRequest | undefined {
    return this.requests.get(KEYED_HANDLE);
  }
}

/** The key of a lock that has ended. Keys are numbered in the order in which they ended. */
export interface EndedKey {
  readonly key: string;
  readonly number: number;
  stamp: number;
}

/** The keys that ended last, so that a late duplicate of an acquire takes no lock. */
export class EndedKeys {
  readonly #max: number;
  readonly #keys: Map<string, EndedKey> = new Map();
  /** One iterator for all calls. A new one would step over all deleted entries, which a Map keeps for a while. */
  readonly #oldest = this.#keys.values();
  lastNumber = 0;

  constructor(max: number) {
    this.#max = max;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Adds a key with a number above `lastNumber`. If that is one too many, forgets the oldest key and returns it. */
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
