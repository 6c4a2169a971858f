/**
 * Estimates the heap that the table's state needs on a leader, including its deadlines. The estimate is not replicated
 * and never affects `apply`: only the gateway uses it, to refuse new state. `npm run bench -- limits` compares it with
 * the real heap.
 *
 * Objects of a fixed size are estimated from the table's counts (`TableState.estimatedBytes`). The rest is added to a
 * `Footprint` when it enters the state, and subtracted when it leaves. So the fields that these functions read must not
 * change in between.
 */
import { RECORDS_PER_RUN, tickRecordType } from '@lockd/client/schedule-format';
import { COMMAND, type Command, MODE, OP, OPCODE, OPTION } from '../commands/definitions.ts';

/** Running total of the parts of a state whose size varies. */
export interface Footprint {
  bytes: number;
  /** The part of `bytes` that is used by responses which clients have not acknowledged. */
  answerBytes: number;
  /** The bytes of the permits that have a `minHold` (see `rateBytes`). */
  rateBytes: number;
  /** Number of completion records that running and waiting jobs may add (see `recordsOfRequest`). */
  reservedRecords: number;
}

/** The fields of a `LockRequest` that decide its size. */
interface SizedRequest {
  readonly mode: number;
  readonly extra:
    | (Readonly<Record<'leaseMs' | 'maxHoldMs' | 'minHoldMs' | 'lockDelayMs' | 'count', number>> & {
        readonly metadata: readonly string[];
        readonly holding: readonly number[];
        readonly onceKey: string;
        readonly parts: readonly unknown[] | undefined;
      })
    | undefined;
}

interface SizedKeyedLock {
  readonly key: string;
  readonly value: string;
  readonly metadata: readonly string[];
  readonly identity?: readonly string[];
}

/** Estimated heap bytes per object on 64-bit V8, including the unused capacity of hash tables. */
export const BYTES = {
  name: 56,
  request: 136,
  /** Bytes for a request's optional fields (`RequestExtra`), and for the `NameRecord` that such a request needs. */
  options: 400,
  /** Bytes for each lock name of an acquire-all after the first. */
  part: 200,
  /** Bytes for a waiter's queue and deadline. */
  wait: 280,
  /**
   * Bytes for one Map or Set of the index of waiting requests (wait-index.ts). `indexedWait` is for one entry in it.
   */
  waitGroup: 220,
  indexedWait: 40,
  deadline: 120,
  /**
   * Bytes for a semaphore's slot bitmap and limit counts. They are counted once per holder, because any holder may end
   * up as the only one.
   */
  semaphore: 600,
  reservation: 680,
  /** Bytes for a session, including its lease and its attachment to a connection. */
  session: 1400,
  /**
   * A `KeyedLock` without its request, including its entries in the two lookup maps and in the leader's lease manager.
   */
  keyedLock: 700,
  completion: 440,
  latch: 200,
  latchKey: 40,
  refusal: 400,
  result: 120,
  metadataEntry: 24,
  pointer: 8,
} as const;

/** Upper estimate for the bytes of one session or lock, unless it has large metadata. */
export const ORDINARY_BYTES: number = 8 * 1024;

/**
 * A waiting request is indexed under at most this many of the locks that its caller holds. This bounds the cost of
 * ending the wait.
 */
export const INDEXED_HANDLES = 64;
/** Upper bound for the bytes that one waiting request needs under one key of wait-index.ts. */
const INDEX_BYTES = BYTES.waitGroup + BYTES.indexedWait;

const STRING_BYTES = 24;
/** Strings up to this length count as two bytes per character, which saves running the regular expression. */
const TESTED_LENGTH = 32;
const TWO_BYTE_CHARACTER = /[\u0100-\uffff]/;

/**
 * Estimates the heap bytes of a string. As a side effect, the regular expression makes V8 flatten a concatenated
 * string, which frees its pieces.
 */
export function textBytes(text: string): number {
  const isOneByte = text.length > TESTED_LENGTH && !TWO_BYTE_CHARACTER.test(text);
  return STRING_BYTES + (isOneByte ? text.length : 2 * text.length);
}

export function textsBytes(texts: Iterable<string>, bytesOfEntry: number): number {
  let bytes = 0;
  for (const text of texts) bytes += bytesOfEntry + textBytes(text);
  return bytes;
}

function permitBytes(mode: number, count: number): number {
  return mode === MODE.permit ? BYTES.semaphore + (count - 1) * 2 * BYTES.pointer : 0;
}

/**
 * Returns the maximum number of completion records that a job with this key writes. A tick also records its start and
 * its outcome.
 */
export function recordsOfJob(onceKey: string): number {
  return onceKey === '' ? 0 : tickRecordType(onceKey) === 'finished' ? RECORDS_PER_RUN : 1;
}

/**
 * Returns the maximum number of completion records that a holder or waiter may write. The table does not store the job
 * key of a re-entry, so every re-entry counts as a job.
 */
export function recordsOfRequest({ extra, nameCount }: SizedRequest & { readonly nameCount: number }): number {
  return nameCount === 0 ? 1 : recordsOfJob(extra?.onceKey ?? '');
}

function jobBytes(onceKey: string): number {
  return recordsOfJob(onceKey) * (BYTES.completion + 2 * textBytes(onceKey));
}

/**
 * Estimates the heap bytes that a holder or waiter needs beyond a plain lock. For an acquire-all, pass `request.main`.
 */
export function requestBytes({ extra, mode }: SizedRequest): number {
  if (extra === undefined) return 0;
  const { leaseMs, maxHoldMs, lockDelayMs, metadata, holding, onceKey, parts, count } = extra;
  const nameCount = parts?.length ?? 1;
  return (
    BYTES.options +
    (nameCount - 1) * BYTES.part +
    // Count a lease twice, because an extend leaves the old deadline in the leader's heap for a while.
    (leaseMs > 0 ? 2 * BYTES.deadline : 0) +
    (maxHoldMs > 0 ? BYTES.deadline : 0) +
    // Count the `lockDelay` reservations in advance: they begin when the session expires, which cannot be refused for
    // lack of memory.
    (lockDelayMs > 0 ? (nameCount - 1) * BYTES.reservation : 0) +
    permitBytes(mode, count) +
    textsBytes(metadata, BYTES.metadataEntry) +
    holding.length * BYTES.pointer +
    jobBytes(onceKey)
  );
}

/**
 * The bytes that a waiter needs for its `minHold` once it is granted. The grant cannot be rejected for lack of memory.
 */
export function waiterBytes({ extra }: SizedRequest): number {
  return extra === undefined || extra.minHoldMs === 0 ? 0 : (extra.parts?.length ?? 1) * BYTES.reservation;
}

/** Estimates the heap bytes that a reservation needs for its permits and metadata. */
export function reservationBytes({ extra, mode }: SizedRequest): number {
  return extra === undefined ? 0 : permitBytes(mode, extra.count) + textsBytes(extra.metadata, BYTES.metadataEntry);
}

/**
 * Estimates the heap bytes of permits with a `minHold`, whether they are requested, held or reserved. Limiters count
 * their rates in such permits, and a reservation no longer has the metadata that marks them.
 */
export function rateBytes({ extra, mode }: SizedRequest): number {
  if (mode !== MODE.permit || extra === undefined || extra.minHoldMs === 0) return 0;
  return BYTES.reservation + permitBytes(mode, extra.count);
}

/** Estimates the heap bytes of a session, without its requests and stored responses. */
export function sessionBytes({
  nonce,
  metadata,
  identity,
  ending,
}: {
  readonly nonce: string;
  readonly metadata: readonly string[];
  readonly identity: readonly string[];
  readonly ending?: readonly string[] | undefined;
}): number {
  return (
    BYTES.session +
    textBytes(nonce) +
    textsBytes(metadata, BYTES.metadataEntry) +
    identityBytes(identity) +
    endingBytes(ending ?? [])
  );
}

export function endingBytes(ending: readonly string[]): number {
  return textsBytes(ending, BYTES.pointer);
}

export function identityBytes(identity: readonly string[]): number {
  return textsBytes(identity, BYTES.pointer);
}

/** Estimates the heap bytes of a keyed lock, without its request. */
export function keyedLockBytes({ key, value, metadata, identity }: SizedKeyedLock): number {
  const ownerBytes = textsBytes(metadata, BYTES.metadataEntry) + (identity === undefined ? 0 : identityBytes(identity));
  return BYTES.keyedLock + textBytes(key) + textBytes(value) + ownerBytes;
}

/** Upper estimate for the heap bytes of a keyed lock, including its request. */
function keyedAcquireBytes(lock: SizedKeyedLock, names: readonly string[], mode: number): number {
  const requestBytes = BYTES.request + BYTES.wait + BYTES.options + 2 * BYTES.deadline + permitBytes(mode, 1);
  return keyedLockBytes(lock) + requestBytes + textsBytes(names, BYTES.name + BYTES.part);
}

export function completionBytes({
  key,
  keys,
}: {
  readonly key: string;
  readonly keys: Iterable<string> | undefined;
}): number {
  return BYTES.completion + textBytes(key) + (keys === undefined ? 0 : BYTES.latch + textsBytes(keys, BYTES.latchKey));
}

export function latchKeyBytes(key: string): number {
  return BYTES.latchKey + textBytes(key);
}

/**
 * Returns an upper estimate of the bytes that a command adds to the table, or 0 if it must not be refused for lack of
 * memory. `complete` returns 0, because a refusal would make its job run again. Its record was counted with the
 * acquire.
 */
export function commandBytes(command: Command): number {
  switch (command[OPCODE]) {
    case OP.open:
      return sessionBytes({
        nonce: command[COMMAND.open.nonce],
        metadata: command[COMMAND.open.metadata],
        identity: command[COMMAND.open.identity] ?? [],
      });
    case OP.keyedAcquire: {
      const at = COMMAND.keyedAcquire;
      const lock = {
        key: command[at.key],
        value: '',
        metadata: command[at.metadata],
        identity: command[at.identity] ?? [],
      };
      return keyedAcquireBytes(lock, command[at.names], command[at.mode]);
    }
    case OP.redisAcquire: {
      const lock = { key: '', value: command[COMMAND.redisAcquire.value], metadata: [] };
      return BYTES.result + keyedAcquireBytes(lock, command[COMMAND.redisAcquire.names], MODE.exclusive);
    }
    case OP.countDown:
      return (
        BYTES.refusal +
        completionBytes({ key: command[COMMAND.countDown.name], keys: undefined }) +
        latchKeyBytes(command[COMMAND.countDown.key])
      );
    case OP.acquire:
    case OP.acquireAll: {
      const names = command[COMMAND.acquireAll.names];
      const options = command[COMMAND.acquireAll.options];
      const nameBytes = typeof names === 'string' ? BYTES.name + textBytes(names) : textsBytes(names, BYTES.name);
      const plainBytes = BYTES.request + BYTES.wait + BYTES.waitGroup + INDEX_BYTES + nameBytes;
      if (options === undefined) return plainBytes;
      const reserves = options[OPTION.minHoldMs] + options[OPTION.lockDelayMs] > 0;
      const bytesOfName = BYTES.part + (reserves ? BYTES.reservation : 0);
      return (
        plainBytes +
        BYTES.options +
        (typeof names === 'string' ? 1 : names.length) * bytesOfName +
        permitBytes(options[OPTION.mode], options[OPTION.count] ?? 1) +
        textsBytes(options[OPTION.metadata], BYTES.metadataEntry) +
        options[OPTION.holding].length * BYTES.pointer +
        Math.min(options[OPTION.holding].length, INDEXED_HANDLES) * INDEX_BYTES +
        jobBytes(options[OPTION.onceKey])
      );
    }
    default:
      return 0;
  }
}
