/**
 * The codec of snapshot records. Records contain all replicated state: snapshots consist of them, and replicas compare
 * them. Everything else in a table is derived from them.
 *
 * Released snapshots contain these forms. A new field goes at the end of its record and is omitted while it has its
 * default, so that older logs still replay to the same bytes.
 */
import { type EndReason, type ErrorCode, type ErrorDetail, type Positions, positionsOf } from '@lockd/client/protocol';
import { type Field, shapeOf, type Values } from '../commands/definitions.ts';
import { beginsWithShape, hasShape } from '../commands/shape.ts';
import { type Answer, DONE, endedAnswer, LIVE } from './answers.ts';
import { type EndedKey, KeyedLock } from './keyed-lock.ts';
import { type LockRequest, partsOf, RequestExtra } from './lock-request.ts';
import type { SharingState } from './name-record.ts';
import type { Session } from './session.ts';
import type { Completion, TableState, WorkItem } from './state.ts';
import { TimeNotes } from './time-notes.ts';

/**
 * Every record, declared once. Its tuple type, its shape check and the positions of its fields derive from this
 * declaration.
 * - `kind` is the first element of the tuple.
 * - Each group of `optional` fields is present or absent as a whole, and needs the groups before it.
 * - `checkRecord` does not check the `tail`. Only this file reads it.
 */
const DEFINITIONS = {
  session: {
    kind: 1,
    fields: [
      'id: count',
      'nonce: string',
      'ttlMs: count',
      'flags: count',
      'metadata: strings',
      'epoch: count',
      'attachment: count',
      'isDetached: count',
      'isDead: count',
      'acked: count',
      'highestSeq: count',
    ],
    optional: [['identity: strings'], ['ending: strings']],
  },
  answer: { kind: 2, fields: ['session: count', 'seq: count', 'type: string'], tail: ['details'] },
  request: {
    kind: 3,
    fields: [
      'session: count',
      'handle: count',
      'name: string',
      'flags: count',
      'token: count',
      'order: integer',
      'waitMs: count',
    ],
    optional: [
      [
        'leaseMs: count',
        'generation: count',
        'after: count',
        'maxHoldMs: count',
        'minHoldMs: count',
        'lockDelayMs: count',
        'slot: count',
        'onceKey: string',
        'metadata: strings',
        'holding: counts',
        'root: count',
      ],
    ],
    // Trailing fields of a request's snapshot record. `count` is present only if the request is for several permits,
    // and all elements after it are then `moreSlots`.
    tail: [
      'parts',
      'grantedStep',
      'countedStep',
      'innerMinHoldMs',
      'innerStep',
      'revokedFrom',
      'limit',
      'askedAt',
      'grantedAt',
      'stealAfterMs',
      'takesUpTo',
      'count',
      'moreSlots',
    ],
  },
  limit: { kind: 4, fields: ['name: string', 'limit: count'], optional: [['setAt: count']] },
  completion: {
    kind: 5,
    fields: ['key: string', 'keepMs: count', 'generation: count'],
    optional: [['minute: count'], ['keys: strings']],
  },
  nonce: { kind: 6, fields: ['nonce: string', 'endedAt: count'] },
  work: { kind: 7, fields: ['position: count', 'type: string'], tail: ['details'] },
  globals: {
    kind: 8,
    fields: ['index: count', 'term: count', 'grantCount: count', 'watermark: count'],
    optional: [['minutes: count'], ['steps: count'], ['longestTtlMs: count'], ['longestKeyedLeaseMs: count']],
  },
  // From cluster level 2 on.
  level: { kind: 9, fields: ['level: count'] },
  times: { kind: 10, fields: [], tail: ['notes'] },
  // From cluster level 3 on. The request of a keyed lock has a `request` record, with the lock's id as its session.
  keyed: {
    kind: 20,
    fields: ['id: count', 'key: string', 'value: string', 'metadata: strings', 'attempt: count', 'isDetached: count'],
    optional: [['identity: strings']],
  },
  endedKey: { kind: 21, fields: ['key: string', 'number: count'] },
} as const;

interface Definition {
  readonly kind: number;
  readonly fields: readonly Field[];
  readonly optional?: readonly (readonly Field[])[];
  readonly tail?: readonly string[];
}

type Definitions = typeof DEFINITIONS;
type RecordName = keyof Definitions;
type Flat<Groups> = Groups extends readonly [infer First extends readonly Field[], ...infer Rest]
  ? [...First, ...Flat<Rest>]
  : [];
type OptionalFields<Name extends RecordName> = Definitions[Name] extends { readonly optional: infer Groups }
  ? Flat<Groups>
  : [];
type Tail<Name extends RecordName> = Definitions[Name] extends { readonly tail: infer Names extends readonly string[] }
  ? Names
  : [];

/** Any record, not yet checked. */
export type StateRecord = readonly unknown[];

/** The tuple types of the validated snapshot records with these names. */
export type RecordOf<Name extends RecordName> = {
  [Each in Name]: readonly [
    Definitions[Each]['kind'],
    ...Values<Definitions[Each]['fields']>,
    ...Partial<Values<OptionalFields<Each>>>,
    ...unknown[],
  ];
}[Name];

function mapDefinitions<Result>(map: (definition: Definition) => unknown): Result {
  const entries = Object.entries<Definition>(DEFINITIONS).map(([name, definition]) => [name, map(definition)]);
  return Object.fromEntries(entries) as Result;
}

/** The kind of each record. */
export const RECORD: { readonly [Name in RecordName]: Definitions[Name]['kind'] } = mapDefinitions(({ kind }) => kind);

/** Position of the kind in a record. */
export const KIND = 0;

/** Positions of each record's fields: `record[FIELD.session.nonce]`. */
export const FIELD: {
  readonly [Name in RecordName]: Positions<
    ['kind', ...Definitions[Name]['fields'], ...OptionalFields<Name>, ...Tail<Name>]
  >;
} = mapDefinitions(({ fields, optional = [], tail = [] }) =>
  positionsOf(['kind', ...fields, ...optional.flat(), ...tail]),
);

/**
 * The numeric fields of `RequestExtra` that a request's snapshot record has from cluster level 2 on. They are omitted
 * if all are 0.
 */
const LEVEL_2_REQUEST_FIELDS = DEFINITIONS.request.tail.filter(
  (name) => name !== 'parts' && name !== 'count' && name !== 'moreSlots',
);

/** Maps each kind of snapshot record to the type signature of its fields (see shape.ts). */
const SHAPES: ReadonlyMap<unknown, string> = new Map(
  Object.values<Definition>(DEFINITIONS).map(({ kind, fields, optional = [] }) => [kind, shapeOf(fields, ...optional)]),
);

/** Thrown if a snapshot has correct checksums, but contains a record that no valid state can produce. */
export class InvalidRecord extends Error {
  override readonly name = 'InvalidRecord';

  constructor(record: StateRecord, why: string) {
    super(`the snapshot has an invalid record of kind ${String(record[KIND])}: ${why}`);
  }
}

/**
 * Throws InvalidRecord if the record has an unknown kind or a field of the wrong type. Allows further fields, which a
 * later version may add.
 */
export function checkRecord(record: StateRecord): asserts record is RecordOf<RecordName> {
  const shape = SHAPES.get(record[KIND]);
  if (shape === undefined) throw new InvalidRecord(record, 'unknown kind');
  if (!beginsWithShape(record, KIND + 1, shape))
    throw new InvalidRecord(record, 'a field is missing or has the wrong type');
}

export function sessionRecords(session: Session): StateRecord[] {
  const { identity, ending } = session;
  const optional = ending !== undefined ? [identity, ending] : identity.length > 0 ? [identity] : [];
  if (session instanceof KeyedLock) {
    const { id, key, value, metadata, attempt, isDetached } = session;
    return [[RECORD.keyed, id, key, value, metadata, attempt, isDetached ? 1 : 0, ...optional]];
  }
  const records: StateRecord[] = [
    [
      RECORD.session,
      session.id,
      session.nonce,
      session.ttlMs,
      session.flags,
      session.metadata,
      session.epoch,
      session.attachment,
      session.isDetached ? 1 : 0,
      session.isDead ? 1 : 0,
      session.answers.acked,
      session.highestSeq,
      ...optional,
    ],
  ];
  session.answers.forEach((seq, answer) => records.push([RECORD.answer, session.id, seq, ...answerFields(answer)]));
  return records;
}

// Values and details are stored as JSON: clients choose the keys of metadata, and MessagePack libraries rename
// `__proto__`.
function answerFields(answer: Answer): readonly unknown[] {
  switch (answer.type) {
    case 'live':
      return ['live'];
    case 'done':
      return answer.value === null ? ['done'] : ['done', JSON.stringify(answer.value)];
    case 'refused':
      return ['refused', answer.code, answer.message, JSON.stringify(answer.detail)];
    default:
      return ['ended', answer.reason];
  }
}

export function answerFrom(record: RecordOf<'answer'>): Answer {
  const type = record[FIELD.answer.type];
  const details = record.slice(FIELD.answer.details);
  if (!details.every((field) => typeof field === 'string')) throw new InvalidRecord(record, 'malformed answer');
  const [first, second, third] = details;
  switch (type) {
    case 'live':
      return LIVE;
    case 'done':
      return first === undefined ? DONE : { type, value: parsed(record, first) };
    case 'refused':
      return {
        type,
        code: first as ErrorCode,
        message: second ?? '',
        detail: parsed(record, third ?? 'null') as ErrorDetail | null,
      };
    case 'ended':
      return endedAnswer(first as EndReason);
    default:
      throw new InvalidRecord(record, 'unknown type of answer');
  }
}

function parsed(record: StateRecord, json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    throw new InvalidRecord(record, 'invalid JSON');
  }
}

/** Returns the snapshot record of a request or a reservation. For an acquire-all, pass `request.main`. */
export function requestRecord(request: LockRequest): StateRecord {
  const extra = request.extra;
  const head = [RECORD.request, request.session.id, request.handle, request.name, request.flags];
  if (extra === undefined) return [...head, request.token, request.order, request.waitMs];
  // A reservation has its own record, even if it is for one name of an acquire-all.
  const parts = request.isReservation ? [request] : partsOf(request);
  const fields: readonly unknown[] = [
    extra.leaseMs,
    extra.generation,
    extra.after,
    extra.maxHoldMs,
    extra.minHoldMs,
    extra.lockDelayMs,
    extra.slot,
    extra.onceKey,
    extra.metadata,
    extra.holding,
    extra.root === undefined ? 0 : extra.root.order,
  ];
  const record: unknown[] = [...head, request.token, request.order, request.waitMs, ...fields];
  const later = LEVEL_2_REQUEST_FIELDS.map((name) => extra[name]);
  if (extra.count > 1) later.push(extra.count, ...extra.moreSlots);
  const hasLater = later.some((field) => field > 0);
  if (parts.length > 1) record.push(parts.map((part) => [part.name, part.order, part.flags]));
  else if (hasLater) record.push([]);
  if (hasLater) record.push(...later);
  return record;
}

/** Returns the optional fields of a request, or undefined if its record has none. */
export function extraFrom(record: RecordOf<'request'>): RequestExtra | undefined {
  const { request } = FIELD;
  if (record.length <= request.leaseMs) return undefined;
  const extra = new RequestExtra();
  extra.leaseMs = record[request.leaseMs] ?? 0;
  extra.generation = record[request.generation] ?? 0;
  extra.after = record[request.after] ?? 0;
  extra.maxHoldMs = record[request.maxHoldMs] ?? 0;
  extra.minHoldMs = record[request.minHoldMs] ?? 0;
  extra.lockDelayMs = record[request.lockDelayMs] ?? 0;
  extra.slot = record[request.slot] ?? 0;
  extra.onceKey = record[request.onceKey] ?? '';
  extra.metadata = record[request.metadata] ?? [];
  extra.holding = record[request.holding] ?? [];
  for (const name of LEVEL_2_REQUEST_FIELDS) extra[name] = (record[request[name]] as number | undefined) ?? 0;
  extra.count = (record[request.count] as number | undefined) ?? 1;
  extra.moreSlots = record.slice(request.moreSlots) as number[];
  return extra;
}

type StoredPart = readonly [name: string, order: number, flags: number];

/** Returns the per-name data in the snapshot record of an acquire-all, or undefined if the request is for one name. */
export function partsFrom(record: RecordOf<'request'>): readonly StoredPart[] | undefined {
  const parts = record[FIELD.request.parts];
  if (parts === undefined || (Array.isArray(parts) && parts.length === 0)) return undefined;
  const isValid =
    Array.isArray(parts) && parts.length > 1 && parts.every((part) => Array.isArray(part) && hasShape(part, 0, 'sni'));
  if (!isValid) throw new InvalidRecord(record, 'malformed names of an acquire-all');
  return parts as StoredPart[];
}

export function limitRecord(name: string, { limit, limitSetAt }: SharingState): StateRecord {
  return limitSetAt === 0 ? [RECORD.limit, name, limit] : [RECORD.limit, name, limit, limitSetAt];
}

export function completionRecord(completion: Completion): StateRecord {
  const { key, keepMs, generation, minute, keys } = completion;
  const record = [RECORD.completion, key, keepMs, generation];
  return keys === undefined ? withMinutes(record, minute) : [...record, minute, [...keys]];
}

export function nonceRecord(nonce: string, endedAt: number): StateRecord {
  return [RECORD.nonce, nonce, endedAt];
}

export function endedKeyRecord({ key, number }: EndedKey): StateRecord {
  return [RECORD.endedKey, key, number];
}

/** Returns the snapshot record of a deferred work item. `position` is its position in the work queue. */
export function workRecord(position: number, item: WorkItem): StateRecord {
  switch (item.type) {
    case 'clear':
      return [RECORD.work, position, item.type, item.session.id, item.isClean ? 1 : 0];
    case 'revisit':
      return [RECORD.work, position, item.type, item.session.id, item.after, item.upTo];
    case 'answer':
      return [RECORD.work, position, item.type, item.key];
    default:
      return [RECORD.work, position, item.type, item.record.name];
  }
}

/** A work item with ids and names in place of references. */
type StoredWork =
  | { readonly type: 'answer' | 'pump'; readonly key: string }
  | { readonly type: 'clear'; readonly session: number; readonly isClean: boolean }
  | { readonly type: 'revisit'; readonly session: number; readonly after: number; readonly upTo: number };

export function workFrom(record: RecordOf<'work'>): StoredWork {
  const type = record[FIELD.work.type];
  const details = record.slice(FIELD.work.details);
  if ((type === 'answer' || type === 'pump') && beginsWithShape(details, 0, 's')) {
    const [key] = details as [string];
    return { type, key };
  }
  if (type === 'clear' && beginsWithShape(details, 0, 'ii')) {
    const [session, isClean] = details as [number, number];
    return { type, session, isClean: isClean === 1 };
  }
  if (type === 'revisit' && beginsWithShape(details, 0, 'iii')) {
    const [session, after, upTo] = details as [number, number, number];
    return { type, session, after, upTo };
  }
  throw new InvalidRecord(record, 'malformed work item');
}

/** Returns the snapshot record with the table's global counters. Recovery from a backup passes its own `start`. */
export function globalsRecord(
  state: TableState,
  start?: { readonly index: number; readonly term: number; readonly watermark: number },
): StateRecord {
  const { index, term } = start ?? state;
  const record = [RECORD.globals, index, term, state.grantCount, (start ?? state.endedNonces).watermark];
  if (state.longestKeyedLeaseMs > 0)
    return [...record, state.minutes, state.steps, state.longestTtlMs, state.longestKeyedLeaseMs];
  if (state.longestTtlMs > 0) return [...record, state.minutes, state.steps, state.longestTtlMs];
  if (state.steps > 0) return [...record, state.minutes, state.steps];
  return withMinutes(record, state.minutes);
}

export function timesRecord(times: TimeNotes): StateRecord {
  return [RECORD.times, ...times.toFlat()];
}

export function timesFrom(record: RecordOf<'times'>): TimeNotes {
  return new TimeNotes(record.slice(FIELD.times.notes) as number[]);
}

export function levelRecord(level: number): StateRecord {
  return [RECORD.level, level];
}

/** Appends `minutes` to a record unless it is 0, so that older logs still produce the same snapshot bytes. */
function withMinutes(record: StateRecord, minutes: number): StateRecord {
  return minutes === 0 ? record : [...record, minutes];
}
