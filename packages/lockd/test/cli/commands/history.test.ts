import { lockd } from '@lockd/testkit';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { TestNodes } from '../../support/nodes.ts';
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
