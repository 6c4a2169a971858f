// Makes the archives of the published packages.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Addresses } from '../lib/addresses.ts';
import { readJson, root } from '../lib/root.ts';
import { portable } from '../lib/run.ts';
import {
  exportsOf,
  fileNameOf,
  type PublicPackage,
  publicPackages,
  publishedNameOf,
  typesVersionsOf,
} from './contents.ts';
import { writePages } from './pages.ts';
import { prepare, prepareRoot } from './prepare.ts';
import { SOURCE_MAPS, SOURCE_MAPS_FILE, stageSourceMaps } from './source-maps.ts';

const STAGES = join(root, '.tsbuild', 'stage');

/**
 * Packs each public package into `folder`, with its SBOM, and writes the source maps and SHA256SUMS. The second
 * argument has the package.json fields that are set only at release time: `repository`, `bugs` and `homepage`.
 */
export async function packInto(folder: string, { repository, ...others }: Addresses = {}): Promise<void> {
  // npm would rewrite a string, and publint reports one.
  const addresses = { ...(repository && { repository: { type: 'git', url: repository } }), ...others };
  mkdirSync(folder, { recursive: true });
  await prepareRoot();
  rmSync(STAGES, { recursive: true, force: true });
  const stages: string[] = [];
  for (const description of publicPackages) {
    const stage = join(STAGES, description.sources);
    mkdirSync(stage, { recursive: true });
    if (description.folder === '.') copyPacked(stage);
    else await fill(stage, description);
    writeFileSync(
      join(stage, 'package.json'),
      `${JSON.stringify({ ...manifestOf(description), ...addresses }, null, 2)}\n`,
    );
    cpSync(join(stage, 'dist', 'sbom.cdx.json'), join(folder, fileNameOf(description, 'cdx.json')));
    stages.push(stage);
  }
  const dists = publicPackages.map((each, index) => join(each.folder === '.' ? root : stages[index]!, 'dist'));
  stageSourceMaps(dists, join(STAGES, SOURCE_MAPS));
  for (const stage of stages) rmSync(join(stage, 'dist', 'maps'), { recursive: true, force: true });
  const packed = pack(['--pack-destination', STAGES, ...stages, join(STAGES, SOURCE_MAPS)]);
  const deliver = (name: string, file: string) =>
    cpSync(join(STAGES, packed.find((each) => each.name === name)!.filename), join(folder, file));
  for (const description of publicPackages) deliver(publishedNameOf(description), fileNameOf(description));
  deliver(SOURCE_MAPS, SOURCE_MAPS_FILE);
  writeChecksums(folder);
}

interface Packed {
  readonly name: string;
  readonly filename: string;
  readonly files: readonly { readonly path: string }[];
}

/** Runs `npm pack`, and returns its report on each package. */
function pack(args: readonly string[]): Packed[] {
  const all = ['pack', '--json', '--ignore-scripts', '--loglevel=error', ...args];
  // npm 12 prints an object by package name, and earlier versions print an array.
  return Object.values<Packed>(
    JSON.parse(execFileSync(...portable('npm', all, { cwd: root, encoding: 'utf8' as const, maxBuffer: Infinity }))),
  );
}

/** Writes the file that `sha256sum --check` reads. */
function writeChecksums(folder: string): void {
  const hashOf = (file: string) =>
    createHash('sha256')
      .update(readFileSync(join(folder, file)))
      .digest('hex');
  const files = publicPackages.flatMap((description) => [fileNameOf(description), fileNameOf(description, 'cdx.json')]);
  writeFileSync(
    join(folder, 'SHA256SUMS'),
    [...files, SOURCE_MAPS_FILE].map((file) => `${hashOf(file)}  ${file}\n`).join(''),
  );
}

/** Copies the root package's files into `stage`: the same files that npm packs when a user installs lockd from git. */
function copyPacked(stage: string): void {
  const { files } = pack(['--dry-run'])[0]!;
  for (const { path } of files) cpSync(join(root, path), join(stage, path));
}

async function fill(stage: string, description: PublicPackage): Promise<void> {
  await prepare(description, stage);
  writePages(`${description.folder}/README.md`, stage);
  cpSync(join(root, 'LICENSE'), join(stage, 'LICENSE'));
}

/**
 * The package.json of a published package. It has no dependencies, because they are bundled, and nothing that only this
 * repository needs.
 */
function manifestOf(description: PublicPackage): object {
  const {
    private: _private,
    packageManager: _packageManager,
    devEngines: _devEngines,
    scripts: _scripts,
    dependencies: _dependencies,
    devDependencies: _devDependencies,
    imports: _imports,
    ...manifest
  } = readJson(description.folder, 'package.json');
  return {
    ...manifest,
    name: publishedNameOf(description),
    main: './dist/cjs/index.cjs',
    types: './dist/types/index.d.ts',
    typesVersions: typesVersionsOf(description),
    exports: exportsOf(description),
    files: undefined,
  };
}
