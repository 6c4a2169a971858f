/**
 * The field `each` of an `exists` note: `STEP/STATE/DONE/FAILED/TOTAL/TICK/TOKEN`, followed by `/runNow` for a
 * `runNow()` that has not succeeded. Later releases may append parts.
 *
 * The counts share that note, because a new type of note would not work on nodes of the last release, which would spend
 * a tick's four reserved records on it. A write of counts retires the old note only after its own confirmation, so
 * after a crash, a refusal or `close()`, a second note can stay until the next write.
 */
import type { ScheduleBatch } from '../protocol/schedule-list.ts';

/** `step` is in the form of `canonicalName`. `token` is the fencing token of the run. */
export interface NotedBatch extends Omit<ScheduleBatch, 'isOfFailedRunNow'> {
  readonly token: number;
  /** Set for a `runNow()` until it has succeeded. */
  readonly isUnrecorded?: boolean;
}

const FIELD = /^([^/\p{Cs}]+)\/(running|ended|stopped)\/(\d+)\/(\d+)\/(\d*)\/(\d+)\/(\d+)(\/runNow)?/u;

export function batchField(batch: NotedBatch): string {
  const { step, state, done, failed, total, scheduledAt, token, isUnrecorded } = batch;
  // Letters stay as they are, because a name in a non-Latin script would otherwise fill the note.
  const encoded = step.replace(/\P{L}+/gu, encodeURIComponent);
  return [encoded, state, done, failed, total, scheduledAt, token, ...(isUnrecorded ? ['runNow'] : [])].join('/');
}

/** Returns undefined if the field is invalid. */
export function batchOfField(field: string): NotedBatch | undefined {
  const [, step, state, done, failed, total, scheduledAt, token, runNow] = FIELD.exec(field) ?? [];
  if (step === undefined) return undefined;
  try {
    return {
      step: decodeURIComponent(step),
      state: state as NotedBatch['state'],
      done: Number(done),
      failed: Number(failed),
      total: total === '' ? null : Number(total),
      scheduledAt: Number(scheduledAt),
      token: Number(token),
      isUnrecorded: runNow !== undefined,
    };
  } catch {
    return undefined;
  }
}
