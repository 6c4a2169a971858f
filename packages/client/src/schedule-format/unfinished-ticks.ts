/**
 * What a failed tick has left undone. It is in latches with names of their own, which need no lock, take no room among
 * the records from which a schedule decides, and can be read however old the tick is.
 *
 * The keys of `NAME/lockd:unfinished/TICK` are JSON arrays, to which later releases may append. No message is stored.
 *
 * - `["items", RUN, STEP, KEY_ID, isIncomplete, isPermanent, NAME, CODE, COUNT, [IDS]]`: a step's failures of one kind.
 * - `["run", RUN, NEXT, UNTIL, hasSteps, NAME, CODE, [STEP_IDS]]`: a run has failed. RUN is its fencing token. STEP_IDS
 *   identify the steps that the tick has reached up to its first failed one, with their keys, in order.
 * - `["replaced", KEY_ID]`: a later tick has run the step with the same `key`, and its list had the stored IDS.
 * - `["sealed", RUN]`: a later tick has found no success of this one. Without this key, the tick may have succeeded
 *   unnoticed, because some stored successes of `runNow()` have no latch `made-up`. Each failed rerun repeats the key, so
 *   that it stays among those that a read returns.
 *
 * `NAME/lockd:made-up/TICK` exists once the tick has succeeded after all. The key of `NAME/lockd:first-tick/KEY_ID` is the
 * first tick that has run a step with that `key`.
 */
// oxlint-disable no-restricted-globals -- `Date` only converts times here, and never reads the clock.
import { canonicalName, nameProblem } from '../protocol/names.ts';

/** More would not fit into a key. A part of the steps would make the others look new, so none is stored then. */
const MAX_STEP_IDS = 30;

export interface StoredError {
  readonly name: string | null;
  readonly code: string | null;
}

/** The items of one step that have failed with one kind of error. */
export interface FailedItems extends StoredError {
  readonly step: string;
  /** Identifies the step and its `key`. Null without that option. */
  readonly keyId: string | null;
  /** Whether the list was not read to its end. */
  readonly isIncomplete: boolean;
  /** Whether `shouldRetry` has ruled a retry out. */
  readonly isPermanent: boolean;
  readonly count: number;
  /** As many as fit. */
  readonly ids: readonly string[];
}

export interface FailedRun {
  /** The tick after this one, by the pattern of that time. */
  readonly next: number;
  /** When the records of its finished items begin to expire. */
  readonly until: number;
  readonly hasSteps: boolean;
  readonly error: StoredError;
}

/** The latest failed run of a tick. */
export interface UnfinishedTick extends FailedRun {
  /** From the latest run that has reached a step. */
  readonly items: readonly FailedItems[];
  /** Whether later ticks have taken all its failed steps over. */
  readonly isReplaced: boolean;
  /** The steps that the tick has reached, as `shortStepIdOf` returns them. */
  readonly stepIds: readonly string[];
  /** Equal to `until` if a run has stored a step. Otherwise, as after a crash, `until` is only an estimate. */
  readonly recordsEnd: number | undefined;
}

/** The KEY_ID of a step. `stepId` is the hash of its name and `key`. */
export function keyIdOf(stepId: string): string {
  return stepId.slice(-12);
}

/** The form of that hash in STEP_IDS. */
export function shortStepIdOf(stepId: string): string {
  return stepId.slice(-8);
}

export function firstTickKey(tick: number): string {
  return String(tick);
}

/** Returns the earliest tick in the keys of `NAME/lockd:first-tick/KEY_ID`. Infinite if they have none. */
export function firstTickIn(keys: readonly string[]): number {
  return Math.min(...keys.map(Number).filter(Number.isSafeInteger));
}

export const MADE_UP_KEY = 'succeeded';

export function sealedKey(run: number): string {
  return JSON.stringify(['sealed', run]);
}

export function isSealed(keys: readonly string[]): boolean {
  return keys.some((key) => fieldsOf(key)[0] === 'sealed');
}

export function itemsKey(run: number, items: FailedItems): string {
  const { step, keyId, isIncomplete, isPermanent, name, code, count } = items;
  const keyWith = (ids: readonly string[]): string =>
    JSON.stringify(['items', run, step, keyId, isIncomplete, isPermanent, name, code, count, ids]);
  const ids: string[] = [];
  for (const id of items.ids) {
    if (nameProblem(canonicalName(keyWith([...ids, id]))) !== undefined) break;
    ids.push(id);
  }
  return keyWith(ids);
}

export function runKey(run: number, { next, until, hasSteps, error }: FailedRun, stepIds: readonly string[]): string {
  const stored = stepIds.length > MAX_STEP_IDS ? [] : stepIds;
  return JSON.stringify(['run', run, next, until, hasSteps, error.name, error.code, stored]);
}

export function replacedKey(keyId: string): string {
  return JSON.stringify(['replaced', keyId]);
}

/** `keys` are those of the latch, newest first. */
export function unfinishedTickOf(keys: readonly string[]): UnfinishedTick | undefined {
  const rows = keys.map(fieldsOf);
  const runs = rows.filter(([type, , next, until]) => type === 'run' && isTime(next) && isTime(until));
  const [, , next, until, , name, code, storedIds] = runs[0] ?? [];
  if (!isTime(next) || !isTime(until)) return undefined;
  const withSteps = runs.find(([, , , , hasSteps]) => hasSteps === true)?.[1];
  const all = rows.flatMap(([type, run, ...fields]) => (type === 'items' && run === withSteps ? itemsOf(fields) : []));
  // A tick can take over only the failures that were stored before it ran.
  const laterKeys = keys.slice(
    0,
    rows.findIndex(([type, run]) => type === 'run' && run === withSteps),
  );
  const items = all.filter(({ keyId }) => keyId === null || !laterKeys.includes(replacedKey(keyId))).toReversed();
  const isReplaced = all.length > 0 && items.length === 0;
  const stepIds = Array.isArray(storedIds) ? textsOf(storedIds) : [];
  const recordsEnd = stepIds.length > 0 || rows.some(([type]) => type === 'items') ? until : undefined;
  const error = errorOf(name, code);
  return { next, until, hasSteps: withSteps !== undefined, error, items, isReplaced, stepIds, recordsEnd };
}

/** Whether operators should hear of the tick, unless it was made up. */
export function isOpen(tick: UnfinishedTick | undefined, nowMs: number): tick is UnfinishedTick {
  return tick !== undefined && !tick.isReplaced && nowMs < tick.until;
}

function itemsOf([step, keyId, isIncomplete, isPermanent, name, code, count, ids]: readonly unknown[]): FailedItems[] {
  if (typeof step !== 'string' || typeof count !== 'number' || !Array.isArray(ids)) return [];
  const flags = { isIncomplete: isIncomplete === true, isPermanent: isPermanent === true };
  return [{ step, keyId: textOf(keyId), ...flags, ...errorOf(name, code), count, ids: textsOf(ids) }];
}

/** Any client with the right to use a name can write to it, so a key may be anything. */
export function fieldsOf(key: string): readonly unknown[] {
  try {
    const fields: unknown = JSON.parse(key);
    return Array.isArray(fields) ? fields : [];
  } catch {
    return [];
  }
}

export function isTime(value: unknown): value is number {
  return typeof value === 'number' && !Number.isNaN(new Date(value).getTime());
}

export function errorOf(name: unknown, code: unknown): StoredError {
  return { name: textOf(name), code: textOf(code) };
}

function textsOf(values: readonly unknown[]): string[] {
  return values.filter((value) => typeof value === 'string');
}

function textOf(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}
