import type { BlockedBy } from '@lockd/client/protocol';
import type { LockRequest } from './state/lock-request.ts';

/** Most requests of a session that are looked at, and most waits that are shown. */
const LOOKS = 10_000;
const SHOWN = 10;

/**
 * What the session of a holder waits for. `isCertain` means that the waiting caller said it holds this lock. Otherwise the lock and the wait may belong to
 * different work of one program.
 */
export function waitsOf(holder: LockRequest): readonly BlockedBy[] {
  const { session } = holder;
  if (session.waitingCount === 0) return [];
  const handles = new Set([holder.handle, ...(holder.extra?.children ?? []).map((child) => child.handle)]);
  const waits: LockRequest[] = [];
  let looks = 0;
  for (const request of session.requests.values()) {
    if (++looks > LOOKS) break;
    if (!request.isGranted) waits.push(request);
  }
  const found: BlockedBy[] = [];
  for (const { name, extra } of waits.sort((a, b) => a.handle - b.handle)) {
    const holding = extra?.holding ?? [];
    const isCertain = holding.some((handle) => handles.has(handle));
    if (isCertain || holding.length === 0) found.push({ name, isCertain });
  }
  return found.sort((a, b) => Number(b.isCertain) - Number(a.isCertain)).slice(0, SHOWN);
}
