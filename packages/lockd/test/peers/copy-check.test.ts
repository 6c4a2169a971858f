import { nodeId } from '@lockd/raft';
import { type Chance, newDisk, type SimulatedDisk } from '@lockd/raft/testing';
import { beforeEach, describe, expect, test } from 'vitest';
import type { Internet } from '../../src/testing/internet.ts';
import { addressesOf, peerAddressOf } from '../../src/testing/simulated-node.ts';
import type { VirtualTime } from '../../src/testing/virtual-time.ts';
import { type HostedNode as Node, type SimulatedHosts, simulatedHosts } from '../support/simulated-hosts.ts';

/** Longer than every timeout that ends a doubt. */
const LONG_MS = 12_000;
const AT_ONCE_MS = 100;

let time: VirtualTime;
let internet: Internet;
let chance: Chance;
let start: SimulatedHosts['start'];
let original: Node;

function copyOf({ disk }: Node): SimulatedDisk {
  const copy = newDisk(time, chance, () => 0, 'copy');
  copy.copyFrom(disk);
  return copy;
}

/** Commits an entry. */
async function recordAddress(name: string): Promise<void> {
  original.driver.proposeAddress(nodeId(name), { peer: peerAddressOf(name), client: undefined, isGiven: true });
  await time.pass(500);
}

async function addLearner(name = 'n2'): Promise<Node> {
  original.driver.proposeConfiguration([{ type: 'add-learner', node: nodeId(name) }]);
  await recordAddress(name);
  const learner = await start(name, undefined, { name, initialCluster: new Map(), join: addressesOf(['n1']) });
  await time.pass(2000);
  return learner;
}

async function outcome({ service }: Node, withinMs: number): Promise<string | null | undefined> {
  await time.pass(withinMs, () => service.isServing);
  return service.isServing ? 'serves' : service.status().reason;
}

beforeEach(async () => {
  ({ time, chance, internet, start } = simulatedHosts('copies'));
  original = await start('n1');
  await time.pass(1000);
});

describe('a copy of the data directory of an only voter', () => {
  test('does not serve while the original runs or restarts, and serves within 5 s once that is gone', async () => {
    const copy = await start('elsewhere', copyOf(original));
    expect(await outcome(copy, LONG_MS)).toMatch(/n1 already runs at n1:7201\. If this is a copy, stop it$/);
    original.kill();
    await time.pass(1500);
    original = await start('n1', original.disk);
    expect(await outcome(original, AT_ONCE_MS)).toBe('serves');
    expect(await outcome(copy, LONG_MS)).toContain('already runs');
    original.kill();
    expect(await outcome(copy, 5000)).toBe('serves');
  });

  test('does not serve beside the original if a learner that has lost its leader has no objection', async () => {
    await addLearner();
    internet.cut('n2', 'n1');
    internet.cut('n1', 'n2');
    await time.pass(5000);
    const copy = await start('elsewhere', copyOf(original));
    expect(await outcome(copy, LONG_MS)).toContain('already runs');
  });

  test('does not take its own pause for silence', async () => {
    const copy = await start('elsewhere', copyOf(original));
    await time.pass(1000);
    copy.party.process.stall(6_000_000);
    expect(await outcome(copy, LONG_MS)).toContain('already runs');
  });

  test.each(['n1', 'elsewhere'])(
    'on the host %s, a later commit of a learner stops it through silence and restarts, unless it has --moved',
    async (host) => {
      const learner = await addLearner();
      const disk = copyOf(original);
      await recordAddress('n2');
      original.kill();
      const outdated = /n2 has committed entries that it lacks\. Stop this copy.*lockd recover/;
      const copy = await start(host, disk);
      expect(await outcome(copy, LONG_MS)).toMatch(outdated);
      learner.kill();
      expect(await outcome(copy, LONG_MS)).toMatch(outdated);
      copy.kill();
      const restarted = await start(host, disk);
      expect(await outcome(restarted, LONG_MS)).toMatch(outdated);
      restarted.kill();
      expect(await outcome(await start(host, disk, { moved: true }), AT_ONCE_MS)).toBe('serves');
    },
  );

  test('does not keep a learner that has met it from following the original again', async () => {
    const learner = await addLearner();
    const disk = copyOf(original);
    await recordAddress('n2');
    original.kill();
    const copy = await start('n1', disk);
    expect(await outcome(copy, LONG_MS)).toContain('n2 has committed entries');
    copy.kill();
    original = await start('n1', original.disk);
    await time.pass(LONG_MS);
    expect(learner.driver.status()).toMatchObject({ leader: 'n1', commitIndex: original.driver.status().lastIndex });
  });

  test('makes a learner that has followed it refuse the original, which reports that', async () => {
    const learner = await addLearner();
    original.kill();
    const copy = await start('n1', copyOf(original));
    await time.pass(LONG_MS);
    copy.kill();
    original = await start('n1', original.disk);
    await time.pass(LONG_MS);
    expect(learner.driver.status().leader).toBeUndefined();
    expect(original.service.status().reason).toContain('n2 has been in contact with a newer copy');
  });

  test('asks a learner that only the last entries of its log name, and that answers late', async () => {
    const adding = addLearner();
    let disk: SimulatedDisk | undefined;
    time.in(100_000, () => {
      disk = copyOf(original);
    });
    await adding;
    original.kill();
    time.in(1_500_000, internet.refuse('n1', 'n2'));
    expect(await outcome(await start('n1', disk), LONG_MS)).toContain('n2 has committed entries');
  });

  test('catches up if the cluster has gained voters and another leader', async () => {
    await addLearner('n2');
    await addLearner('n3');
    const disk = copyOf(original);
    original.driver.proposeConfiguration(['n2', 'n3'].map((name) => ({ type: 'add-voter', node: nodeId(name) })));
    await time.pass(1000);
    original.kill();
    const { driver } = await start('n1', disk);
    await time.pass(LONG_MS);
    expect([driver.condition(), driver.status().configuration.voters.length]).toEqual(['serving', 3]);
  });

  test.each(['n1', 'elsewhere'])(
    'after a move to the host %s, serves within 5 s, and its learner follows',
    async (host) => {
      const learner = await addLearner();
      original.kill();
      const moved = await start(host, copyOf(original));
      expect(await outcome(moved, host === 'n1' ? 1000 : 5000)).toBe('serves');
      await time.pass(3000);
      expect(learner.driver.status()).toMatchObject({ leader: 'n1', commitIndex: moved.driver.status().commitIndex });
    },
  );

  test('serves within 5 s if every connection hangs, and does not wait at its next start', async () => {
    await addLearner();
    for (const host of ['n1', 'n2']) internet.cut('elsewhere', host);
    const copy = await start('elsewhere', copyOf(original));
    expect(await outcome(copy, 5000)).toBe('serves');
    copy.kill();
    expect(await outcome(await start('elsewhere', copy.disk), AT_ONCE_MS)).toBe('serves');
  });

  test('does not wait without learners, at its recorded address', async () => {
    original.kill();
    expect(await outcome(await start('n1', copyOf(original)), AT_ONCE_MS)).toBe('serves');
  });

  test('ignores a node of another cluster at its recorded address', async () => {
    original.kill();
    expect(await outcome(await start('n1'), 1000)).toBe('serves');
    expect(await outcome(await start('elsewhere', copyOf(original)), 1000)).toBe('serves');
  });

  test('ignores itself at its recorded address', async () => {
    original.kill();
    const copy = await start('elsewhere', copyOf(original));
    internet.listen('n1:7201', {
      ...copy.party,
      choose: () => '',
      onSocket: (socket) => copy.service.acceptPeer(socket),
    });
    expect(await outcome(copy, 1000)).toBe('serves');
  });

  test.each([{ hasSeats: true }, { isSingleNode: true }])('is not checked in a node of embed() (%j)', async (mode) => {
    expect(await outcome(await start('elsewhere', copyOf(original), {}, mode), AT_ONCE_MS)).toBe('serves');
  });
});
