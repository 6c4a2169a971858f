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
  /** Names the handle whose grant was asked for, released or ended. `null` for a read. */
  readonly owner: string | null;
  readonly token: number | null;
  /**
   * When it was asked for. Each grant has an `expire` line: from its `call` on, the service may end the grant by itself.
   */
  readonly call: number;
  /** When the answer came. `null` if `result` is `unknown`: the operation may take effect any time later, or never. */
  readonly return: number | null;
  readonly result: 'ok' | 'fail' | 'unknown';
  /** For a refusal: who held the lock. For a read: who holds it, `null` for nobody. */
  readonly holder: string | null;

  /** Why the lock was refused although nobody held it. */
  readonly because?: 'waiter' | 'delay' | 'break' | 'minHold';
  /** The kind of lock. Default: exclusive. */
  readonly mode?: 'exclusive' | 'shared' | 'permit';
  /** For a semaphore: how many permits may be held at once. */
  readonly limit?: number;
  /** For a read of a shared lock or a semaphore: everybody who holds it. */
  readonly holders?: readonly string[];

  /** Acquire: when the client was told that its request is queued. */
  readonly queued?: number;
  /**
   * Acquire: the earliest instant at which the request may have ended without a grant, by its time limit or by a
   * cancel.
   */
  readonly until?: number;
  /** Acquire: whether the client's connection was closed during the wait. Others may then have overtaken it. */
  readonly disconnected?: boolean;
  /**
   * Acquire without a response: the client was connected at least until this time. Afterwards, others may have
   * overtaken it.
   */
  readonly heard?: number;
  /** Acquire: the length of the grant's own lease, in nanoseconds. */
  readonly lease?: number;
  /** Acquire: a label that several names have in common if they were asked for in one step. */
  readonly group?: string;
  /** Acquire: whether the request may take the lock from its holder. */
  readonly steal?: boolean;
  /** Acquire: nanoseconds after which the grant ends even if its holder is alive. */
  readonly maxHold?: number;
  /** Acquire: nanoseconds after the grant for which the name stays reserved, even if it is released sooner. */
  readonly minHold?: number;
  /** Acquire: nanoseconds for which the name stays reserved if the grant ends without a release. */
  readonly lockDelay?: number;

  /** A release that a steal caused: the owner that stole the lock. */
  readonly thief?: string;

  /** Expire: the last time at which the handle's `held` was true. The time was taken before `held` was read. */
  readonly lastHeld?: number;
  /** Expire: when the handle's signal aborted. */
  readonly told?: number;
  /** Expire: the instant until which an extension without an answer may keep the grant. */
  readonly latest?: number;
  /** Expire: whether the holder's process was frozen or blocked around that time. */
  readonly stalled?: boolean;
}

export type LockMode = 'exclusive' | 'shared' | 'permit';

export function modeOf(line: HistoryLine): LockMode {
  return line.mode ?? 'exclusive';
}
