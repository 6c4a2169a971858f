import { MODE } from '../commands/definitions.ts';
import { FLAG, type LockRequest, partsOf } from '../state/lock-request.ts';
import type { TableState } from '../state/state.ts';

/**
 * Downgrades an exclusive lock to shared. It keeps its fencing token, which later shared holders get too. Shared
 * requests at the head of the queue can then be granted.
 */
export function makeShared(state: TableState, holder: LockRequest): void {
  state.sink.modeChanging?.(holder);
  state.touchRequest(holder);
  for (const part of partsOf(holder)) {
    const sharing = part.record.sharingOf(0);
    sharing.sharedCount = 1;
    sharing.phaseToken = part.token;
    setMode(state, part, MODE.shared);
    state.markDue(part.record);
  }
}

/** Sets the mode of a held lock and of all its re-entries. */
export function setMode(state: TableState, part: LockRequest, mode: number): void {
  part.flags = (part.flags & ~FLAG.mode) | mode;
  for (const child of part.extra?.children ?? []) {
    state.touchRequest(child);
    child.flags = (child.flags & ~FLAG.mode) | mode;
  }
}

/**
 * Downgrades an exclusive lock to shared once its outer acquire is released and all remaining re-entries are shared.
 * Applies from cluster level 2 on, where a re-entry keeps the mode that it requested.
 */
export function shareIfEnough(state: TableState, holder: LockRequest): void {
  const isReleased = (holder.flags & FLAG.orphan) !== 0;
  if (!state.rules.reentryKeepsMode || !isReleased || holder.mode !== MODE.exclusive) return;
  if (holder.extra?.children.every((child) => child.mode === MODE.shared) === true) makeShared(state, holder);
}
