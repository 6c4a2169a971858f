import { MAX_CREDENTIALS_LENGTH } from '../protocol/limits.ts';
import { withoutQuotes } from './settings-file.ts';

/** A non-empty line of an auth token file. */
export interface TokenLine {
  /** The line number, starting at 1. */
  readonly number: number;
  readonly text: string;
  /** A line that begins with `#` is always a comment. */
  readonly kind: 'token' | 'comment';
}

/** Parses a file with one auth token per line. Errors give the cause, but none of the content. */
export function tokenLinesIn(content: string): TokenLine[] {
  const lines = content
    .split(/\r\n?|\n/)
    .flatMap((text, index) => (text.trim() === '' ? [] : [{ number: index + 1, text, kind: kindOf(text.trim()) }]));
  for (const { text, kind } of lines) {
    if (kind === 'comment') continue;
    // Reject binary files. Random bytes may contain line feeds, which would split them into short auth tokens that are
    // easy to guess.
    if (/\p{Cc}/u.test(text.trim()))
      throw new Error(
        'the file contains binary data: write an auth token as UTF-8 text, e.g. from `openssl rand -hex 32`',
      );
    if (withoutQuotes(text) === '')
      throw new Error('a line of the file has only quotes: write an auth token between them, or remove the line');
    if (text.length > MAX_CREDENTIALS_LENGTH)
      throw new Error(
        `a line of the file has more than the ${MAX_CREDENTIALS_LENGTH} characters that an auth token may have`,
      );
  }
  return lines;
}

/** Returns the auth tokens in a client's file, at least one. Throws like {@link tokenLinesIn}. */
export function tokensIn(content: string): string[] {
  const tokens = tokenLinesIn(content).filter(({ kind }) => kind === 'token');
  if (tokens.length === 0)
    throw new Error(
      'the file is empty or has only comments: write an auth token into it, in double quotes if it begins with #',
    );
  return tokens.map(({ text }) => text);
}

function kindOf(line: string): TokenLine['kind'] {
  return line.startsWith('#') ? 'comment' : 'token';
}
