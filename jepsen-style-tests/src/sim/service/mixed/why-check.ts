/** Compares what `lockd why` reports with the requests that the programs have made. */
import type { LockClient } from '@lockd/client';
import { chainFrom, explain } from 'lockd/simulator';
import { Violation } from '../../world/violation.ts';
import type { Observer } from './observer.ts';
import type { Request } from './scope.ts';

/** Throws a `Violation` if the explanation of a contended lock mentions a deadlock, and the programs had none. */
export async function checkWhy(auditor: LockClient, witness: Observer, nowMs: number): Promise<void> {
  if (witness.pendingSince(nowMs).length === 0) return;
  for (const { name, waiterCount } of await auditor.list()) {
    if (waiterCount === 0) continue;
    const { names, isDeadlock } = await chainFrom(name, (next) => auditor.inspect(next));
    const text = explain(names, 0, isDeadlock).join(' ');
    if (!isDeadlock && !/deadlock/i.test(text)) continue;
    const shown = new Set(names.map((info) => info.name));
    // After a fault, consider all earlier requests, because the cluster may still queue one that its client has given
    // up.
    const waits = witness.pendingSince(witness.isDisturbed ? 0 : nowMs);
    if (!hasCycle(waits.filter((wait) => wait.names.some((each) => shown.has(each)))))
      throw new Violation('why reports only real deadlocks', text);
  }
}

/**
 * Whether the waiting requests form a deadlock. Repeatedly removes those that no other one blocks; any that remain form
 * a cycle.
 */
function hasCycle(waits: readonly Request[]): boolean {
  const blocked = waits.filter((wait) => waits.some((other) => blocks(other, wait)));
  return blocked.length === waits.length ? waits.length > 0 : hasCycle(blocked);
}

/**
 * Whether the first request blocks `wait`: it was made in the callback of a lock that conflicts with `wait`, and the
 * SDK can know that the callback awaits it.
 */
function blocks({ options, enclosing }: Request, wait: Request): boolean {
  if (options.background === true && options.reentrant === undefined) return false;
  // The SDK does not track a lock from `acquire()`, but learns that the caller holds it when `withLock()` re-enters it.
  const isReentered = enclosing.some(({ request }) => request.isTracked && request.options.reentrant !== undefined);
  return enclosing.some(({ request, mode, modeChanges }) => {
    const isShared = mode === 'shared' && modeChanges === 0 && request.options.reentrant === undefined;
    if (isShared && wait.limit === undefined && wait.options.mode === 'shared') return false;
    return (request.isTracked || isReentered) && request.names.some((name) => wait.names.includes(name));
  });
}
