import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { LockdProcess, until } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { directory } from '../../diagnostics/activity-fixture.ts';
import { accessText, tokenOf } from '../../security/access-fixture.ts';
import { TestNodes } from '../../support/nodes.ts';
import { runMain } from '../../support/run-main.ts';

const PAUSE = ['schedules', 'pause', 'app/job', '--for', '1h'];
const RESUME = ['schedules', 'resume', 'app/job'];

async function start() {
  const accessFile = join(directory(), 'access.json');
  writeFileSync(accessFile, accessText({ see: { see: 'app/' }, use: { use: 'app/' }, force: { force: 'app/' } }));
  const cluster = await TestNodes.start(1, { accessFile, clientToken: 'root' });
  onTestFinished(() => cluster.stop());
  const { clientUrl } = await cluster.leader();
  const client = await connect({ endpoints: [clientUrl], credentials: 'root' });
  onTestFinished(() => client.close());
  client.schedule('app/job', '@yearly', { timeZone: 'UTC' }, () => {});
  await until('the schedule', async () => (await client.listSchedules()).length === 1);
  const isPaused = async (): Promise<boolean> => (await client.listSchedules())[0]?.pausedUntil !== undefined;
  return { client, isPaused, as: (right: string) => ['--endpoints', clientUrl, '--credentials', tokenOf(right)] };
}

test('a pause needs the right use, and a resume needs force', async () => {
  const { as, isPaused } = await start();
  const attempt = async (args: string[], right: string) => [
    (await runMain(...args, ...as(right))).code,
    await isPaused(),
  ];
  expect(await attempt(PAUSE, 'see')).toEqual([69, false]);
  expect(await attempt(PAUSE, 'use')).toEqual([0, true]);
  expect(await attempt(RESUME, 'use')).toEqual([69, true]);
  expect(await attempt(RESUME, 'force')).toEqual([0, false]);
});

test.skipIf(process.platform === 'win32')(
  'a pause reports that it waits, and Ctrl-C then pauses nothing',
  { tags: 'thorough' },
  async () => {
    const { client, as, isPaused } = await start();
    const run = await client.acquire('app/job');
    const command = new LockdProcess([...PAUSE, ...as('use')]);
    onTestFinished(async () => {
      await command.stop();
    });
    await until('the notice', () => command.stderr.includes('not paused yet: waiting for its running tick'));
    command.child.kill('SIGINT');
    expect([await command.ended(), command.stderr]).toEqual([130, expect.stringContaining('was not paused')]);
    await run.release();
    expect(await isPaused()).toBe(false);
  },
);
