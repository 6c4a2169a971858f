/**
 * Operations of the Redis adapter. Its locks are keyed locks identified by their Redis value. Two acquisitions may use
 * the same value, so retries cannot be recognized by it. These are therefore session operations, which are applied at
 * most once. The locks outlive that session.
 */
import type { RedisEntry } from '@lockd/client/protocol';
import { COMMAND, type CommandOf, MODE } from '../commands/definitions.ts';
import { forcedBy, valueIn } from '../state/identity.ts';
import { adapterLockOf, KEYED_HANDLE, KeyedLock } from '../state/keyed-lock.ts';
import { LockRequest, partsOf, type RequestExtra } from '../state/lock-request.ts';
import type { Session } from '../state/session.ts';
import type { TableState } from '../state/state.ts';
import { begin, end, noteLease } from './keyed.ts';

/** Answers with the fencing token, or with 0 if a name is taken. Never waits. */
export function redisAcquire(
  state: TableState,
  session: Session,
  seq: number,
  command: CommandOf<'redisAcquire'>,
): void {
  const at = COMMAND.redisAcquire;
  const result = begin(
    state,
    { names: command[at.names], leaseMs: command[at.leaseMs], mode: MODE.exclusive, limit: 0, waitMs: 0, metadata: [] },
    () => {
      const lock = new KeyedLock(state.index, '', command[at.value], session.metadata, state.footprint);
      lock.identity = session.identity;
      return lock;
    },
  );
  if (result instanceof LockRequest) state.done(session, seq, { token: result.token });
  else if (result.code === 'LOCKD_BUSY') {
    for (const name of command[at.names]) {
      const lock = adapterLockOf(state.recordOf(name)?.holder?.session);
      if (lock !== undefined) state.sink.redisRefused?.(lock, session);
    }
    state.done(session, seq, { token: 0 });
  } else state.refuse(session, seq, result.code, result.message);
}

/**
 * Restarts the leases if all names are locked with the given value. As in Redis, this can shorten a lease. Responds
 * with the number of names, or 0.
 */
export function redisExtend(state: TableState, session: Session, seq: number, command: CommandOf<'redisExtend'>): void {
  const at = COMMAND.redisExtend;
  const names = new Set(command[at.names]);
  const leaseMs = command[at.leaseMs];
  const locks = [...names].map((name) => matchingLock(state, name, command[at.value], command[at.token]));
  const held = locks.flatMap((lock) => (lock?.request === undefined ? [] : [lock]));
  if (leaseMs === 0 || held.length < names.size) {
    state.done(session, seq, { count: 0 });
    return;
  }
  if (!areWhole(state, session, seq, held, names)) return;
  for (const lock of new Set(held)) {
    restartLease(state, lock, lock.request as LockRequest, leaseMs);
    state.sink.redisExtended?.(lock, session);
  }
  state.done(session, seq, { count: names.size });
}

function restartLease(state: TableState, lock: KeyedLock, request: LockRequest, leaseMs: number): void {
  const extra = request.extra as RequestExtra;
  state.touchRequest(request);
  // Remove and re-add the request, because `RequestMap` counts requests with a lease, and this request may have had
  // none.
  lock.requests.delete(request);
  extra.leaseMs = leaseMs;
  lock.requests.add(request);
  extra.countedStep = state.steps;
  extra.generation++;
  noteLease(state, leaseMs);
  state.sink.deadlineStarted('lease', lock.id, KEYED_HANDLE, request.name, leaseMs, extra.generation);
}

/** Releases the locks whose value matches. Responds with the number of names that they held. */
export function redisRelease(
  state: TableState,
  session: Session,
  seq: number,
  command: CommandOf<'redisRelease'>,
): void {
  const at = COMMAND.redisRelease;
  const given = command[at.names];
  // Fast path for a lock with one name, which avoids the allocations below.
  const only =
    given.length === 1 ? matchingLock(state, given[0] as string, command[at.value], command[at.token]) : undefined;
  if (only?.request?.nameCount === 1) {
    end(state, only);
    state.done(session, seq, { count: 1 });
    return;
  }
  const names = new Set(given);
  const locks = [...names].flatMap((name) => matchingLock(state, name, command[at.value], command[at.token]) ?? []);
  endAll(state, session, seq, locks, names);
}

/**
 * Like `redisRelease`, but ignores the value. Refused if a name is held or reserved by anything but the Redis adapter,
 * or by a credential other than `owner`.
 */
export function redisDelete(state: TableState, session: Session, seq: number, command: CommandOf<'redisDelete'>): void {
  const names = new Set(command[COMMAND.redisDelete.names]);
  const owner = command[COMMAND.redisDelete.owner];
  const locks: KeyedLock[] = [];
  for (const name of names) {
    const holder = state.recordOf(name)?.holder;
    if (holder === undefined) continue;
    const lock = adapterLockOf(holder.session);
    if (lock === undefined) {
      const message = `${JSON.stringify(name)} is not a lock of the Redis adapter: use lockd release --force`;
      state.refuse(session, seq, 'LOCKD_CONFLICT', message);
      return;
    }
    if (owner !== undefined && valueIn(lock.identity, 'credential') !== owner) {
      const message = `credential "${owner}" did not acquire lock ${JSON.stringify(name)}: deleting it needs the right "force" for all names of the command`;
      state.refuse(session, seq, 'LOCKD_UNAUTHORIZED', message);
      return;
    }
    locks.push(lock);
  }
  endAll(state, session, seq, locks, names, true);
}

/** Releases Redis adapter locks, and responds with the number of names freed. `locks` has one entry for each name. */
function endAll(
  state: TableState,
  session: Session,
  seq: number,
  locks: readonly KeyedLock[],
  names: ReadonlySet<string>,
  isDelete = false,
): void {
  if (!areWhole(state, session, seq, locks, names)) return;
  const count = locks.filter((lock) => lock.request !== undefined).length;
  for (const lock of new Set(locks)) {
    // Some libraries release their own locks with DEL, so a DEL counts as forced only if it comes from another client.
    const isForced = isDelete && lock.identity.join('\n') !== session.identity.join('\n');
    end(state, lock, isForced ? { by: forcedBy([], session.identity) } : undefined);
  }
  state.done(session, seq, { count });
}

/** Whether `names` has every name of the locks. If not, refuses the operation. */
function areWhole(
  state: TableState,
  session: Session,
  seq: number,
  locks: readonly KeyedLock[],
  names: ReadonlySet<string>,
): boolean {
  for (const { request, revoked } of new Set(locks)) {
    const parts = request === undefined ? [...(revoked?.get(KEYED_HANDLE) ?? [])] : partsOf(request);
    if (parts.every(({ name }) => names.has(name))) continue;
    state.refuse(session, seq, 'LOCKD_CONFLICT', 'the lock was acquired with further names: give all of its names');
    return false;
  }
  return true;
}

/** Returns the lock with this value that holds the name, or for which the name is reserved after a steal. */
function matchingLock(state: TableState, name: string, value: string, token: number): KeyedLock | undefined {
  const holder = state.recordOf(name)?.holder;
  if (holder === undefined || (token !== 0 && holder.token !== token)) return undefined;
  const lock = adapterLockOf(holder.isReservation ? state.ownerOf(holder.extra?.revokedFrom ?? 0) : holder.session);
  return lock?.value === value ? lock : undefined;
}

/** Returns what holds or reserves the name, or null if it is free. */
export function redisEntry(state: TableState, name: string): RedisEntry | null {
  const holder = state.recordOf(name)?.holder;
  return holder === undefined ? null : { value: adapterLockOf(holder.session)?.value ?? null, token: holder.token };
}
