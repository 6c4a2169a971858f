import { Session as Inspector, type Runtime } from 'node:inspector';
import { inspect } from 'node:util';
import { MODE } from '../../src/lock-table/commands/definitions.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { AnswerWindow } from '../../src/lock-table/state/answers.ts';
import type { Footprint } from '../../src/lock-table/state/footprint.ts';
import { HandleTable } from '../../src/lock-table/state/handle-table.ts';
import { LockRequest } from '../../src/lock-table/state/lock-request.ts';
import { NameRecord, SharingState } from '../../src/lock-table/state/name-record.ts';
import { NOBODY, Session } from '../../src/lock-table/state/session.ts';
import { ShardedMap } from '../../src/lock-table/state/sharded-map.ts';
import { TableState } from '../../src/lock-table/state/state.ts';

/** The fields in which equal tables may differ. Every other field is compared. */
const LOCAL = new Set([
  // Statistics of one replica.
  ...['staleOperations', 'refusedEnds', 'unreadableCommands', '#workRounds'],
  // Valid only during one entry, or one snapshot.
  ...['budget', 'overtakingBudget', 'stamp', 'snapshotCount'],
  // Where a search starts.
  ...['candidate', 'searchedAt', 'returning', 'returnCount', 'blockedPart', '#firstFreeWord', '#oldest'],
  // They only make a leader propose to record the time.
  ...['#hasNewOperations', '#hasNewStarts', 'innerMinHoldEndStep'],
]);

/** The sets and maps whose order depends on a replica's history, and decides nothing. */
const UNORDERED = new Set(
  'contended orphans waits revoked onceWaiters latchWaiters usages #counts #words #revisits'.split(' '),
);

/**
 * Returns every field that is reachable from the table as sorted lines, also the private fields and those outside the
 * state hash. Empty and absent values are equal, because many are allocated on first use. A session's `noticeIndex`
 * counts as at least `noticeFloor`.
 */
export function everyField(table: LockTable, noticeFloor = 0): string[] {
  const records = new Set<object>([table]);
  const text = (value: unknown, isUnordered = false): string => {
    if (value === undefined || value === null) return '';
    if (typeof value !== 'object') return inspect(value);
    if (value === NOBODY) return 'nobody';
    if (value instanceof ShardedMap) return text(new Map(value.maps().flatMap((map) => [...map])), true);
    if (value instanceof HandleTable) return text(value.values(), true);
    if (Symbol.iterator in value) {
      const items =
        value instanceof Map ? entries([...value]) : [...(value as Iterable<unknown>)].map((item) => text(item));
      return enclosed(isUnordered ? items.sort() : items);
    }
    const label = labelOf(value);
    if (label !== undefined) records.add(value);
    return label ?? enclosed(entries(comparedFields(value, noticeFloor)));
  };
  const entries = (pairs: [unknown, unknown][]): string[] =>
    pairs.flatMap(([key, value]) => {
      const shown = value === 0 ? '' : text(value, UNORDERED.has(key as string));
      return shown === '' ? [] : [`${text(key)}: ${shown}`];
    });
  const lines: string[] = [];
  for (const record of records)
    for (const line of entries(comparedFields(record, noticeFloor))) lines.push(`${labelOf(record)}.${line}`);
  return lines.sort();
}

function enclosed(items: readonly string[]): string {
  return items.every((item) => item === '') ? '' : `[${items.join(', ')}]`;
}

function comparedFields(object: object, noticeFloor: number): [string, unknown][] {
  // A lock gets its record when it is first needed.
  if (object instanceof TableState) for (const { name } of object.names.values()) object.recordOf(name);
  const fields = new Map(fieldsOf(object).filter(([name]) => !LOCAL.has(name)));
  if (object instanceof Session) fields.set('noticeIndex', Math.max(object.noticeIndex, noticeFloor));
  // The ring of responses never shrinks, so its size and layout depend on the history.
  if (object instanceof AnswerWindow) {
    const answers = new Map<number, unknown>();
    object.forEach((seq, answer) => answers.set(seq, answer));
    fields.set('#slots', answers);
  }
  if (fields.has('answerBytes')) {
    const { bytes, answerBytes } = object as Footprint;
    fields.set('bytes', bytes - answerBytes).delete('answerBytes');
  }
  // These outlast the shared grants that need them.
  if (object instanceof SharingState && !isShared(object.tail)) fields.delete('phaseToken');
  if (object instanceof NameRecord && object.limit === 0 && object.holder?.mode === MODE.exclusive)
    fields.delete('sharing');
  return [...fields];
}

/** Whether a live session has a shared grant, among `last` and the holders before it. */
function isShared(last: LockRequest | undefined): boolean {
  if (last?.mode !== MODE.shared) return false;
  return (!last.isReservation && !last.session.isDead) || isShared(last.prev);
}

/** Names the objects that refer to each other. Each gets its own lines. */
function labelOf(object: object): string | undefined {
  if (object instanceof Session) return `session(${object.id})`;
  if (object instanceof NameRecord) return `name(${object.name})`;
  if (object instanceof LockRequest) return `request(${object.name} ${object.order})`;
  if ('keepMs' in object && 'key' in object) return `completion(${String(object.key)})`;
  return object instanceof LockTable || object instanceof TableState ? object.constructor.name : undefined;
}

const inspector = new Inspector();
inspector.connect();
/** The inspector can reach an object only through a global. */
const slot: { object?: object; values?: unknown[] } = {};
const SLOT = "globalThis[Symbol.for('lockd.test.slot')]";
Object.assign(globalThis, { [Symbol.for('lockd.test.slot')]: slot });
const withoutPrivateFields = new Set<unknown>();

/** Returns the own fields of an object. Only a debugger can read the private ones. */
function fieldsOf(object: object): [string, unknown][] {
  const fields: [string, unknown][] = Object.entries(object);
  if (withoutPrivateFields.has(object.constructor)) return fields;
  slot.object = object;
  const objectGroup = 'fields';
  const { objectId } = post<Runtime.EvaluateReturnType>('evaluate', {
    expression: `${SLOT}.object`,
    objectGroup,
  }).result;
  const { privateProperties = [] } = post<{ privateProperties?: Runtime.PropertyDescriptor[] }>('getProperties', {
    objectId,
    ownProperties: true,
  });
  const found = privateProperties.filter(({ value }) => value !== undefined);
  if (found.length === 0) withoutPrivateFields.add(object.constructor);
  const functionDeclaration = `(...values) => { ${SLOT}.values = values }`;
  post('callFunctionOn', { objectId, functionDeclaration, arguments: found.map(({ value }) => value) });
  post('releaseObjectGroup', { objectGroup });
  return [...fields, ...found.map(({ name }, place): [string, unknown] => [name, slot.values?.[place]])];
}

/** An inspector in the same thread responds synchronously. */
function post<Result>(method: string, params: object): Result {
  let response: [Error | null, object | undefined] = [new Error('the inspector did not respond'), undefined];
  inspector.post(`Runtime.${method}`, params, (error, result) => {
    response = [error, result];
  });
  if (response[0] !== null) throw response[0];
  return response[1] as Result;
}
