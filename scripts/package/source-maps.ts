// The source maps of a release are an archive of their own, and the packages do not refer to them. Otherwise each
// process with --enable-source-maps would parse them at its start, and each installation would carry them.
import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, relative } from 'node:path';
import { readJson, root } from '../lib/root.ts';
import { aliasOf, publicPackages, publishedNameOf } from './contents.ts';

const { version } = readJson('package.json');

export const SOURCE_MAPS = 'lockd-source-maps';
/** Not `.tgz`, because each such file is published to npm. */
export const SOURCE_MAPS_FILE = `${SOURCE_MAPS}-${version}.tar.gz`;

/**
 * Writes the archive's contents into `top`: the maps, lockd's sources to which they refer, and translate-stack.mjs.
 * `dists` has the `dist` folder in which each of `publicPackages` was bundled.
 */
export function stageSourceMaps(dists: readonly string[], top: string): void {
  const folders: Record<string, string> = {};
  const copied = new Set(['LICENSE']);
  for (const [index, description] of publicPackages.entries()) {
    const place = posix.join('maps', posix.basename(description.sources));
    for (const name of [aliasOf(description), publishedNameOf(description)]) folders[name] = place;
    const maps = join(dists[index]!, 'maps');
    for (const file of globSync('**/*.map', { cwd: maps })) {
      const map = JSON.parse(readFileSync(join(maps, file), 'utf8')) as { sources: string[] };
      const sources = map.sources.map((source) => fromRoot(source, dirname(join(dists[index]!, file))));
      for (const source of sources) if (/^(?:packages\/\w+\/src|scripts)\//.test(source)) copied.add(source);
      const target = join(top, place, file);
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, JSON.stringify({ ...map, sources: sources.map((source) => `../../../${source}`) }));
    }
  }
  for (const path of copied) cpSync(join(root, path), join(top, path));
  cpSync(join(root, 'scripts/package/translate-stack.mjs'), join(top, 'translate-stack.mjs'));
  const manifest = { name: SOURCE_MAPS, version, private: true, folders };
  writeFileSync(join(top, 'package.json'), JSON.stringify(manifest));
}

/** Converts a source of a map in `folder` to a path from the root. A plugin's module, `NAMESPACE:NAME`, has no file. */
function fromRoot(source: string, folder: string): string {
  if (!source.startsWith('.')) return source;
  const path = relative(root, join(folder, decodeURIComponent(source).replace(/\?.*/, '')));
  return path.replaceAll('\\', '/').replace(/^.*node_modules\//, 'node_modules/');
}
