import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const textOf = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8');

/** The version is repeated in the sources, because a bundle cannot read package.json. */
test('all packages, the CLI, the SDK and the image tags have the same version', () => {
  const manifests = [
    'package.json',
    'packages/client/package.json',
    'packages/lockd/package.json',
    'packages/raft/package.json',
  ];
  const versions = manifests.map((path) => (JSON.parse(textOf(path)) as { readonly version: string }).version);
  const command = /VERSION = '(.*)'/.exec(textOf('packages/lockd/src/support/version.ts'))?.[1];
  const sdk = /lockd-client-js\/([\d.]+)/.exec(textOf('packages/client/src/api/connect.ts'))?.[1];
  const images = ['Dockerfile', 'compose.yaml', 'kubernetes.yaml'].map(
    (name) => / lockd:([\d.]+)/.exec(textOf(`deploy/${name}`))?.[1],
  );
  expect(new Set([...versions, command, sdk, ...images])).toEqual(new Set([versions[0]]));
});
