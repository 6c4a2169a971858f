// Describes the third-party code in a published package. It is bundled, so `npm ls` and `npm audit` do not show it.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readJson, root } from '../lib/root.ts';

interface Library {
  readonly name: string;
  readonly version?: string;
  readonly license: string;
}

interface BundledPackage extends Library {
  readonly version: string;
  readonly folder: string;
}

/** Code with its own license that is vendored inside an npm package. */
const VENDORED: Record<string, (Library & { readonly file: string })[]> = {
  'classic-level': [
    { name: 'LevelDB', version: '1.20', license: 'BSD-3-Clause', file: 'deps/leveldb/leveldb-1.20/LICENSE' },
    { name: 'Snappy', license: 'BSD-3-Clause', file: 'deps/snappy/snappy/COPYING' },
  ],
};

/** Returns the npm packages to which the bundled files belong, sorted by name. */
export function bundledPackages(files: Iterable<string>): BundledPackage[] {
  const folders = [...files].flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/.exec(file) ?? []);
  const packages = [...new Set(folders)].map((folder) => {
    const { name, version, license } = readJson(folder, 'package.json');
    return { name, version, license, folder: join(root, folder) };
  });
  return packages.toSorted((one, other) => (one.name < other.name ? -1 : 1));
}

/** Returns the text of THIRD-PARTY-LICENSES. */
export function licensesOf(packages: readonly BundledPackage[]): string {
  const section = (title: string, path: string) =>
    `${title}\n${'-'.repeat(title.length)}\n\n${readFileSync(path, 'utf8').trim()}\n`;
  const sections = packages.flatMap(({ name, version, folder }) => {
    const file = readdirSync(folder).find((entry) => /^licen[cs]e(\.md|\.txt)?$/i.test(entry));
    if (file === undefined) throw new Error(`${name} has no license file`);
    return [
      section(`${name} ${version}`, join(folder, file)),
      ...(VENDORED[name] ?? []).map((inner) => section(`${inner.name}, in ${name}`, join(folder, inner.file))),
    ];
  });
  return `This package contains code of others, under their licenses.\n\n${sections.join('\n\n')}`;
}

/** Returns a CycloneDX SBOM, as JSON. lockd itself gets no package URL, which would refer to npm's registry. */
export function sbomOf(manifest: Library, packages: readonly BundledPackage[]): string {
  const library = ({ name, version, license }: Library) => ({
    type: 'library',
    name,
    version,
    licenses: [{ expression: license }],
  });
  const components = packages.map((bundled) => ({
    ...library(bundled),
    purl: `pkg:npm/${bundled.name.replace('@', '%40')}@${bundled.version}`,
    components: VENDORED[bundled.name]?.map(library),
  }));
  const metadata = { component: library(manifest) };
  return `${JSON.stringify({ bomFormat: 'CycloneDX', specVersion: '1.5', version: 1, metadata, components }, null, 2)}\n`;
}
