import type { EndReason, ErrorCode, ErrorDetail } from '@lockd/client/protocol';
import { beginsWithShape } from '../commands/shape.ts';
import { type Answer, DONE, endedAnswer, LIVE } from './answers.ts';
import { type LockRequest, partsOf } from './lock-request.ts';
import type { Crowd } from './name-record.ts';
import type { Session } from './session.ts';
import type { Completion, TableState, WorkItem } from './state.ts';

/**
 * Kinds of records, the first element of each. A snapshot consists of records, and replicas compare them. They contain all of the replicated state. Everything
 * else in a table is derived from them.
 */
export const RECORD = {
  session: 1,
  answer: 2,
  request: 3,
  limit: 4,
  completion: 5,
  nonce: 6,
  work: 7,
  globals: 8,
  /** From cluster level 2 on. */
  level: 9,
  times: 10,
} as const;

export type StateRecord = readonly unknown[];

/** How each record of a request begins. */
export type RequestRecord = readonly [
  kind: number,
  session: number,
  handle: number,
  name: string,
  flags: number,
  token: number,
  order: number,
  waitMs: number,
];

/** Thrown if a snapshot has correct checksums, but a record that fits no state. */
export class UnfitRecord extends Error {
  override readonly name = 'UnfitRecord';

  constructor(record: StateRecord, why: string) {
    super(`the snapshot has a record of kind ${String(record[0])} that fits no state: ${why}`);
  }
}

/** Shape of each record after its kind: see shape.ts. A later version may add fields at the end. */
const RECORD_SHAPES: readonly (string | undefined)[] = [
  undefined,
  'isiiSiiiiii',
  'iis',
  'iisiini?iiiiiiisSIi',
  'si?i',
  'sii?i?S',
  'si',
  'is',
  'iiii?i?i?i',
  'i',
  '',
];

/** Throws UnfitRecord if the record has an unknown kind or a field of the wrong type. */
export function checkRecord(record: StateRecord): void {
  const kind = record[0];
  const shape = typeof kind === 'number' ? RECORD_SHAPES[kind] : undefined;
  if (shape === undefined) throw new UnfitRecord(record, 'this kind is not known');
  if (!beginsWithShape(record, 1, shape)) throw new UnfitRecord(record, 'its fields are of another form');
}

export function sessionRecords(session: Session): StateRecord[] {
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
    ],
  ];
  session.answers.forEach((seq, answer) => records.push([RECORD.answer, session.id, seq, ...answerFields(answer)]));
  return records;
}

// Values and details are stored as JSON: clients choose the keys of metadata, and MessagePack libraries rename `__proto__`.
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

/** Returns the answer in a record. Call `checkRecord` on the record first. */
export function answerFrom(record: StateRecord): Answer {
  const [type, first, second, third] = record.slice(3) as string[];
  if (!record.slice(4).every((field) => typeof field === 'string')) throw new UnfitRecord(record, 'no such answer');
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
      throw new UnfitRecord(record, 'no such answer');
  }
}

function parsed(record: StateRecord, json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    throw new UnfitRecord(record, 'no JSON');
  }
}

/** Record of a whole request, of an orphaned hold, or of a ghost (what remains of a released grant). For an acquire-all, pass the main part. */
export function requestRecord(request: LockRequest): StateRecord {
  const extra = request.extra;
  const head = [RECORD.request, request.session.id, request.handle, request.name, request.flags];
  if (extra === undefined) return [...head, request.token, request.order, request.waitMs];
  // A ghost has a record of its own, even if it remains of one name of an acquire-all.
  const parts = request.isGhost ? [request] : partsOf(request);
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
  // From cluster level 2 on.
  const later = [
    extra.grantedStep,
    extra.countedStep,
    extra.innerMinHoldMs,
    extra.innerStep,
    extra.believer,
    extra.limit,
    extra.askedAt,
    extra.grantedAt,
    extra.stealAfterMs,
    extra.takesUpTo,
    ...(extra.count > 1 ? [extra.count, ...extra.moreSlots] : []),
  ];
  const hasLater = later.some((field) => field > 0);
  if (parts.length > 1) record.push(parts.map((part) => [part.name, part.order, part.flags]));
  else if (hasLater) record.push([]);
  if (hasLater) record.push(...later);
  return record;
}

export function limitRecord(name: string, { limit, limitSetAt }: Crowd): StateRecord {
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

/** `place` is the position of the item in the queue of work. */
export function workRecord(place: number, item: WorkItem): StateRecord {
  switch (item.type) {
    case 'clear':
      return [RECORD.work, place, item.type, item.session.id, item.isClean ? 1 : 0];
    case 'revisit':
      return [RECORD.work, place, item.type, item.session.id, item.after, item.upTo];
    case 'answer':
      return [RECORD.work, place, item.type, item.key];
    default:
      return [RECORD.work, place, item.type, item.record.name];
  }
}

/** The counters with which a restored table continues. */
export function globalsRecord(state: TableState): StateRecord {
  const counters = [state.index, state.term, state.grantCount, state.endedNonces.watermark];
  if (state.longestTtlMs > 0) return [RECORD.globals, ...counters, state.minutes, state.steps, state.longestTtlMs];
  if (state.steps > 0) return [RECORD.globals, ...counters, state.minutes, state.steps];
  return withMinutes([RECORD.globals, ...counters], state.minutes);
}

export function levelRecord(level: number): StateRecord {
  return [RECORD.level, level];
}

/** A count of 0 is left out, so that logs without counted minutes still give the same records. */
function withMinutes(record: StateRecord, minutes: number): StateRecord {
  return minutes === 0 ? record : [...record, minutes];
}
