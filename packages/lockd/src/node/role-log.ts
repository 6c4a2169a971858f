import type { RaftStatus } from '@lockd/raft';
import type { Logger } from '../support/log.ts';

type Leadership = Pick<RaftStatus, 'role' | 'term' | 'leader' | 'isReady' | 'transferringTo'>;

const WRITE_OVERDUE = 'a disk write on this node is overdue';

/** Logs each change of role or leader once, with the reason why this node gained or lost leadership. */
export class RoleLog {
  readonly #logger: Logger;
  readonly #isWriteOverdue: () => boolean;
  #last: Leadership | undefined;

  constructor(log: Logger, isWriteOverdue: () => boolean = () => false) {
    this.#logger = log;
    this.#isWriteOverdue = isWriteOverdue;
  }

  log({ role, term, leader, isReady, transferringTo }: Leadership): void {
    const last = this.#last;
    this.#last = { role, term, leader, isReady, transferringTo };
    if (last?.role === role && last.term === term && last.leader === leader && last.isReady === isReady) return;
    this.#logger.info(
      role === 'leader' ? (isReady ? 'serving as leader' : 'elected leader') : 'role or leader changed',
      {
        role,
        term,
        leader,
        reason: last === undefined ? undefined : reasonOf(last, this.#last, this.#isWriteOverdue()),
      },
    );
  }
}

function reasonOf(last: Leadership, now: Leadership, isWriteOverdue: boolean): string | undefined {
  if (last.role === 'leader' && now.role !== 'leader') {
    if (last.transferringTo !== undefined)
      return `this node is transferring leadership to ${last.transferringTo}${isWriteOverdue ? `, while ${WRITE_OVERDUE}` : ''}`;
    if (now.role === 'learner') return 'this node is no longer a voter';
    if (now.term > last.term) return 'another node started an election';
    return isWriteOverdue
      ? `no other voter takes over, and ${WRITE_OVERDUE}`
      : 'no quorum acknowledges the entries of this node';
  }
  if (last.role !== 'follower' || last.leader === undefined) return undefined;
  if (now.role === 'pre-candidate') return `no heartbeat from ${last.leader} within the election timeout`;
  // A follower skips the pre-vote only if the leader has asked it to take over.
  return now.role === 'candidate' ? `${last.leader} is transferring leadership` : undefined;
}
