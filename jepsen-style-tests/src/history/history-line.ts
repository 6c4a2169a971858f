/**
 * One line of a history: a client's request, its response, and their times. External checkers rely on the first nine
 * fields and may ignore the optional ones.
 *
 * All instants are nanoseconds of one monotonic clock.
 */
export interface HistoryLine {
  readonly client: string;
  readonly op: 'acquire' | 'release' | 'read' | 'expire' | 'upgrade' | 'downgrade';
  readonly key: string;
  /** The id of the lock request whose grant is acquired, released or ended. `null` for a read. */
  readonly owner: string | null;
  readonly token: number | null;
  /**
   * When the client sent the request. An `expire` line stands for no request, so there this field is the earliest
   * instant at which the service may expire the lock.
   */
  readonly call: number;
  /** When the answer came. `null` if `result` is `unknown`: the operation may take effect any time later, or never. */
  readonly return: number | null;
  readonly result: 'ok' | 'fail' | 'unknown';
  /** For a refused acquire or a read: the holder of the lock, or `null` if there was none or it is unknown. */
  readonly holder: string | null;

  /**
   * Why an acquire was refused if the cause was not a holder: an earlier waiter, `lockDelay`, a forced release or
   * `minHold`.
   */
  readonly because?: 'waiter' | 'delay' | 'break' | 'minHold';
  /** The kind of lock. Default: exclusive. */
  readonly mode?: 'exclusive' | 'shared' | 'permit';
  /** For a semaphore: how many permits may be held at once. */
  readonly limit?: number;
  /** For a read of a shared lock or a semaphore: everybody who holds it. */
  readonly holders?: readonly string[];

  /** For an acquire: when the client received confirmation that its request is in the wait queue. */
  readonly queued?: number;
  /** For an acquire: the earliest instant at which the request may have timed out or been cancelled. */
  readonly until?: number;
  /**
   * For an acquire: whether the client's connection closed while it waited. Later waiters may then be granted first.
   */
  readonly disconnected?: boolean;
  /**
   * For an acquire without a response: the client was connected at least until this time. Afterwards, later waiters may
   * be granted first.
   */
  readonly heard?: number;
  /** For an acquire: the length of the lock's own lease, in nanoseconds. */
  readonly lease?: number;
  /** For an acquire of several locks at once: an id that the lines of all these locks share. */
  readonly group?: string;
  /** For an acquire: whether the request may take the lock from its holder. */
  readonly steal?: boolean;
  /** For an acquire: nanoseconds after which the grant ends even if its holder is alive. */
  readonly maxHold?: number;
  /** For an acquire: nanoseconds after the grant in which nobody else gets the lock, even if it is released sooner. */
  readonly minHold?: number;
  /** For an acquire: nanoseconds in which nobody gets the lock if this grant ends without a release. */
  readonly lockDelay?: number;

  /** For a release that a steal caused: the id of the request that stole the lock. */
  readonly thief?: string;

  /** For an `expire` line: the last time at which `lock.held` was true. The clock is read before `held`. */
  readonly lastHeld?: number;
  /** For an `expire` line: when `lock.signal` aborted, which notifies the holder of the loss. */
  readonly told?: number;
  /** For an `expire` line: whether the holder listened to `lock.signal`. If so, no `told` means that it never aborted. */
  readonly listening?: boolean;
  /** For an `expire` line: until when the grant may last if a lease extension without a response took effect. */
  readonly latest?: number;
  /** For an `expire` line: whether the holder's process was frozen or blocked around the end of the grant. */
  readonly stalled?: boolean;
}

export type LockMode = 'exclusive' | 'shared' | 'permit';

export function modeOf(line: HistoryLine): LockMode {
  return line.mode ?? 'exclusive';
}
