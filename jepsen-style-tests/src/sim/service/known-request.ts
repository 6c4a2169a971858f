import { COMMAND, type Command, MODE, type OP, OPTION } from 'lockd/service';

/** A request, as the log shows it. */
export interface KnownRequest {
  readonly session: number;
  readonly handle: number;
  /** Waits for a latch are in queues of their own, so their names begin with `latch:`. */
  readonly names: readonly string[];
  /** Index and term of the entry that took effect. A request that was sent over a replaced connection has none. */
  index: number;
  term: number;
  /** Indexes of the entries that granted and ended it, or 0. */
  grantedAt: number;
  endedAt: number;
  isShared: boolean;
  readonly isPermit: boolean;
  /** How many permits it asks for. */
  readonly permits: number;
  /** The semaphore's limit: the request's own, or a later one from `setLimit`. */
  limit: number;
  /** Whether the request skips the queue: it steals, or shares what its session holds. */
  readonly isPrivileged: boolean;
  /** Handles of the locks that the caller holds. It need not wait behind a request that waits for one of them. */
  readonly holding: readonly number[];
  /** Whether the request steals the lock. The holder is notified afterwards. */
  readonly isThief: boolean;
  /** The notice that a stealing request gives the holders, or 0. */
  readonly stealAfterMs: number;
  /** Whether the request asks that the name stays reserved after the grant. */
  readonly reserves: boolean;
  /** Whether the reservation applies only once the owner has confirmed the grant. */
  readonly confirms: boolean;
  state: 'asked' | 'waiting' | 'granted' | 'over';
  token: number;
  /** The slots of its permits. */
  slots: readonly number[];
  /** The handle whose hold this one shares. Its own if it is no re-entry. */
  hold: number;
  isCancelled: boolean;
  /** Names that were stolen from the owner. Its other names are freed only once it has acknowledged the loss. */
  stolen: readonly string[];
  isUpgraded: boolean;
}

type Acquire = Extract<Command, readonly [typeof OP.acquire | typeof OP.acquireAll, ...unknown[]]>;

export function knownRequest(command: Acquire, index: number, term: number): KnownRequest {
  const session = command[COMMAND.acquire.session];
  const handle = command[COMMAND.acquire.seq];
  const options = command[COMMAND.acquire.options];
  const mode = options?.[OPTION.mode] ?? MODE.exclusive;
  const names = [command[COMMAND.acquire.name]].flat();
  return {
    session,
    handle,
    names: mode === MODE.latch ? names.map((name) => `latch:${name}`) : names,
    index,
    term,
    grantedAt: 0,
    endedAt: 0,
    isShared: mode === MODE.shared,
    isPermit: mode === MODE.permit,
    permits: options?.[OPTION.count] ?? 1,
    limit: options?.[OPTION.permits] ?? 0,
    isPrivileged: options !== undefined && (options[OPTION.steal] !== 0 || options[OPTION.reenter].length > 0),
    holding: options?.[OPTION.holding] ?? [],
    isThief: options !== undefined && options[OPTION.steal] !== 0,
    stealAfterMs: options?.[OPTION.stealAfterMs] ?? 0,
    reserves: options !== undefined && options[OPTION.minHoldMs] + options[OPTION.lockDelayMs] > 0,
    confirms: options?.[OPTION.confirms] === 1,
    state: 'asked',
    token: 0,
    slots: [],
    hold: handle,
    isCancelled: false,
    stolen: [],
    isUpgraded: false,
  };
}

/** Whether both are of the same hold: the same request, or one that shares what the other holds. */
export function isSameHold(one: KnownRequest, other: KnownRequest): boolean {
  return one.session === other.session && one.hold === other.hold;
}
