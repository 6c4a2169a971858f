import { dirname, join } from 'node:path/posix';
import { expect, test } from 'vitest';
import { readRepository } from './architecture/repository.ts';

const texts = readRepository();
const CLI = 'packages/lockd/src/cli';

/** The packages that a module loads statically, directly or transitively. Dynamic `import()` is not followed. */
function packagesLoadedBy(path: string, seen: Set<string> = new Set()): Set<string> {
  const packages = new Set<string>();
  if (seen.has(path)) return packages;
  seen.add(path);
  const imports = (texts.get(path) ?? '').matchAll(/^(?:import|export) (?!type )(?:[^;']* from )?'(?<from>[^']+)';$/gm);
  for (const { groups } of imports) {
    const from = groups?.['from'] as string;
    if (!from.startsWith('.')) packages.add(from);
    else for (const name of packagesLoadedBy(join(dirname(path), from), seen)) packages.add(name);
  }
  return packages;
}

const ofRaft = (path: string): string[] =>
  [...packagesLoadedBy(path)].filter((name) => name === '@lockd/raft' || name === '@lockd/raft/node');

test('the CLI’s entry point loads only commander and three small client modules before it runs a command', () => {
  const packages = [...packagesLoadedBy(`${CLI}/main.ts`)].filter((name) => !name.startsWith('node:'));
  expect(packages.toSorted()).toEqual([
    '@lockd/client/node',
    '@lockd/client/portable',
    '@lockd/client/protocol',
    'commander',
  ]);
});

test.each([
  'commands/cluster',
  'commands/init',
  'commands/inspect',
  'commands/member',
  'commands/release',
  'run/run',
  'commands/status',
])('the CLI module %s loads neither Raft nor LevelDB', (name) => {
  expect(packagesLoadedBy(`${CLI}/${name}.ts`).size).toBeGreaterThan(0);
  expect(ofRaft(`${CLI}/${name}.ts`)).toEqual([]);
});

test.each(['commands/start', 'commands/verify'])('the CLI module %s loads the Raft driver', (name) => {
  expect(ofRaft(`${CLI}/${name}.ts`)).toContain('@lockd/raft/node');
});

// LevelDB's addon must not load during an import, because Node.js would remember a failure until the process exits.
test.each([
  'index',
  'embed/thread-bridge/node-thread',
  'embed/kubernetes/api-client',
  ...['adoption', 'clustered', 'in-pod', 'machine'].map((name) => `embed/app-thread/several-machines/${name}`),
])('the module %s, which runs in the application’s thread, does not load Raft', (name) => {
  const path = `packages/lockd/src/${name}.ts`;
  expect(packagesLoadedBy(path).size).toBeGreaterThan(0);
  expect(ofRaft(path)).toEqual([]);
});

test("each import() in the application's thread first checks that lockd's files were not replaced", () => {
  const inApplication =
    /^packages\/lockd\/src\/embed\/(?!worker-thread|thread-bridge\/(?:server-worker|worker-main|open-instance))/;
  const unchecked = /(?<!loadChunk\(\s*'[\w-]+',\s*\(\) =>\s*)\bimport\('/;
  expect([...texts].flatMap(([path, text]) => (inApplication.test(path) && unchecked.test(text) ? path : []))).toEqual(
    [],
  );
});

test('the worker has one dynamic import, because each splits its bundle into more files', () => {
  const text = texts.get('packages/lockd/src/embed/thread-bridge/worker-main.ts');
  expect(text?.match(/(?<=\bimport\(')[^']+/g)).toEqual(['./open-instance.ts']);
});
