/** Compares what `lockd why` reports with the requests that the programs have made. */
import type { LockClient } from '@lockd/client';
import { chainFrom, explain } from 'lockd/service';
import { Violation } from '../../world/violation.ts';
import type { Observer } from './observer.ts';
import type { Wait } from './scope.ts';

/** Throws a `Violation` if the explanation of a contended lock follows an uncertain wait, or invents a deadlock. */
export async function checkWhy(auditor: LockClient, witness: Observer, nowMs: number): Promise<void> {
  if (witness.pendingSince(nowMs).length === 0) return;
  for (const { name, waiterCount } of await auditor.list()) {
    if (waiterCount === 0) continue;
    const { names, isDeadlock } = await chainFrom(name, auditor);
    const text = explain(names, 0, isDeadlock).join(' ');
    for (const [place, { name: next }] of names.slice(1).entries()) {
      const holders = names[place]?.holders ?? [];
      const isCertain = holders.some(({ waitsFor }) => waitsFor?.some((wait) => wait.name === next && wait.isCertain));
      if (holders.length > 0 && !isCertain) throw new Violation('why follows only certain waits', text);
    }
    if (!isDeadlock && !/deadlock/i.test(text)) continue;
    const shown = new Set(names.map((info) => info.name));
    // After a fault, also count lock requests that the clients have already given up, because the cluster may still
    // have them queued.
    const waits = witness.pendingSince(witness.isDisturbed ? 0 : nowMs);
    if (!hasCycle(waits.filter((wait) => wait.names.some((each) => shown.has(each)))))
      throw new Violation('why reports only real deadlocks', text);
  }
}

/**
 * Whether the waiting requests form a deadlock. Repeatedly removes those that no other one blocks; any that remain form
 * a cycle.
 */
function hasCycle(waits: readonly Wait[]): boolean {
  const blocked = waits.filter((wait) => waits.some((other) => blocks(other, wait)));
  return blocked.length === waits.length ? waits.length > 0 : hasCycle(blocked);
}

/**
 * Whether the lock request `wait` must wait for the first request. That is so if the first was made inside the callback
 * of a lock that `wait` needs, and the SDK can tell that this callback awaits it.
 */
function blocks({ options, enclosing }: Wait, wait: Wait): boolean {
  if (options.background === true && options.reentrant === undefined) return false;
  // The SDK does not know which code holds a lock from `acquire()`, unless that code re-enters the lock with
  // `withLock()`.
  const isReentered = enclosing.some(({ request }) => request.isTracked && request.options.reentrant !== undefined);
  return enclosing.some(({ request, mode, modeChanges }) => {
    const isShared = mode === 'shared' && modeChanges === 0 && request.options.reentrant === undefined;
    if (isShared && wait.limit === undefined && wait.options.mode === 'shared') return false;
    return (request.isTracked || isReentered) && request.names.some((name) => wait.names.includes(name));
  });
}
