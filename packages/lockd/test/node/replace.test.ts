import { renameSync, rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { until } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { replaceMember } from '../../src/cli/commands/member.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import { TestNodes } from '../support/nodes.ts';

test('lockd member replace does not mistake the damaged node, which is still running, for its replacement', async () => {
  const cluster = await TestNodes.start(3);
  onTestFinished(() => cluster.stop());
  const { clientUrl: endpoints } = await cluster.leader();
  const damaged = await cluster.follower();
  const { name } = damaged;
  // A recursive deletion would race with the files that the node creates.
  renameSync(cluster.dataDirOf(name), `${cluster.dataDirOf(name)}.lost`);
  await until('the damage to be noticed', () => damaged.status().role === 'damaged');

  const said = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => said.mockRestore());
  const replaced = replaceMember(name, new Settings({ endpoints, timeout: '40' }, {}));
  await until('its place to be free', () => said.mock.calls.some(([line]) => String(line).includes('to connect')));
  // Give the leader time to wrongly register the damaged node as the replacement.
  await delay(500);
  await cluster.stopNode(name);
  // Delete the directory again, because the damaged node may have recreated files in it.
  rmSync(cluster.dataDirOf(name), { recursive: true, force: true });
  await cluster.startNode(name);
  expect(await replaced).toBe(0);
});
