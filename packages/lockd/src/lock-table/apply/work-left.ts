import { type LockRequest, partsOf } from '../state/lock-request.ts';
import type { TableState, WorkItem } from '../state/state.ts';
import { answerCompleted, costOfEnding, endHold, endWaiting, isDone, pump, settleDue } from './grants.ts';

const anyRequest = (): boolean => true;
const waits = (request: LockRequest): boolean => !request.isGranted;

/** Runs the work that earlier log entries deferred, in order, until this entry's work budget is used up. */
export function continueWork(state: TableState): void {
  for (;;) {
    const item = state.work.first;
    if (item === undefined || state.budget <= 0) return;
    if (!step(state, item)) return;
    state.work.shift();
    if (item.type === 'revisit') state.returning.delete(item.session);
    settleDue(state);
  }
}

/** Returns true when the item is finished, and false if the budget is used up. */
function step(state: TableState, item: WorkItem): boolean {
  switch (item.type) {
    case 'clear': {
      const { session } = item;
      for (const request of session.next(0, state.budget, anyRequest)) {
        if (state.budget <= 0) return false;
        // The request may have ended together with another one: a re-entry ends with its hold.
        if (session.requests.get(request.handle) !== request) continue;
        state.budget -= costOfEnding(request);
        if (request.isGranted) endHold(state, request.hold, 'session-ended', !item.isClean);
        else endWaiting(state, request, 'session-ended');
        settleDue(state);
      }
      if (session.requests.size > 0) return false;
      state.touchSession(session);
      state.deleteSession(session);
      return true;
    }
    case 'revisit': {
      const { session } = item;
      // If the session has ended meanwhile, a separate `clear` work item removes its requests.
      if (session.isDead) return true;
      const found = session.next(item.after, state.budget, waits);
      const visited = withinBudget(state, found);
      // Mark all of the session's waiters as grantable first. Granting one of them in the loop below can make a queue
      // advance to another before the loop has reached it.
      if (session.isEligible)
        for (const request of visited) for (const part of partsOf(request)) part.record.becameEligible(part);
      // If this batch has the reconnected session's last waiters, all its waiters are now marked as grantable. Queues
      // then no longer need to be searched from the front to find them.
      if (found.length < state.budget && visited.length === found.length) state.returning.delete(session);
      for (const request of visited) {
        if (state.budget <= 0) return false;
        if (request.handle > item.upTo) return true;
        item.after = request.handle;
        state.budget -= costOfVisiting(state, request);
        if (request.isGranted) continue;
        const isWaiting = session.requests.get(request.handle) === request;
        if (isWaiting && session.ending !== undefined) endWaiting(state, request, 'session-ended');
        else if (state.rules.completionAnswersWaiters && isWaiting && session.isEligible && isDone(state, request))
          endWaiting(state, request, 'done');
        for (const part of partsOf(request)) state.markDue(part.record);
        settleDue(state);
      }
      return state.budget > 0;
    }
    case 'answer': {
      const isFinished = answerCompleted(state, item.key);
      settleDue(state);
      return isFinished;
    }
    default:
      // If this lock has more waiters to grant than the budget allows, `pump` appends a new work item.
      item.record.isDue = false;
      pump(state, item.record);
      return true;
  }
}

/** Returns the work budget that visiting a request costs: one unit per name, or one in total below cluster level 3. */
function costOfVisiting(state: TableState, request: LockRequest): number {
  return state.rules.visitCostsPerName ? partsOf(request).length : 1;
}

/** Returns the leading requests that the log entry's remaining work budget covers. The last may exceed it. */
function withinBudget(state: TableState, requests: readonly LockRequest[]): readonly LockRequest[] {
  let count = 0;
  for (let left = state.budget; left > 0 && count < requests.length; count++)
    left -= costOfVisiting(state, requests[count] as LockRequest);
  return requests.slice(0, count);
}
