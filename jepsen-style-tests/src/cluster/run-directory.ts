import { mkdirSync, readdirSync } from 'node:fs';
import { resolve } from 'node:path';

/** Thrown if the output directory for a run cannot be used. The message says what to do. */
export class RunDirectoryError extends Error {
  override readonly name = 'RunDirectoryError';
}

/**
 * Creates the directory of a run if it is missing, and returns its absolute path. Throws RunDirectoryError if it is not
 * empty: nodes would find the data of another run, and the histories of both would be mixed.
 */
export function emptyDirectory(path: string): string {
  const directory = resolve(path);
  try {
    mkdirSync(directory, { recursive: true });
  } catch (error) {
    throw new RunDirectoryError(`${directory} cannot be made: ${(error as Error).message}. Name another directory`);
  }
  const [first] = readdirSync(directory);
  if (first !== undefined)
    throw new RunDirectoryError(
      `${directory} holds ${first}, perhaps of an earlier run: name a new or an empty directory, or remove this one`,
    );
  return directory;
}
