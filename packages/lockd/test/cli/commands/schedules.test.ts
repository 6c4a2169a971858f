import { connect, type LockClient } from '@lockd/client';
import { noteKey } from '@lockd/client/schedule-format';
import { jsonLines, until } from '@lockd/testkit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestNodes } from '../../support/nodes.ts';
import { runMain } from '../../support/run-main.ts';
import { ScheduleKeys } from '../../support/schedule-keys.ts';

const HOUR_MS = 3_600_000;
/** A daily job, whose tick 0 was due six hours ago. */
const keys = new ScheduleKeys(Math.floor(Date.now() / 1000) * 1000 - 6 * HOUR_MS, 24 * HOUR_MS);
let cluster: TestNodes;
let client: LockClient;
let endpoint: string;

const lockd = (...args: string[]) => runMain(...args, '--endpoints', endpoint);
const record = (name: string, ...records: string[]) =>
  Promise.all(records.map((key) => client.once(name, { key, keep: '1d' }, () => {})));

beforeAll(async () => {
  cluster = await TestNodes.start(1);
  endpoint = (await cluster.leader()).clientUrl;
  client = await connect({ endpoints: [endpoint] });
  await record('a/good', ...keys.run(0), keys.exists(1, { ended: keys.at(0), attempt: 1, ms: 1500 }));
  await record('a/mail', ...keys.run(-1), ...keys.run(0, 'failed', 'web-2'));
  await record('a/new', keys.exists(0));
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

test('lockd schedules lists problems first, and fails for them only with --check', async () => {
  const { code, stdout, stderr } = await lockd('schedules', 'a/');
  expect(
    stdout
      .trim()
      .split('\n')
      .map((line) =>
        line
          .split(/ {2,}/)
          .join('|')
          .replace(/\|[\d.]+ (ms|s|min) ago,/, '|just now,'),
      ),
  ).toEqual([
    'SCHEDULE|STATE|LAST SUCCESS|LATEST RUN|HOST|NEXT TICK',
    'a/new|overdue|none recorded|-|-|due 6 h ago',
    'a/mail|failed|30 h ago|just now, failed|web-2 (pid 7)|in 18 h',
    'a/good|ok|6 h ago|just now, succeeded in 1.5 s|web-1 (pid 7)|in 18 h',
  ]);
  expect([code, stderr]).toEqual([0, expect.stringContaining('2 schedules have a problem')]);
  expect((await lockd('schedules', '--check')).code).toBe(1);
  expect((await lockd('schedules', '--check', 'a/good')).code).toBe(0);
  expect((await client.status()).conditions).toEqual([]);
});

test('lockd schedules --check fails for an empty list only with --not-empty', async () => {
  expect((await lockd('schedules', 'typo', '--check')).code).toBe(0);
  expect((await lockd('schedules', 'a/good', '--check', '--not-empty')).code).toBe(0);
  expect((await lockd('schedules', 'a/mail', '--check', '--not-empty')).code).toBe(1);
  for (const flags of [[], ['--check'], ['--check', '--json']])
    expect(await lockd('schedules', 'typo', '--not-empty', ...flags)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('no schedule is listed'),
    });
});

test('lockd schedules shows the name and code of the last error', async () => {
  const note = keys.exists(1, { ended: keys.at(0), attempt: 1, failing: keys.at(0), error: 'DbError', code: '23505' });
  await record('tax', ...keys.run(0, 'failed'), note);
  expect((await lockd('schedules', 'tax')).stdout).toMatch(/LAST ERROR\n.* DbError \(code 23505\)\n$/);
  expect((await client.listSchedules('tax'))[0]?.lastError).toEqual({ name: 'DbError', code: '23505' });
});

test('lockd schedules and why show the counts of `each` during and after a run, with the step as text', async () => {
  const step = 'send \u001b[2J';
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const job = client.schedule('batch', '@yearly', { timeZone: 'UTC' }, ({ each }) =>
    each(step, [1, 2, 3], { id: String }, (item) => item === 3 && finished),
  );
  const run = job.runNow();
  const listing = async () => (await lockd('schedules', 'batch')).stdout;
  await expect.poll(listing).toContain(String.raw`("send \u001b[2J": 2 of 3 done)`);
  expect((await listing()).match(/running/g)).toHaveLength(1);
  expect((await lockd('why', 'batch')).stdout).toContain(String.raw`Step "send \u001b[2J": 2 of 3 done.`);
  finish();
  await run.then(() => job.stop());
  const batch = { step, state: 'ended', done: 3, failed: 0, total: 3 };
  expect(JSON.parse((await lockd('schedules', 'batch', '-o', 'json')).stdout)).toMatchObject({ batch });
  expect(JSON.parse((await lockd('why', 'batch', '-o', 'json')).stdout)).toMatchObject({ schedule: { batch } });
});

test('lockd release --force announces that a tick is resumed, and --fail-tick ends it during the break', async () => {
  await record('runaway', keys.started(0));
  await client.acquire('runaway');
  const release = (...flags: string[]) => lockd('release', 'runaway', '--force', '--break', '1h', ...flags);
  expect((await release()).stderr).toMatch(/will be resumed .* crashed too often.* --fail-tick/);
  expect((await release('--fail-tick', '--holder', '1')).code).toBe(64);
  const { code, stdout, stderr } = await release('--fail-tick', '-o', 'json');
  expect([code, JSON.parse(stdout)]).toMatchObject([0, { from: [], failedTick: keys.at(0), freeInMs: 4_200_000 }]);
  expect(stderr).toMatch(/replaces the break .*\n.* later ticks run .* ignores its signal/);
  expect(await release('--fail-tick')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('no unfinished tick'),
  });
  const why = (await lockd('why', 'runaway')).stdout;
  expect(why).toMatch(/listed as failed.* is in the break/s);
  expect(why).toContain('Unless the run was stopped with --fail-tick');
});

test.each([[['--json']], [['-o', 'json']]])('lockd schedules %j prints one schedule per line', async (flags) => {
  const rows = jsonLines((await lockd('schedules', 'a/', ...flags)).stdout);
  expect(rows).toMatchObject([{ name: 'a/new', latestRun: null }, { state: 'failed' }, { lastSuccess: keys.at(0) }]);
});

test('lockd why explains the listed state, gaps and runNow(), without the keys of notes', async () => {
  const { stdout } = await lockd('why', 'a/new');
  expect(stdout).toContain('No run is recorded.\nIt is overdue. The tick due at');
  expect(stdout).not.toMatch(/lockd:schedule|DUE/);
  expect((await lockd('why', 'a/mail')).stdout).toContain('It is listed as failed');
  const gap = noteKey({ type: 'gap', first: keys.at(-3), last: keys.at(-1) });
  await record('b', gap, ...keys.run(0, 'failed'), noteKey({ type: 'ran-now', tick: keys.at(0), ms: 1, host: 'ops' }));
  expect((await lockd('why', 'b')).stdout).toMatch(
    /succeeded with runNow\(\) on ops.*\nNo instance ran the ticks from/,
  );
});

test('lockd schedules forget adds one record, and hides the schedule until it runs again', async () => {
  for (const round of [1, 2]) {
    await record('old', ...keys.run(round - 9));
    expect(await client.listSchedules('old')).toHaveLength(1);
    for (const _ of [1, 2]) expect((await lockd('schedules', 'forget', 'old')).code).toBe(0);
    expect(await lockd('schedules', 'old', '--check')).toMatchObject({
      code: 0,
      stdout: 'No schedule starts with old.\n',
    });
    expect((await client.inspect('old')).completionCount).toBe(3 * round);
  }
  expect((await lockd('why', 'old')).stdout).toContain('It was forgotten');
});

test('lockd schedules forget refuses an unknown name and a held lock', async () => {
  expect(await lockd('schedules', 'forget', 'mail')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('no schedule mail'),
  });
  await using _ = await client.acquire('a/mail');
  expect(await lockd('schedules', 'forget', 'a/mail')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('in use'),
  });
  expect(await client.listSchedules('a/mail')).toHaveLength(1);
});

test('listSchedules() reads every page, sorts across pages, and applies the prefix of its client', async () => {
  const names = Array.from({ length: 201 }, (_, number) => `${100 + number}\ud800`);
  await Promise.all(names.map((name, at) => record(`team/${name}`, keys.exists(at === 200 ? 0 : 1))));
  await using team = await connect({ endpoints: [endpoint], prefix: 'team/' });
  expect((await team.listSchedules()).map(({ name }) => name)).toEqual([names.pop(), ...names]);
  await expect(team.listSchedules({ timeout: 1 } as never)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
});

test('lockd schedules pause waits for a run, and the pause is shown until resume or release --force ends it', async () => {
  await record('p', ...keys.run(0), keys.exists(1));
  for (const end of ['schedules resume p', 'release p --force']) {
    const run = await client.acquire('p');
    const pausing = lockd('schedules', 'pause', 'p', '--for', '2h', '--reason', 'migration');
    await until('the pause waits', async () => (await client.inspect('p')).waiterCount === 1);
    await run.release();
    expect(await pausing).toMatchObject({ code: 0, stdout: expect.stringContaining('p is paused until') });
    expect((await pausing).stderr).toMatch(/^(?:.*is not paused yet.*\n)?$/);
    expect((await lockd('schedules', 'p')).stdout).toMatch(/\np +paused .* paused by \S+@\S+, ends in /);
    expect((await lockd('why', 'p')).stdout).toMatch(/It is paused by \S+ until .*migration.*schedules resume p/s);
    expect((await lockd('inspect', 'p')).stdout).toContain(': pause of the schedule');
    expect((await lockd('schedules', 'forget', 'p')).stderr).toContain('while it is paused');
    expect((await lockd('schedules', 'pause', 'p', '--for', '1h')).stderr).toContain('already paused');
    expect((await lockd(...end.split(' '))).stdout).toContain('is resumed');
    expect((await lockd('schedules', 'resume', 'p')).stdout).toBe('p is not paused.\n');
  }
});

test.each(['pause', 'resume'])(
  'lockd schedules %s needs a name, and a longer prefix lists such names',
  async (word) => {
    await record(`${word}-parser`, ...keys.run(0), keys.exists(1));
    expect(await runMain('schedules', word, '--endpoints', endpoint)).toMatchObject({
      code: 64,
      stderr: expect.stringContaining('NAME'),
    });
    expect(await runMain('schedules', '--endpoints', endpoint, `${word}-`)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(`${word}-parser`),
    });
    expect((await runMain('schedules', word, '--help')).stdout).toContain(`schedules ${word} [options] <NAME>`);
  },
);

test.each([
  ['pause --for 1h', 64],
  ['resume --reason done', 64],
  ['pause a/good', 64],
  ['pause a/good --for 8d', 64],
  ['pause good --for 1h', 1],
  ['resume good', 1],
])('lockd schedules %s exits with %i', async (args, code) => {
  expect((await lockd('schedules', ...args.split(' '))).code).toBe(code);
});

test('--check ignores an earlier failure only while the job is paused', async () => {
  await record('broken', ...keys.run(0, 'failed'));
  await client.pauseSchedule('broken', { for: '1h' });
  expect((await lockd('schedules', 'broken', '--check')).code).toBe(0);
  await client.resumeSchedule('broken');
  expect((await lockd('schedules', 'broken', '--check')).code).toBe(1);
});

test('--fail-tick does not end a pause', async () => {
  await record('q', ...keys.run(0).slice(0, 1));
  await client.pauseSchedule('q', { for: '1h' });
  expect((await lockd('release', 'q', '--force', '--fail-tick')).stderr).toContain('nothing was taken');
  expect(await client.listSchedules('q')).toMatchObject([{ state: 'ok', pausedBy: 'pauseSchedule()' }]);
});

test.each([
  ['runNow()', keys.exists(0)],
  ['tick', keys.started(0)],
])('a job is not overdue during the delay after a crashed %s', async (run, key) => {
  await record('crashed', key);
  await client.withLock('crashed', (reentrant) => client.withLock('crashed', { reentrant, minHold: '1h' }, () => {}));
  expect((await client.inspect('crashed')).reservations).toMatchObject([{ why: 'delay' }]);
  expect(await client.listSchedules('crashed')).toMatchObject([{ state: 'ok' }]);
  expect((await lockd('why', 'crashed')).stdout.includes('The tick resumes after the delay')).toBe(run === 'tick');
  await client.unreserve('crashed');
  expect(await client.listSchedules('crashed')).toMatchObject([{ state: 'overdue' }]);
});
