import { ProtocolError } from './protocol-error.ts';

const QUOTE = 34;
const COMMA = 44;
const COLON = 58;
const BACKSLASH = 92;

/** Texts up to this length are parsed without checking the limits, because they cannot be expensive to parse. */
const UNCHECKED_LENGTH = 1024;

interface JsonBounds {
  /** The maximum nesting depth of arrays and objects. */
  readonly maxDepth: number;
  /** The maximum total number of arrays, objects and their elements. */
  readonly maxValues: number;
  /** The maximum total number of object keys. */
  readonly maxKeys: number;
}

/**
 * Parses untrusted JSON. Throws only ProtocolError, for invalid JSON or if a limit is exceeded. The limits are not
 * checked for texts of up to 1,024 characters.
 */
export function readJson(text: string, bounds: JsonBounds): unknown {
  // Check the limits first. `JSON.parse` blocks the event loop for over half a second on 4 MiB of brackets, and for
  // seconds on 4 MiB of distinct keys.
  if (text.length > UNCHECKED_LENGTH) checkBounds(text, bounds);
  try {
    return JSON.parse(text);
  } catch {
    throw new ProtocolError('a text is not valid JSON');
  }
}

/** Throws ProtocolError if the text exceeds a limit. Does not check that it is valid JSON. */
function checkBounds(text: string, { maxDepth, maxValues, maxKeys }: JsonBounds): void {
  let depth = 0;
  let keysLeft = maxKeys;
  let valuesLeft = maxValues;
  for (let position = 0; position < text.length; position++) {
    const unit = text.charCodeAt(position);
    if (unit === QUOTE) {
      position = endOfString(text, position);
    } else if (unit === COMMA) {
      valuesLeft--;
    } else if (unit === COLON) {
      if (--keysLeft < 0) throw new ProtocolError(`more than ${maxKeys} keys in one frame`);
    } else if ((unit | 0x20) === 0x7b) {
      // An opening bracket or brace.
      valuesLeft--;
      if (++depth > maxDepth) throw new ProtocolError(`nested deeper than ${maxDepth} levels`);
    } else if ((unit | 0x20) === 0x7d) {
      depth--;
    }
    if (valuesLeft < 0) throw new ProtocolError(`more than ${maxValues} values in one frame`);
  }
}

/**
 * Returns the position of the closing quote of the string that begins at `start`, or the text's length if there is
 * none.
 */
function endOfString(text: string, start: number): number {
  let position = text.indexOf('"', start + 1);
  while (position !== -1) {
    let slashes = 0;
    while (text.charCodeAt(position - 1 - slashes) === BACKSLASH) slashes++;
    if (slashes % 2 === 0) return position;
    position = text.indexOf('"', position + 1);
  }
  return text.length;
}
