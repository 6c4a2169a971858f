// The project does not own the npm name `lockd` or the scope `@lockd`, so no command may ask a registry for them.
import { expect, test } from 'vitest';
import { readRepository } from './architecture/repository.ts';

/** Separates words, both in a shell command and in an array of arguments. */
const GAP = String.raw`(?:["',\[]* +["'\[]*)`;
const NAME = String.raw`(?:lockd|@lockd/\w+)(?:@(?!file:|npm:|git\+)[\w.^~]+)?(?![\w@/-]|\.\w)`;
const RUNNER = `(?:npx|pnpx|bunx|(?:npm|bun)${GAP}(?:exec|x)|(?:pnpm|yarn)${GAP}dlx)`;
const INSTALLER = `(?:npm|pnpm|yarn|bun)(?:${GAP}(?:-g|global))?${GAP}(?:i|install|add)`;
const FETCHES = [
  // The package `tsc` is not TypeScript's either.
  String.raw`\b${RUNNER}(?:${GAP}(?!--no(?:-install)?\b)-[\w-]*)*(?:${GAP}|=)(?:${NAME}|tsc\b)`,
  String.raw`\b${INSTALLER}(?:${GAP}[\w@./=-]+)*${GAP}${NAME}`,
  // npm reads a path with one slash as a repository on GitHub.
  String.raw`\b(?:${INSTALLER}|npm publish)(?:${GAP}[\w=-]+)*${GAP}\w[\w-]*/[\w.*-]+\.tgz`,
  String.raw`(?:npm:|esm\.sh/|unpkg\.com/|jsdelivr\.net/npm/)@?lockd\b`,
  String.raw`"(?:lockd|@lockd/\w+)": "(?:[\d^~*>]|latest)`,
];
const FETCH = new RegExp(FETCHES.join('|'));
const WARNING = '`npm install lockd` does not install this project';

test('no page, message, manifest or deploy file has a command that could fetch another author’s package', () => {
  const found = [...readRepository()]
    .filter(([path]) => path !== 'test/registry-names.test.ts')
    .flatMap(([path, text]) => FETCH.exec(text.replaceAll(WARNING, ''))?.map((command) => `${path}: ${command}`) ?? []);
  expect(found).toEqual([]);
});

test.each([
  'run `npx lockd`.',
  'kubectl exec POD -- npx -y lockd@latest init',
  'command: ["npx", "lockd", "status"]',
  'npm exec -- lockd status',
  'npx --package=lockd anything',
  'pnpm dlx lockd',
  'npx tsc -b',
  'npm i -g lockd',
  'yarn add express @lockd/client',
  'npm install vendor/lockd-1.0.0.tgz',
  'npm publish --access public dist/lockd-1.0.0.tgz',
  "import 'npm:lockd/client'",
  '"lockd": "^1.0.0"',
])('the check reports: %s', (command) => {
  expect(command).toMatch(FETCH);
});

test.each([
  'npx --no-install lockd status',
  'node_modules/.bin/lockd status',
  'npm install ./vendor/lockd-1.0.0.tgz',
  'yarn add lockd@file:PATH/TO/lockd/dist/lockd-1.0.0.tgz',
  'npm install lockd@npm:@acme/locks',
  '"lockd": "workspace:^"',
])('the check accepts: %s', (command) => {
  expect(command).not.toMatch(FETCH);
});
