import { nodeId } from '@lockd/raft';
import { Chance } from '@lockd/raft/testing';
import { expect, test } from 'vitest';
import { ClusterNode } from '../../src/testing/cluster-node.ts';
import { Internet } from '../../src/testing/internet.ts';
import { VirtualTime } from '../../src/testing/virtual-time.ts';

const NAMES = ['n1', 'n2', 'n3'];

/** Starts three nodes in virtual time. All have `--autopilot`, except `without`. */
async function start(without?: string) {
  const time = new VirtualTime();
  const shape = { minDelayUs: 200, maxDelayUs: 900, retransmitPerMille: 0, extraDelayUs: 0 };
  const internet = new Internet(time, Chance.of(1, 'internet'), shape, { add: () => {} });
  const nodes = new Map<string, ClusterNode>();
  let seed = 0;
  const startEmpty = (name: string): void => {
    nodes.get(name)?.kill();
    const parts = { time, internet, seed: ++seed, names: NAMES, clusterLevel: undefined, autopilot: name !== without };
    nodes.set(name, new ClusterNode(name, parts));
    nodes.get(name)?.start();
  };
  for (const name of NAMES) startEmpty(name);
  await time.pass(2000);
  const leader = () => [...nodes.values()].find((node) => node.isServing)?.service;
  const voters = () => leader()?.driver.status().configuration.voters;
  const isRegistered = (name: string): boolean =>
    leader()?.driver.instanceOf(nodeId(name)) === nodes.get(name)?.service?.driver.identity()?.instanceId;
  return { time, nodes, startEmpty, leader, voters, isRegistered };
}

test('with --autopilot, a member that restarts with an empty disk is replaced, and becomes a voter again', async () => {
  const { time, startEmpty, voters, isRegistered } = await start();
  for (const name of NAMES) {
    startEmpty(name);
    await time.pass(4000);
    expect(isRegistered(name)).toBe(false);
    await time.pass(8000);
    expect(isRegistered(name)).toBe(true);
    expect(voters()).toEqual(NAMES);
  }
});

test('with --autopilot, the next leader finishes a member replacement that was interrupted after the removal', async () => {
  const { time, nodes, startEmpty, leader, voters, isRegistered } = await start();
  startEmpty('n3');
  await time.pass(10_000, () => voters()?.length === 2);
  const first = nodes.get(leader()!.name)!;
  first.kill();
  first.start();
  await time.pass(10_000);
  expect(isRegistered('n3')).toBe(true);
  expect(voters()).toEqual(NAMES);
});

test('--autopilot does not replace a member that is stopped and returns with its data', async () => {
  const { time, nodes, leader, isRegistered } = await start();
  nodes.get('n3')?.kill();
  await time.pass(40_000);
  nodes.get('n3')?.start();
  await time.pass(3000);
  expect(isRegistered('n3')).toBe(true);
  expect(leader()?.metrics()).toContain('lockd_autopilot_changes_total 0');
});

test.each(['n2', 'n3'])(
  'a member with an empty disk is not replaced automatically if the node named %s runs without --autopilot',
  { tags: 'thorough' },
  async (without) => {
    const { time, startEmpty, voters, isRegistered } = await start(without);
    startEmpty('n3');
    await time.pass(15_000);
    expect(voters()).toEqual(NAMES);
    expect(isRegistered('n3')).toBe(false);
  },
);
