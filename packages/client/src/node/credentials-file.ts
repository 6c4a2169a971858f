import { tokensIn } from '../settings/tokens.ts';
import { readTextFile } from './text-file.ts';

/**
 * Returns a function that reads the first auth token in the file. While the file is unreadable or empty, it returns the
 * last auth token read. Throws if the first read fails.
 */
export function credentialsIn(path: string): () => string {
  const read = (): string => tokensIn(readTextFile(path))[0] as string;
  let token = read();
  return () => {
    try {
      token = read();
    } catch {
      // Keep the last auth token. If it is no longer valid, the node rejects it with a clear error.
    }
    return token;
  };
}
