/**
 * Checks the types of lists from the log and from snapshots. A shape has a letter for each element: `i` is a safe
 * integer of 0 or more, `n` any safe integer, `s` a string, `S` a list of strings, `I` a list of `i`, `o` the options
 * of an acquire. The elements after `?` are all there, or none of them.
 */
import { MODE, OPTION, OPTIONS_SHAPE } from './definitions.ts';

const QUESTION_MARK = 63; // ?
const INTEGERS = 73; // I
const STRINGS = 83; // S
const INTEGER = 105; // i
const SIGNED = 110; // n
const OPTIONS = 111; // o

/** Whether the elements from position `from` on match `shape`, and there are no more. */
export function hasShape(list: readonly unknown[], from: number, shape: string): boolean {
  return endOfShape(list, from, shape) === list.length;
}

/** Like `hasShape`, but there may be further elements, which a later version has added. */
export function beginsWithShape(list: readonly unknown[], from: number, shape: string): boolean {
  return endOfShape(list, from, shape) !== undefined;
}

/** Returns the position after the elements that `shape` describes, or undefined if they do not match it. */
function endOfShape(list: readonly unknown[], from: number, shape: string): number | undefined {
  let position = from;
  for (let step = 0; step < shape.length; step++) {
    const kind = shape.charCodeAt(step);
    if (kind === QUESTION_MARK) {
      if (position === list.length) return position;
      continue;
    }
    if (!isOfKind(list[position++], kind)) return undefined;
  }
  return position;
}

function isOfKind(value: unknown, kind: number): boolean {
  switch (kind) {
    case INTEGER:
      return isCount(value);
    case SIGNED:
      return Number.isSafeInteger(value);
    case INTEGERS:
      return Array.isArray(value) && value.every(isCount);
    case STRINGS:
      return Array.isArray(value) && value.every((item) => typeof item === 'string');
    case OPTIONS:
      return (
        Array.isArray(value) &&
        hasShape(value, 0, OPTIONS_SHAPE) &&
        value[OPTION.mode] <= (value.length > OPTION.confirms ? MODE.latch : MODE.permit)
      );
    default:
      return typeof value === 'string';
  }
}

/** Whether `value` is a safe integer of 0 or more. -0 is refused, because it would be decoded as 0. */
export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && !Object.is(value, -0);
}
