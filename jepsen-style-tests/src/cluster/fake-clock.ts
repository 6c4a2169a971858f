import { existsSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The path of libfaketime, as distributions install it. `undefined` if it is not installed. */
export function fakeTimeLibrary(): string | undefined {
  const folders = ['/usr/lib64', '/usr/lib', '/usr/local/lib'];
  try {
    folders.push(...readdirSync('/usr/lib').map((name) => join('/usr/lib', name)));
  } catch {
    return undefined;
  }
  return folders.map((folder) => join(folder, 'faketime', 'libfaketime.so.1')).find((path) => existsSync(path));
}

/**
 * A fake wall clock for one process, using libfaketime. The process reads the offset from a file on every call. Its
 * monotonic clock is unchanged, so a jump must not affect leases or timers.
 */
export class FakeClock {
  readonly environment: Readonly<Record<string, string>>;
  offsetMs = 0;
  readonly #file: string;

  constructor(library: string, file: string) {
    this.#file = file;
    this.environment = {
      LD_PRELOAD: library,
      FAKETIME_TIMESTAMP_FILE: file,
      FAKETIME_NO_CACHE: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      NO_FAKE_STAT: '1',
    };
    this.jumpTo(0);
  }

  jumpTo(offsetMs: number): void {
    this.offsetMs = offsetMs;
    // Rename the file into place, so that the process never reads a partly written offset.
    writeFileSync(`${this.#file}.new`, `${offsetMs < 0 ? '-' : '+'}${Math.abs(offsetMs) / 1000}\n`);
    renameSync(`${this.#file}.new`, this.#file);
  }
}
