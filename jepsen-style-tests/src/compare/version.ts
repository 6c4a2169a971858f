import { type ChildProcess, fork } from 'node:child_process';
import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './bundle.ts';
import type { Outcome } from './outcome.ts';
import type { Request } from './row-worker.ts';

const CACHE = join(ROOT, '.tsbuild/compare');

/** Measures one version in a worker process. Runs are deterministic, so their outcomes are kept for each bundle. */
export class Version {
  readonly #name: string;
  readonly #bundle: string;
  readonly #cache: string;
  readonly #known: Map<string, Outcome>;
  #worker: ChildProcess | undefined;

  constructor(name: string, bundle: string) {
    this.#name = name;
    this.#bundle = bundle;
    this.#cache = join(CACHE, `${createHash('sha256').update(readFileSync(bundle)).digest('hex')}.jsonl`);
    const lines = existsSync(this.#cache) ? readFileSync(this.#cache, 'utf8').split('\n').slice(0, -1) : [];
    this.#known = new Map(lines.map((line) => JSON.parse(line) as [string, Outcome]));
    mkdirSync(CACHE, { recursive: true });
  }

  /** Takes one request at a time. Rejects if the version throws, after the worker has printed that error. */
  async measure(request: Request): Promise<Outcome> {
    const key = `'${request.row}' with seed ${request.seed}`;
    const known = this.#known.get(key);
    if (known !== undefined && !request.isTraced) return known;
    const worker = (this.#worker ??= fork(this.#bundle));
    const outcome = await new Promise<Outcome>((resolve, reject) => {
      const fail = (): void => reject(new Error(`${this.#name} failed in ${key}`));
      worker.once('exit', fail).once('message', (message: Outcome) => {
        worker.off('exit', fail);
        resolve(message);
      });
      worker.send(request);
    });
    appendFileSync(this.#cache, `${JSON.stringify([key, outcome])}\n`);
    return outcome;
  }

  stop(): void {
    this.#worker?.kill();
  }
}
