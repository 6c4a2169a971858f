import { connect } from '@lockd/client';
import { lockd } from '@lockd/testkit';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { TestNodes } from '../../support/nodes.ts';
import { runMain } from '../../support/run-main.ts';
import { skipStalls } from '../../support/stoppable-clock.ts';

beforeEach(skipStalls);

test('lockd history names a node that is down, and blames no version', { tags: 'thorough' }, async () => {
  const nodes = await TestNodes.start(3);
  onTestFinished(() => nodes.stop());
  const { clientUrl } = await nodes.leader();
  const { name } = await nodes.follower();
  await nodes.stopNode(name);
  const { stdout } = await lockd('history', 'job', '--endpoints', clientUrl);
  expect(stdout).toContain(`The records of ${name} are missing. To see which nodes respond, run lockd status.\n`);
});

test('lockd history --lost lists the losses of all locks without a name, and of one lock with it', async () => {
  const nodes = await TestNodes.start(1);
  onTestFinished(() => nodes.stop());
  const { clientUrl } = await nodes.leader();
  const options = { endpoints: [clientUrl], onReleaseError: () => {} };
  const [client, other] = [await connect(options), await connect(options)];
  for (const each of [client, other]) onTestFinished(() => each.close({ force: true }));
  for (const name of ['job/1', 'job/10']) {
    await client.acquire(name);
    await other.acquire(name, { steal: true });
  }
  const history = (...args: string[]) => runMain('history', ...args, '--endpoints', clientUrl);
  const listed = async () => (await history('--lost')).stdout.match(/job\/\d+/g);
  await expect.poll(listed).toEqual(['job/10', 'job/1']);
  expect((await history('--lost', 'job/1')).stdout.match(/lost: taken by force/g)).toHaveLength(1);
  expect(await history()).toMatchObject({ code: 64, stderr: expect.stringContaining('lockd history --lost') });
});

test.each([
  [3, expect.stringContaining('Until the cluster has reached level 4')],
  [4, ''],
])('lockd history --lost says whether losses can be missing at level %i', async (clusterLevel, stderr) => {
  const nodes = await TestNodes.start(1, { clusterLevel });
  onTestFinished(() => nodes.stop());
  const leader = await nodes.leader();
  await expect.poll(() => leader.status().level).toBe(clusterLevel);
  expect(await runMain('history', '--lost', '--endpoints', leader.clientUrl)).toMatchObject({ code: 0, stderr });
});
