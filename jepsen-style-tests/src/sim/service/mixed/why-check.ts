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
    // After a fault, the cluster may keep a request that its client has given up.
    const waits = witness.pendingSince(witness.isDisturbed ? 0 : nowMs);
    if (!hasCycle(waits.filter((wait) => wait.names.some((each) => shown.has(each)))))
      throw new Violation('why reports only real deadlocks', text);
  }
}

/** Removes the waits that no remaining wait blocks. Those that are left block each other. */
function hasCycle(waits: readonly Request[]): boolean {
  const blocked = waits.filter((wait) => waits.some((other) => blocks(other, wait)));
  return blocked.length === waits.length ? waits.length > 0 : hasCycle(blocked);
}

/** Whether `other` was made in the body of a lock that excludes `wait`, and the SDK can know that the body awaits it. */
function blocks({ options, enclosing }: Request, wait: Request): boolean {
  if (options.background === true && options.reentrant === undefined) return false;
  // A tracked re-entry declares the hold of an untracked lock.
  const isReentered = enclosing.some(({ request }) => request.isTracked && request.options.reentrant !== undefined);
  return enclosing.some(({ request, mode, modeChanges }) => {
    const isShared = mode === 'shared' && modeChanges === 0 && request.options.reentrant === undefined;
    if (isShared && wait.limit === undefined && wait.options.mode === 'shared') return false;
    return (request.isTracked || isReentered) && request.names.some((name) => wait.names.includes(name));
  });
}
