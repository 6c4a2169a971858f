import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { afterEach, describe, expect, test } from 'vitest';
import { upgradedSince } from '../../src/cluster/upgrade-record.ts';
import { BASE_LEVEL, LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { askAdmin } from '../support/ask-admin.ts';
import { TestNodes } from '../support/nodes.ts';

let cluster: TestNodes | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

const levels = (nodes: TestNodes): (number | undefined)[] =>
  [...nodes.nodes.values()].map((node) => node.status().level);

describe('the cluster level', () => {
  test('a new cluster gets the latest feature level that all initial members support', async () => {
    cluster = await TestNodes.start(3);
    const nodes = cluster;
    await until('the latest level', () => levels(nodes).every((level) => level === LATEST_LEVEL) || undefined);
  });

  test('--cluster-level pins the level, which rises when the last pin is gone, and a node that is still pinned is then refused', {
    tags: 'thorough',
  }, async () => {
    cluster = await TestNodes.start(3, { clusterLevel: BASE_LEVEL });
    const nodes = cluster;
    const client = await RawClient.connect((await nodes.leader()).clientUrl);
    await client.open('used');
    const held = await askAdmin((await nodes.leader()).clientUrl, 'finish-upgrade');
    expect(held).toMatchObject({ ok: false, message: expect.stringMatching(/^--cluster-level pins n\d at level 3/) });
    for (const name of ['n1', 'n2']) {
      await nodes.stopNode(name);
      await nodes.startNode(name, { clusterLevel: LATEST_LEVEL });
    }
    await until('n3 is seen', async () => {
      const answer = await askAdmin((await nodes.leader()).clientUrl, 'finish-upgrade');
      return answer.ok ? undefined : answer['reason'] === 'not-upgraded' || undefined;
    });
    expect(levels(nodes)).toEqual([BASE_LEVEL, BASE_LEVEL, BASE_LEVEL]);

    await nodes.stopNode('n3');
    await nodes.startNode('n3', { clusterLevel: LATEST_LEVEL });
    await until('the level', () => levels(nodes).every((level) => level === LATEST_LEVEL) || undefined);

    await nodes.stopNode('n3');
    const late = await nodes.startNode('n3', { clusterLevel: BASE_LEVEL });
    const reason = await until('a refusal', () => late.status().reason ?? undefined);
    expect(reason).toMatch(new RegExp(`the cluster is at level ${LATEST_LEVEL}.*start n3 without --cluster-level`));
    client.close();
  });
});

describe('the recorded time of an upgrade', () => {
  test("the stored time of a node's upgrade is reset by a rollback, by a further upgrade, and by a clock that went back", async () => {
    using temporary = mkdtempDisposableSync(join(tmpdir(), 'lockd-upgraded-'));
    const directory = temporary.path;
    expect(await upgradedSince(directory, 2, 5, 1000)).toBe(1000);
    expect(await upgradedSince(directory, 2, 6, 2000)).toBe(1000);
    // The third argument counts the node's starts. Skipping 7 simulates one start by a program of a lower level, which
    // does not write upgraded.json.
    expect(await upgradedSince(directory, 2, 8, 3000)).toBe(3000);
    expect(await upgradedSince(directory, 3, 9, 4000)).toBe(4000);
    // If the clock was set back, the elapsed time is unknown.
    expect(await upgradedSince(directory, 3, 10, 500)).toBe(500);
    expect(JSON.parse(readFileSync(join(directory, 'upgraded.json'), 'utf8'))).toMatchObject({ level: 3 });
  });
});
