import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '@lockd/testkit';
import { onTestFinished } from 'vitest';
import { readIfThere } from './processes.ts';

/** The name of a worker's process, which a careless parser of /proc takes for further fields. */
const NAME = 'a) Z 1\nb';

const WORKER = `
trap "echo $1 TERM >> log; \${2-exit}" TERM
echo $$ > $1.pid
until [ -e $1.end ]; do [ -e worker.sh ] || exit; sleep 0.05 & wait $!; done
echo $1 finished >> log`;

/**
 * A bash script in a directory of its own. In it, `./worker NAME [ON_SIGTERM]` runs until `finish(NAME)` or the end of
 * the test. A worker logs SIGTERM, and by default exits.
 */
export class Script {
  readonly command: readonly string[];
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockd-script-'));

  constructor(text: string) {
    const directory = this.#directory;
    symlinkSync('/bin/sh', join(directory, NAME));
    writeFileSync(join(directory, 'worker.sh'), WORKER);
    writeFileSync(join(directory, 'worker'), `#!/bin/sh\nexec './${NAME}' worker.sh "$@"`, { mode: 0o755 });
    onTestFinished(() => rmSync(directory, { recursive: true }));
    // Without `exit`, bash would replace itself with the last step.
    this.command = ['bash', '--norc', '-c', `cd "$0"; exec >/dev/null 2>&1; ${text}\nexit`, directory];
  }

  /** The lines of the file `log`, without repetitions: timeout(1) repeats a signal. */
  get log(): readonly string[] {
    return [...new Set(readIfThere(join(this.#directory, 'log'))?.split('\n'))];
  }

  /** Waits for a worker to start. */
  async pidOf(name: string): Promise<number> {
    return Number(await until(`${name} to start`, () => readIfThere(join(this.#directory, `${name}.pid`))));
  }

  logged(line: string): Promise<unknown> {
    return until(`the line "${line}"`, () => this.log.includes(line));
  }

  async finish(name: string): Promise<void> {
    writeFileSync(join(this.#directory, `${name}.end`), '');
    await this.logged(`${name} finished`);
  }
}
