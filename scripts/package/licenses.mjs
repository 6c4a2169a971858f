import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../lib/root.mjs';

/** Third-party code with its own license that is vendored inside an npm package. */
const INSIDE = {
  'classic-level': { LevelDB: 'deps/leveldb/leveldb-1.20/LICENSE', Snappy: 'deps/snappy/snappy/COPYING' },
};

/** Writes the licenses of all packages to which the files belong. */
export function writeLicenses(files, target) {
  const folders = new Map();
  for (const file of files) {
    const match = /^(.*node_modules\/((?:@[^/]+\/)?[^/]+))\//.exec(file);
    if (match !== null) folders.set(match[2], join(root, match[1]));
  }
  const sections = [...folders]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([name, folder]) => {
      const { version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
      const license = readdirSync(folder).find((entry) => /^licen[cs]e(\.md|\.txt)?$/i.test(entry));
      if (license === undefined) throw new Error(`${name} has no license that could travel with it`);
      const others = Object.entries(INSIDE[name] ?? {});
      return [
        [`${name} ${version}`, join(folder, license)],
        ...others.map(([inside, path]) => [`${inside}, in ${name}`, join(folder, path)]),
      ];
    });
  const texts = sections.map(([title, path]) => {
    if (!existsSync(path)) throw new Error(`the license of ${title} is missing`);
    return `${title}\n${'-'.repeat(title.length)}\n\n${readFileSync(path, 'utf8').trim()}\n`;
  });
  writeFileSync(target, `This package contains code of others, under their licenses.\n\n${texts.join('\n\n')}`);
}
