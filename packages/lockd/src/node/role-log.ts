import type { RaftStatus } from '@lockd/raft';
import type { Logger } from '../support/log.ts';

type Office = Pick<RaftStatus, 'role' | 'term' | 'leader' | 'isReady' | 'transferringTo'>;

/** Logs this node's role and the leader, each change once, and why this node began or ceased to lead. */
export class RoleLog {
  readonly #log: Logger;
  readonly #isWriteOverdue: () => boolean;
  #last: Office | undefined;

  constructor(log: Logger, isWriteOverdue: () => boolean = () => false) {
    this.#log = log;
    this.#isWriteOverdue = isWriteOverdue;
  }

  say({ role, term, leader, isReady, transferringTo }: Office): void {
    const last = this.#last;
    this.#last = { role, term, leader, isReady, transferringTo };
    if (last?.role === role && last.term === term && last.leader === leader && last.isReady === isReady) return;
    this.#log.info(role === 'leader' ? (isReady ? 'leads and serves' : 'leads') : 'role', {
      role,
      term,
      leader,
      reason: last === undefined ? undefined : reasonOf(last, this.#last, this.#isWriteOverdue()),
    });
  }
}

function reasonOf(last: Office, now: Office, isWriteOverdue: boolean): string | undefined {
  if (last.role === 'leader' && now.role !== 'leader') {
    if (last.transferringTo !== undefined) return `this node hands over to ${last.transferringTo}`;
    if (now.term > last.term) return 'another node campaigns';
    return isWriteOverdue
      ? 'a write to the disk of this node is overdue'
      : 'no majority answers this node and stores its entries';
  }
  if (last.role !== 'follower' || last.leader === undefined) return undefined;
  if (now.role === 'pre-candidate') return `${last.leader} has not been heard in time`;
  // A follower skips the pre-vote only if the leader has asked it to take over.
  return now.role === 'candidate' ? `${last.leader} hands over` : undefined;
}
