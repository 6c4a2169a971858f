/** Identifies an error of the application without its message, which may contain secrets or differ each time. */
import { WORD } from '../schedule-format/schedule-notes.ts';

const BUILT_IN_ERROR = /^(?:Aggregate|Eval|Range|Reference|Syntax|Type|URI)?Error$/;
const MAX_MINIFIED_LENGTH = 3;
const MAX_CAUSES = 5;

/** A subclass that sets no `name` inherits a built-in one, so its class name is used, unless that is minified. */
export function nameOf(error: unknown): string | undefined {
  const name = wordOf(error, 'name');
  if (!BUILT_IN_ERROR.test(name ?? '') || Object.hasOwn(Object(error), 'name')) return name;
  const className = wordOf(propertyOf(error, 'constructor'), 'name') ?? '';
  return className.length > MAX_MINIFIED_LENGTH ? className : name;
}

/** Returns the first code in the chain of causes. A cause without a message is application data, and is not read. */
export function codeOf(error: unknown, causesLeft: number = MAX_CAUSES): string | undefined {
  const code = wordOf(error, 'code');
  if (code !== undefined || causesLeft === 0) return code;
  const cause = propertyOf(error, 'cause');
  return typeof propertyOf(cause, 'message') === 'string' ? codeOf(cause, causesLeft - 1) : undefined;
}

/** Returns the first frame of a stack in V8's format. */
export function frameOf(error: unknown): string | undefined {
  const stack = propertyOf(error, 'stack');
  return typeof stack === 'string' ? /\n {4}(at .{1,300})/.exec(stack)?.[1] : undefined;
}

function wordOf(owner: unknown, property: string): string | undefined {
  const value = propertyOf(owner, property);
  return (typeof value === 'string' || typeof value === 'number') && WORD.test(`${value}`) ? `${value}` : undefined;
}

/** A job can throw any value, also one with a getter that throws. */
function propertyOf(owner: unknown, property: string): unknown {
  try {
    return Reflect.get(Object(owner), property);
  } catch {
    return undefined;
  }
}
