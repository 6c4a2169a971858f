/**
 * Validators for single message fields. Each throws a ProtocolError that names the field, and allocates nothing if the
 * field is valid.
 */
import { LIMITS } from './limits.ts';
import { ProtocolError } from './protocol-error.ts';

export type Fields = Readonly<Record<string, unknown>>;

function wrong(what: string, wanted: string): never {
  throw new ProtocolError(`${what} is not ${wanted}`);
}

/** Returns `value` if it is an unsigned integer below 2^53. Otherwise throws ProtocolError. */
export function uint(value: unknown, what: string): number {
  if (typeof value === 'number' && value >= 0 && Number.isSafeInteger(value)) return value;
  return wrong(what, 'an unsigned integer below 2^53');
}

/**
 * Validates an unsigned integer of at most `LIMITS.maxCounter`, which leaves room to increment it without losing
 * precision.
 */
export function counter(value: unknown, what: string): number {
  if (uint(value, what) <= LIMITS.maxCounter) return value as number;
  return wrong(what, `at most ${LIMITS.maxCounter}`);
}

/** Validates a string of at most `maxLength` UTF-16 code units. */
export function text(value: unknown, what: string, maxLength: number): string {
  if (typeof value !== 'string') return wrong(what, 'a string');
  if (value.length > maxLength) throw new ProtocolError(`${what} is longer than ${maxLength}`);
  return value;
}

export function bool(value: unknown, what: string): boolean {
  return typeof value === 'boolean' ? value : wrong(what, 'true or false');
}

export function list(value: unknown, what: string, maxLength: number): readonly unknown[] {
  if (!Array.isArray(value)) return wrong(what, 'a list');
  if (value.length > maxLength) throw new ProtocolError(`${what} has more than ${maxLength} elements`);
  return value as readonly unknown[];
}

/** Validates a map: an object that is not an array. */
export function fields(value: unknown, what: string): Fields {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return wrong(what, 'a map');
  return value as Fields;
}

/** Validates that `value` is one of the strings in `choices`. */
export function choice<Choice extends string>(value: unknown, what: string, choices: readonly Choice[]): Choice {
  for (const candidate of choices) if (value === candidate) return candidate;
  return wrong(what, `one of ${choices.join(', ')}`);
}

/** Validates an array of at most `maxLength` unsigned integers. */
export function uints(value: unknown, what: string, maxLength: number): readonly number[] {
  const items = list(value, what, maxLength);
  for (const item of items) uint(item, what);
  return items as readonly number[];
}

/** Validates a map of strings that is within the size limits for metadata. */
export function metadata(value: unknown, what: string): Readonly<Record<string, string>> {
  const record = fields(value, what);
  const keys = Object.keys(record);
  if (keys.length > LIMITS.maxMetadataKeys)
    throw new ProtocolError(`${what} has more than ${LIMITS.maxMetadataKeys} keys`);
  let length = 0;
  for (const key of keys) length += key.length + text(record[key], `${what}.${key}`, LIMITS.maxMetadataLength).length;
  if (length > LIMITS.maxMetadataLength)
    throw new ProtocolError(`${what} has more than ${LIMITS.maxMetadataLength} characters in total`);
  return record as Readonly<Record<string, string>>;
}

export function isAbsent(value: unknown): value is null | undefined {
  return value === null || value === undefined;
}
