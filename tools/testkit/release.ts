import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Client from '@lockd/client';

const ROOT = join(import.meta.dirname, '../..');
const BUILDER = join(ROOT, 'scripts/build-release.ts');
const LEVEL = join(ROOT, 'packages/raft/node_modules/level');

const commits: Record<string, string> = JSON.parse(
  readFileSync(join(ROOT, 'jepsen-style-tests/releases/commits.json'), 'utf8'),
);
const [version, commit] = Object.entries(commits)[0]!;

/** The release that must run beside this checkout. */
export const LAST_RELEASE = { version, commit };

export const RELEASE_ARCHIVE = join(ROOT, '.tsbuild/releases', `${commit}.tar.gz`);

/**
 * The last release, unpacked into a temporary folder. Its first use builds it from the history, which the tests of `npm
 * test` must not need.
 */
export class Release {
  readonly #folder: string;

  constructor() {
    if (!existsSync(RELEASE_ARCHIVE)) execFileSync(process.execPath, [BUILDER]);
    this.#folder = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-released-')));
    execFileSync('tar', ['-xzf', RELEASE_ARCHIVE, '-C', this.#folder]);
    const prebuilds = join(realpathSync(LEVEL), '../classic-level/prebuilds');
    for (const name of ['lockd', '@lockd/raft'])
      symlinkSync(prebuilds, join(this.#folder, 'node_modules', name, 'dist/prebuilds'));
    symlinkSync(realpathSync(LEVEL), join(this.#folder, 'node_modules/level'));
  }

  /** The path of this release's `lockd` executable. */
  get bin(): string {
    return join(this.#folder, 'node_modules/lockd/bin/lockd.js');
  }

  /** Imports this release's SDK. */
  client(): Promise<typeof Client> {
    return this.#load('@lockd/client/dist/esm/index.js');
  }

  /** Imports this release's `lockd/service` and `@lockd/client/protocol`, which it does not publish. */
  internals(): Promise<{ service: unknown; protocol: unknown }> {
    return this.#load('internals.mjs');
  }

  /** Returns the URL of a module of this release, given its path below `node_modules`. */
  urlOf(path: string): string {
    return pathToFileURL(join(this.#folder, 'node_modules', path)).href;
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #load<Module>(path: string): Promise<Module> {
    return import(/* @vite-ignore */ this.urlOf(path));
  }
}
