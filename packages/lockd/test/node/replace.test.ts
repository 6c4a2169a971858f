import { renameSync, rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { freePorts, until } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { replaceMember } from '../../src/cli/commands/member.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import { TestNodes } from '../support/nodes.ts';
import { runMain } from '../support/run-main.ts';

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

test('lockd member replace fails if the old node rejoins instead of one at the new address, and its advice works', {
  tags: 'thorough',
}, async () => {
  const cluster = await TestNodes.start(3);
  onTestFinished(() => cluster.stop());
  const { clientUrl } = await cluster.leader();
  const { name } = await cluster.follower();
  const [port] = (await freePorts(1)) as [number];
  const peer = `127.0.0.1:${port}`;
  const lockd = (...args: string[]) => runMain(...args, '--endpoints', clientUrl);
  const listed = async () =>
    JSON.parse((await lockd('member', 'list', '-o', 'json')).stdout).members.find(
      (member: { name: string }) => member.name === name,
    );
  await until('its registration', async () => (await listed()).instance !== null);
  const old = await listed();

  expect(await lockd('member', 'replace', name, '--peer', peer)).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining(`the node with the old data directory still runs at ${old.peer}`),
  });
  expect(await listed()).toMatchObject({ role: 'voter', instance: old.instance, peer: old.peer, isReadmitted: true });
  expect((await lockd('member', 'replace', name, '--learner')).stderr).toContain('was still connected, and may rejoin');

  await until('its return', async () => (await listed()).instance !== null);

  await cluster.stopNode(name);
  await cluster.startNode(name, {
    dataDir: cluster.dataDirOf('new'),
    listenPeer: { host: '127.0.0.1', port },
    advertisePeer: peer,
  });
  expect(await lockd('member', 'replace', name, '--peer', peer)).toMatchObject({
    code: 0,
    stdout: `${name} is a voter again, with a new data directory.\n`,
  });
});
