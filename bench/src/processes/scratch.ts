import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The directory for the data and logs of one run. It is removed at the end, even after an error. */
export interface Scratch {
  readonly directory: string;
  /** Creates a new directory inside. */
  make(name: string): string;
  remove(): void;
}

/** How long removing a directory is retried, because a killed server may keep writing to it for a while. */
const WRITING_MS = 5000;
const PAUSE_MS = 100;

/**
 * Removes a directory in which exiting processes may still create files. The `maxRetries` option of `rmSync` is not
 * enough, because its retries do not remove files that were created meanwhile.
 */
function removeWhileWritten(directory: string): void {
  const pause = new Int32Array(new SharedArrayBuffer(4));
  for (let waitedMs = 0; ; waitedMs += PAUSE_MS) {
    try {
      rmSync(directory, { recursive: true, force: true });
      return;
    } catch (error) {
      if (waitedMs >= WRITING_MS) throw error;
      Atomics.wait(pause, 0, 0, PAUSE_MS);
    }
  }
}

/**
 * Creates a scratch directory in `parent`, or else in the system's directory for temporary files. With `keep` it is not
 * removed, so that its logs can be read.
 */
export function createScratch(parent: string | undefined, keep: boolean): Scratch {
  const root = parent ?? tmpdir();
  mkdirSync(root, { recursive: true });
  const directory = mkdtempSync(join(root, 'lockd-bench-'));
  const remove = (): void => {
    if (!keep) removeWhileWritten(directory);
  };
  process.on('exit', remove);
  let next = 0;
  return {
    directory,
    make(name) {
      const path = join(directory, `${++next}-${name}`);
      mkdirSync(path);
      return path;
    },
    remove,
  };
}
