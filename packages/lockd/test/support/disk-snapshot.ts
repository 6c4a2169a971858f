import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Saves the files of a directory, and returns a function that restores them. Each file keeps its identity, as when a
 * whole disk is rolled back to a snapshot.
 */
export function diskSnapshotOf(directory: string): () => void {
  const saved = new Map(filesIn(directory).map((file) => [file, readFileSync(file)]));
  return () => {
    for (const file of filesIn(directory)) if (!saved.has(file)) rmSync(file);
    for (const [file, bytes] of saved) writeFileSync(file, bytes);
  };
}

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
}
