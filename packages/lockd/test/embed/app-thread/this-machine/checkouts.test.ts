import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { refuseBesideProduction, registerCheckout } from '../../../../src/embed/app-thread/this-machine/checkouts.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { including, processWarnings, temporaryDirectory } from '../../helpers.ts';

function setUp() {
  const [root, dataDir, warnings] = [temporaryDirectory(), temporaryDirectory(), processWarnings()];
  const clock = new FakeClock();
  /** Takes the folder, `git` or `copy`, and optionally NODE_ENV. Resolves with a function that ends the process. */
  const startIn = async (description: string, { name = 'shop', prefix = '' } = {}): Promise<() => void> => {
    const [path = '', kind, environment] = description.split(' ');
    const folder = join(root, path, 'server');
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ name }));
    if (kind === 'git') writeFileSync(join(root, path, '.git'), '');
    vi.stubEnv('NODE_ENV', environment);
    vi.spyOn(process, 'cwd').mockReturnValue(folder);
    // The working directory is that of the last call, once this has awaited anything.
    if (environment !== undefined) await refuseBesideProduction({ dataDir, port: 7000 }, prefix, clock);
    return registerCheckout({ dataDir, port: 7000 }, prefix, clock);
  };
  const pass = async (minutes: number): Promise<void> => {
    for (let minute = 0; minute < minutes; minute++) {
      clock.freeze(60_000);
      while (clock.waitMs === 0) await Promise.resolve(clock.takeTimer(clock.nowMs())?.callback());
    }
  };
  return { root, dataDir, records: join(dataDir, 'checkouts'), warnings, startIn, pass };
}

test.each([
  ['two working trees', 1, ['a git', 'b git', 'b git']],
  ['two development servers', 1, ['a git development', 'b git development']],
  ['a working tree inside another', 1, ['a git', 'a/trees/b git']],
  ['a working tree beside production', 1, ['a git production', 'b git']],
  ['production beside staging', 1, ['a copy staging', 'b copy production']],
  ['production beside prod', 1, ['a copy prod', 'b copy production']],
  ["tests beside a developer's server", 1, ['a git local', 'b git test']],
  ['a script without NODE_ENV in a new release', 0, ['v1 copy production', 'v2 copy']],
  ['a build inside its working tree', 0, ['a git development', 'a/build copy production']],
  ['another NODE_ENV in one folder', 0, ['a copy development', 'a copy production']],
])('%s: %i warnings at the start', async (_, count, starts) => {
  const { warnings, startIn } = setUp();
  for (const start of starts) await startIn(start);
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/^"shop" in .* with its checkout in /)));
});

test.each([
  ['staging', 'production'],
  ['test', 'production'],
  ['development', 'production'],
  ['test', 'prod'],
  ['staging', 'prod-eu'],
])('a %s checkout beside one with NODE_ENV=%s is refused', async (environment, production) => {
  const { root, records, startIn } = setUp();
  await startIn(`a copy ${production}`);
  const { message } = (await startIn(`b copy ${environment}`).catch((error: unknown) => error)) as Error;
  expect(message).toContain(`production checkout in ${join(root, 'a')}`);
  expect(readdirSync(records)).toHaveLength(1);
  rmSync(message.split('delete ')[1] ?? '');
  await startIn(`b copy ${environment}`);
});

test('the warning names the shared data directory, because the ports may differ', async () => {
  const { dataDir, warnings, startIn } = setUp();
  for (const start of ['a git', 'b git']) await startIn(start);
  expect(warnings).toEqual([including(`has used the data directory ${dataDir} `)]);
});

const DEPLOYED = ['copy', 'copy production', 'git production', 'git prod', 'git staging'];

test.each(DEPLOYED)('slow deploys, a rollback and a failed deploy (%s) cause no warning', async (kind) => {
  const { records, warnings, startIn, pass } = setUp();
  let stopOld = await startIn(`v1 ${kind}`);
  for (const release of ['v2', 'v1', 'v3']) {
    await pass(40);
    const stop = await startIn(`${release} ${kind}`);
    await pass(29);
    stopOld();
    stopOld = stop;
  }
  (await startIn(`v4 ${kind}`))();
  await pass(70);
  await startIn(`v3 ${kind}`);
  expect([warnings, readdirSync(records).length]).toEqual([[], 1]);
});

test.each([
  ['a git production', 'a/.next/standalone copy production'],
  ['a git', 'a/build copy production'],
  ['a copy production', 'a/.next/standalone copy production'],
  ['v1 git production', 'v2 git production'],
])('a worker (%s) and a server (%s) cause no warning, however long they run side by side', async (worker, server) => {
  const { warnings, startIn, pass } = setUp();
  for (const start of [worker, server]) await startIn(start);
  await pass(120);
  await startIn(worker);
  expect(warnings).toEqual([]);
});

test('a checkout that has run for hours is found by the next one, which alone warns', async () => {
  const { root, warnings, startIn, pass } = setUp();
  await startIn('a git');
  await pass(180);
  await startIn('b git');
  await pass(60);
  expect(warnings).toEqual([including(`its checkout in ${join(root, 'a')}`)]);
});

test.each([{ prefix: 'staging/' }, { name: 'worker' }])(
  'a folder with %j is no checkout, and hides none',
  async (other) => {
    const { root, warnings, startIn, pass } = setUp();
    await startIn('a git', other);
    await startIn('b git');
    await pass(40);
    await startIn('c git');
    expect(warnings).toEqual([including(`its checkout in ${join(root, 'b')}`)]);
  },
);

test('two checkouts that start at the same moment warn', async () => {
  const { warnings, startIn } = setUp();
  await Promise.all([startIn('a git'), startIn('b git')]);
  expect(warnings).not.toEqual([]);
});

test.each(['deleted', 'unused'])('a checkout replaces one that is %s', async (fate) => {
  const { root, warnings, startIn, pass } = setUp();
  (await startIn('a git'))();
  if (fate === 'deleted') rmSync(join(root, 'a'), { recursive: true });
  else await pass(61);
  await startIn('b git');
  expect(warnings).toEqual([]);
});

test.each(['', '{', 'null'])('the damaged record %j does not disable the warning', async (text) => {
  const { records, warnings, startIn } = setUp();
  await startIn('a git');
  writeFileSync(join(records, '0'), text);
  await startIn('b git');
  expect(warnings).toHaveLength(1);
});

test('a deleted data directory stays deleted', async () => {
  const { dataDir, startIn, pass } = setUp();
  await startIn('a git');
  rmSync(dataDir, { recursive: true });
  await pass(5);
  expect(existsSync(dataDir)).toBe(false);
});

test('a deleted working directory does not prevent the start', async () => {
  const settings = { dataDir: temporaryDirectory(), port: 7100 };
  vi.spyOn(process, 'cwd').mockImplementation(() => {
    throw new Error('ENOENT');
  });
  await refuseBesideProduction(settings, '', new FakeClock());
  await registerCheckout(settings, '', new FakeClock());
  expect(readdirSync(settings.dataDir)).toEqual([]);
});
