import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as Client from '@lockd/client';

const PACKAGES = fileURLToPath(new URL('../../../packages', import.meta.url));
const KEPT = fileURLToPath(new URL('../../releases', import.meta.url));
const LEVEL = realpathSync(join(PACKAGES, 'raft/node_modules/level'));
const PREBUILDS = join(LEVEL, '../classic-level/prebuilds');
const PUBLISHED = { raft: '@lockd/raft', client: '@lockd/client', lockd: 'lockd' } as const;

/** A released version, unpacked into a temporary folder. `scripts/keep-release.mjs` makes the archives. */
export class Release {
  readonly #folder: string;

  constructor(commit: string) {
    this.#folder = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-released-')));
    execFileSync('tar', ['-xzf', join(KEPT, `${commit}.tar.gz`), '-C', this.#folder]);
    for (const [folder, name] of Object.entries(PUBLISHED)) this.#prepare(folder, name);
  }

  /** Its `lockd` command. */
  get bin(): string {
    return join(this.#folder, 'node_modules/lockd/bin/lockd.js');
  }

  /** Its SDK. */
  async client(): Promise<typeof Client> {
    const places = ['@lockd/client/dist/esm/index.js', '@lockd/client/dist/index.js'];
    const entry = places.find((path) => existsSync(join(this.#folder, 'node_modules', path)));
    return (await this.load(entry as string)) as typeof Client;
  }

  /** The URL of one of its modules, by its path below `node_modules`. */
  urlOf(path: string): string {
    return pathToFileURL(join(this.#folder, 'node_modules', path)).href;
  }

  load(path: string): Promise<unknown> {
    return import(/* @vite-ignore */ this.urlOf(path));
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Makes a package loadable, by linking its dependencies to those installed in this repository. */
  #prepare(folder: string, name: string): void {
    const modules = join(this.#folder, 'node_modules');
    const manifest = join(modules, name, 'package.json');
    const text = readFileSync(manifest, 'utf8');
    // Tests resolve packages from their sources, which a kept release lacks.
    writeFileSync(manifest, text.replaceAll('"lockd-source"', '"without-source"'));
    symlinkSync(PREBUILDS, join(modules, name, 'dist/prebuilds'));
    const { dependencies = {} } = JSON.parse(text) as { readonly dependencies?: Readonly<Record<string, string>> };
    for (const dependency of Object.keys(dependencies)) {
      const target = join(modules, dependency);
      if (existsSync(target)) continue;
      mkdirSync(dirname(target), { recursive: true });
      symlinkSync(realpathSync(join(PACKAGES, folder, 'node_modules', dependency)), target);
    }
  }
}
