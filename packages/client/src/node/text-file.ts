import { readFileSync } from 'node:fs';
import { TextDecoder } from 'node:util';

/** Reads a file that users write, without its byte order mark. Throws if it is not UTF-8. */
export function readTextFile(path: string): string {
  const bytes = readFileSync(path);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw new Error('the file is not UTF-8 text, but has another encoding or binary data: save it as UTF-8 text');
  }
}
