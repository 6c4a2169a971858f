import { COMMAND, type Command, MODE, type OP, OPTION } from 'lockd/service';

/** The state of a lock request, as the simulator's checker derives it from the committed Raft log. */
export interface KnownRequest {
  readonly session: number;
  readonly handle: number;
  /**
   * The requested lock names. A latch has a wait queue separate from the lock of the same name, so it is prefixed with
   * `latch:`.
   */
  readonly names: readonly string[];
  /**
   * The index and term of the log entry that added this request to the lock table. A retried request may have other
   * entries, which have no effect if they came over an outdated connection.
   */
  index: number;
  term: number;
  /** The indexes of the log entries that granted and ended the request, or 0 if that has not happened. */
  grantedAt: number;
  endedAt: number;
  isShared: boolean;
  readonly isPermit: boolean;
  /** How many semaphore permits the request asks for. */
  readonly permits: number;
  /** The semaphore's limit: the request's own, or a later one from `setLimit`. */
  limit: number;
  /** Whether the request bypasses the wait queue, because it steals the lock or re-enters a lock of its session. */
  readonly isPrivileged: boolean;
  /**
   * The ids of the locks that the caller already holds. The request may overtake waiters that wait for one of those
   * locks.
   */
  readonly holding: readonly number[];
  /** Whether the request steals the lock. The holder is notified afterwards. */
  readonly isThief: boolean;
  /** How long a steal waits after notifying the holders before it takes the lock, or 0. */
  readonly stealAfterMs: number;
  /**
   * Whether the request has `minHold` or `lockDelay`, which can keep the lock unavailable after the grant has ended.
   */
  readonly reserves: boolean;
  /** Whether `minHold` and `lockDelay` apply only once the client has confirmed that it received the grant. */
  readonly confirms: boolean;
  state: 'asked' | 'waiting' | 'granted' | 'over';
  token: number;
  /** The semaphore slots that the request was granted. */
  slots: readonly number[];
  /** For a re-entrant acquire, the id of the request whose grant it shares. Otherwise the request's own id. */
  hold: number;
  isCancelled: boolean;
  /**
   * The locks of this request that were stolen. Its other locks are freed only once the client has acknowledged the
   * loss.
   */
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

/** Whether two requests share one grant: they are the same request, or are related by re-entry. */
export function isSameHold(one: KnownRequest, other: KnownRequest): boolean {
  return one.session === other.session && one.hold === other.hold;
}
