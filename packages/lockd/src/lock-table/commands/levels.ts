/**
 * The cluster level decides what the commands in the log mean. It is replicated itself. It rises only once every member understands the higher
 * level, and it never falls. Each level keeps the meaning of those below it, so old logs replay to the same bytes.
 *
 * | level | since | adds |
 * | --- | --- | --- |
 * | 1 | first release | |
 * | 2 | 0.2 | the level in snapshots and in the state's hash; `compareState`; reservations that keep their age |
 * | | | a grant leaves reservations only once its owner has confirmed it |
 * | 3 | 0.3 | the longest session TTL ever granted; exact deadlock checks; a shared request inside a shared hold bypasses the queue |
 * | | | every `steal` notice ends on time; a completion answers the waiters of its key; latch queues have names of their own |
 * | | | a reservation keeps metadata that has the key `by` |
 * | | | resets of completions and latches; revoked permits; `skipIfRunning` |
 * | | | the identity of a session or keyed lock, with its credential; ending a session |
 * | | | keyed locks, also those of the Redis adapter |
 *
 * The level is also the data format of the log (`ENTRY_KIND.format` in @lockd/raft). A directory is marked with it before the first byte is
 * written that lower levels cannot read.
 */
export const FIRST_LEVEL = 1;
export const LATEST_LEVEL = 3;

/** Thrown for data that only a later version of lockd can read. The data is fine, and this program must not touch it. */
export class LaterLevel extends Error {
  override readonly name = 'LaterLevel';

  /** `level` is 0 if the level that is needed is unknown. */
  constructor(level: number, what: string) {
    const needed = level === 0 ? 'a higher cluster level' : `cluster level ${level}`;
    super(`${what} needs ${needed}, and this version of lockd understands levels up to ${LATEST_LEVEL}`);
  }
}

/**
 * Lowest index at which the log of a new cluster begins: the time in microseconds, on 1 January 2026. The first release begins at 1, so a lower index shows
 * that it founded the cluster.
 */
export const FIRST_INDEX_MIN = 1_767_225_600_000_000;
