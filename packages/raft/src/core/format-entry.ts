import { ENTRY_KIND } from './entry-run.ts';
import { invariant } from './invariant.ts';

/** The data format of a log that has no format entry. */
export const FIRST_FORMAT = 1;
const FORMAT_MAX = 255;

/** Returns the entry (kind byte and format byte) that switches the log to a data format. */
export function formatEntry(format: number): Uint8Array {
  invariant(
    Number.isInteger(format) && format > FIRST_FORMAT && format <= FORMAT_MAX,
    () => `not a new format: ${format}`,
  );
  return Uint8Array.of(ENTRY_KIND.format, format);
}

/**
 * Returns the format that an entry of kind `format` names, or undefined if the content is not valid. `body` is without
 * the kind byte.
 */
export function formatIn(body: Uint8Array): number | undefined {
  const format = body[0];
  return body.length === 1 && format !== undefined && format > FIRST_FORMAT ? format : undefined;
}
