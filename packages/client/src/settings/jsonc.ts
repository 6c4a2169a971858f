import { type JSONVisitor, visit } from 'jsonc-parser';

/** A JSON value with its source text. Unlike the result of `JSON.parse`, it keeps lines and duplicate keys. */
export interface JsonValue {
  /** Counted from 1. */
  readonly line: number;
  /** A scalar as it was written, or the opening bracket. */
  readonly text: string;
  /** The elements of an array, or the alternating keys and values of an object. */
  readonly items: JsonValue[];
}

/** The maximum nesting depth. The parser recurses, and valid files have three levels. */
const MAX_DEPTH = 16;

/**
 * Parses JSON with comments and trailing commas. Returns undefined if there is no value. Calls `fail` for the first
 * mistake, with a remedy that never quotes the text, which may contain an auth token.
 */
export function parseJsonc(
  text: string,
  fail: (remedy: string, line: number, column: number) => never,
): JsonValue | undefined {
  const roots: JsonValue[] = [];
  const open = [roots];
  const add = (offset: number, length: number, line: number): JsonValue[] => {
    const value = { line: line + 1, text: text.slice(offset, offset + length), items: [] };
    open.at(-1)?.push(value);
    return value.items;
  };
  const begin = (offset: number, length: number, line: number, column: number): void => {
    if (open.push(add(offset, length, line)) > MAX_DEPTH + 1)
      fail(`remove the brackets that are nested deeper than ${MAX_DEPTH} levels`, line + 1, column + 1);
  };
  const visitor: JSONVisitor = {
    onObjectBegin: begin,
    onArrayBegin: begin,
    onObjectEnd: () => open.pop(),
    onArrayEnd: () => open.pop(),
    onObjectProperty: (_key, offset, length, line) => add(offset, length, line),
    onLiteralValue: (_value, offset, length, line) => add(offset, length, line),
    onError: (_code, offset, _length, line, column) => fail(remedyAt(text, offset), line + 1, column + 1),
  };
  visit(text, visitor, { allowTrailingComma: true, allowEmptyContent: true });
  return roots[0];
}

function remedyAt(text: string, offset: number): string {
  const rest = text.slice(offset);
  if (/^[\w.+-]*(?![\t\n\r ])[\s\p{C}]/u.test(rest))
    return 'remove the invisible character, such as a no-break space, and save the file as UTF-8';
  if (rest.startsWith('```')) return 'remove the ``` lines of the Markdown code block';
  if (rest.startsWith('#')) return 'a comment must begin with //, not with #';
  if (/^[\u2018-\u201f\u00ab\u00bb'`]/.test(rest)) return 'write straight double quotes (")';
  if (!text.slice(0, offset).includes('{'))
    return 'the outer braces are missing: the file must begin with {, and end with }';
  if (!rest.includes('}'))
    return 'the file ends too early: it is still being written, or a closing quote or bracket is missing';
  return 'check for a missing comma, quote or brace here or in the line before, and write \\ as \\\\';
}
