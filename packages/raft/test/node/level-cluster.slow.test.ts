import { cpSync } from 'node:fs';
import { cp, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { until as poll } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { nodeId } from '../../src/core/ids.ts';
import { levelStorage } from '../../src/log/level-storage.ts';
import { type Clock, realClock } from '../../src/node/clock.ts';
import type { DriverOptions } from '../../src/node/driver-options.ts';
import { ManualClock } from '../../src/testing/clock.ts';
import { MemoryNetwork } from '../../src/testing/memory-network.ts';
import { IDS, leaderOf, openNode, propose, type TestNode } from './harness.ts';

const until = (condition: () => boolean) => poll(String(condition), condition, 25_000, 5);

/** A long election timeout, because time passes while a node opens its database or transfers a snapshot. */
const RAFT = { electionTimeoutMs: 1000 };

const TICK_MS = 20;

let clock: Clock;
let isTimeStopped: boolean;
let pendingWrites = 0;
let ticker: NodeJS.Timeout;
let root: string;
let network: MemoryNetwork;
let nodes: TestNode[];

beforeEach(async () => {
  root = await mkdtemp(path.join(tmpdir(), 'lockd-raft-'));
  // Advance the clock by a fixed amount per tick, and not during a write, so that neither a pause of the test process
  // nor a slow disk causes an election.
  const time = new ManualClock();
  clock = {
    nowMs: () => time.nowMs(),
    after: (delayMs, callback) => time.after(delayMs, callback),
    endOfTurn: (callback) => realClock.endOfTurn(callback),
  };
  isTimeStopped = false;
  let isAdvancing = false;
  ticker = setInterval(() => {
    if (isTimeStopped || isAdvancing || pendingWrites > 0) return;
    isAdvancing = true;
    void time.advance(TICK_MS).finally(() => (isAdvancing = false));
  }, TICK_MS);
  network = new MemoryNetwork(clock);
  nodes = [];
});

afterEach(async () => {
  isTimeStopped = false;
  await Promise.all(nodes.map(({ driver }) => driver.stop().catch(() => undefined)));
  clearInterval(ticker);
  await rm(root, { recursive: true, force: true });
});

function pass(ms: number): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

async function start(
  id: (typeof IDS)[number],
  options: Partial<DriverOptions> = {},
  directory = id as string,
): Promise<TestNode> {
  const storage = levelStorage(path.join(root, directory), clock);
  const persist = storage.persist.bind(storage);
  storage.persist = (duty) => {
    pendingWrites++;
    return persist(duty).finally(() => pendingWrites--);
  };
  const node = await openNode(id, { storage, clock, network }, { raft: RAFT, ...options });
  nodes.push(node);
  return node;
}

async function startAll(options: Partial<DriverOptions> = {}): Promise<TestNode> {
  await Promise.all(IDS.map((id) => start(id, options)));
  await until(() => leaderOf(nodes) !== undefined);
  return leaderOf(nodes)!;
}

/** Simulates a crash: the directory is replaced by a copy taken before the node closes its files. */
async function crash(node: TestNode): Promise<void> {
  network.detach(node.id);
  nodes = nodes.filter((other) => other !== node);
  const directory = path.join(root, node.id);
  await rm(`${directory}-copy`, { recursive: true, force: true });
  // Copy synchronously. Otherwise the node could write in between, and leave a marker file that is newer than the log.
  cpSync(directory, `${directory}-copy`, { recursive: true });
  await node.driver.stop();
  await rm(directory, { recursive: true });
  await cp(`${directory}-copy`, directory, { recursive: true });
}

describe('three nodes on LevelDB', () => {
  test('three nodes on LevelDB bootstrap, elect a leader, and apply each proposal on every node', async () => {
    const leader = await startAll();
    expect(propose(leader, 'a', 'b', 'c').type).toBe('accepted');
    await until(() => nodes.every(({ machine }) => machine.commands.length === 3));
    for (const { machine, driver } of nodes) {
      expect(machine.commands).toEqual(leader.machine.commands);
      expect(driver.clusterId()).toMatch(/^cluster-of-n/);
      expect(driver.clusterId()).toBe(leader.driver.clusterId());
    }
  });

  test('a restarted node keeps its data directory ID and its log entries, and increments its restart counter', async () => {
    const leader = await startAll();
    propose(leader, 'before');
    await until(() => nodes.every(({ machine }) => machine.commands.length === 1));
    const follower = nodes.find((node) => node !== leader)!;
    await follower.driver.stop();
    network.detach(follower.id);
    nodes = nodes.filter((node) => node !== follower);
    propose(leader, 'meanwhile');
    const again = await start(follower.id);
    expect(again.driver.identity()?.instanceId).toBe(follower.driver.identity()?.instanceId);
    expect(again.driver.identity()?.incarnation).toBe(2);
    await until(() => again.machine.texts.join() === 'before,meanwhile');
  });

  test('nothing that was committed is lost when all nodes crash at once', async () => {
    const leader = await startAll();
    const texts = Array.from({ length: 200 }, (_, number) => `c${number}`);
    for (const text of texts) {
      propose(leader, text);
      if (text.endsWith('0')) await new Promise((resolve) => setImmediate(resolve));
    }
    await until(() => leader.machine.commands.length === texts.length);
    for (const node of [...nodes]) await crash(node);
    // crash() replaces each data directory by a copy. Without `moved`, the nodes would detect that and wait.
    await startAll({ moved: true });
    await until(() => nodes.every(({ machine }) => machine.texts.join() === texts.join()));
  });

  test('stop() on the leader transfers leadership without an election timeout', async () => {
    const leader = await startAll();
    await until(() => nodes.every(({ driver }) => driver.status().commitIndex === leader.driver.status().commitIndex));
    // Stop the clock, so that no timeout can cause an election.
    isTimeStopped = true;
    await leader.driver.stop();
    network.detach(leader.id);
    nodes = nodes.filter((node) => node !== leader);
    await until(() => leaderOf(nodes) !== undefined);
  });

  test('a node with an empty data directory cannot join under the name of an existing member', async () => {
    const leader = await startAll();
    const follower = nodes.find((node) => node !== leader)!;
    propose(leader, 'a');
    await until(() => nodes.every(({ machine }) => machine.commands.length === 1));
    await pass(100);
    await follower.driver.stop();
    network.detach(follower.id);
    nodes = nodes.filter((node) => node !== follower);
    const impostor = await start(follower.id, {}, 'elsewhere');
    await until(() => /another data directory|is registered with/.test(impostor.driver.conditionReason() ?? ''));
    await pass(3 * RAFT.electionTimeoutMs);
    expect(impostor.driver.condition()).toBe('joining');
    expect(impostor.driver.status().lastIndex).toBe(0);
  });

  test.each([
    ['removed', (directory: string) => rm(directory, { recursive: true })],
    [
      'replaced by a copy',
      async (directory: string) => {
        await cp(directory, `${directory}-copy`, { recursive: true });
        await rename(directory, `${directory}-before`);
        await rename(`${directory}-copy`, directory);
      },
    ],
  ])(
    'a node whose data directory is tampered with (%s) while it runs reports the damage and stops serving',
    async (_how, change) => {
      const leader = await startAll({ minFreeBytes: 1, freeSpaceIntervalMs: 50 });
      await change(path.join(root, leader.id));
      await until(() => leader.driver.condition() === 'damaged');
      expect(leader.driver.conditionReason()).toBe('the data directory was removed or replaced while the node ran');
      await until(() => leaderOf(nodes) !== undefined);
    },
  );

  test('an initial member that starts after the bootstrap is admitted by the leader and catches up', async () => {
    await Promise.all([start(IDS[0]!, { found: true }), start(IDS[1]!)]);
    await until(() => leaderOf(nodes) !== undefined);
    propose(leaderOf(nodes)!, 'a');
    const late = await start(IDS[2]!);
    await until(() => late.machine.texts.join() === 'a');
    expect(late.driver.condition()).toBe('serving');
  });

  test('a follower that is far behind catches up from the leader’s snapshot, and restores it again after a restart', async () => {
    const options: Partial<DriverOptions> = { snapshotMinBytes: 100_000, keepLogBytes: 10_000 };
    const leader = await startAll(options);
    const follower = nodes.find((node) => node !== leader)!;
    await follower.driver.stop();
    network.detach(follower.id);
    nodes = nodes.filter((node) => node !== follower);
    const filler = 'x'.repeat(2000);
    for (let number = 0; number < 500; number++) {
      propose(leader, `${number} ${filler}`);
      if (number % 10 === 9) await until(() => leader.machine.commands.length === number + 1);
    }
    await until(() => (leader.driver.progressOf(follower.id)?.baseIndex ?? 0) > follower.driver.status().lastIndex);
    const again = await start(follower.id, options);
    await until(() => again.machine.commands.length === 500);
    expect(again.machine.restores).toBe(1);
    expect(again.machine.texts).toEqual(leader.machine.texts);
    await again.driver.stop();
    network.detach(again.id);
    nodes = nodes.filter((node) => node !== again);
    const third = await start(follower.id, options);
    await until(() => third.machine.commands.length === 500);
    expect(third.machine.restores).toBe(1);
  });

  test('a new learner joins with an empty directory and catches up', async () => {
    const leader = await startAll();
    propose(leader, 'a');
    const newcomer = nodeId('n4');
    expect(leader.driver.proposeConfiguration([{ type: 'add-learner', node: newcomer }]).type).toBe('accepted');
    const node = await start(newcomer, { initialCluster: [], seeds: IDS });
    await until(() => node.machine.texts.join() === 'a');
    expect(node.driver.status().role).toBe('learner');
  });
});
