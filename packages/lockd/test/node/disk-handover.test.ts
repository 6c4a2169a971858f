import type { NodeId, RaftStatus } from '@lockd/raft';
import type * as RaftNode from '@lockd/raft/node';
import type { LogStorage, NodeCondition } from '@lockd/raft/node';
import { until } from '@lockd/testkit';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { DiskHandover } from '../../src/node/disk-handover.ts';
import type { Clock } from '../../src/support/clock.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { TestNodes } from '../support/nodes.ts';

/** The name of the node whose disk is almost full. */
let fullNode: string | undefined;
vi.mock('@lockd/raft/node', async (original) => {
  const raft = await original<typeof RaftNode>();
  const levelStorage = (directory: string, clock: Clock): LogStorage => {
    const storage = raft.levelStorage(directory, clock);
    const measure = storage.freeBytes.bind(storage);
    storage.freeBytes = async () =>
      fullNode !== undefined && directory.includes(`/${fullNode}/`) ? 100 * 1024 * 1024 : await measure();
    return storage;
  };
  return { ...raft, levelStorage };
});

test("leadership moves to a node with free space when the leader's disk fills up", async () => {
  const cluster = await TestNodes.start(3);
  try {
    const before = await cluster.leader();
    fullNode = before.name;
    await until('another leader', async () => (await cluster.leader()) !== before);
    expect(before.status().role).toBe('disk-full');
  } finally {
    fullNode = undefined;
    await cluster.stop();
  }
});

const voters = ['n1', 'n2', 'n3'] as NodeId[];

describe('a leader whose disk is almost full', () => {
  const clock = new FakeClock();
  let leader: NodeId;
  let full: Set<string>;
  let silent: Set<string>;
  let moves: number;
  let nodes: Map<NodeId, DiskHandover>;

  beforeEach(() => {
    leader = 'n1' as NodeId;
    full = new Set();
    silent = new Set();
    moves = 0;
    const make = (self: NodeId): DiskHandover =>
      new DiskHandover({
        self,
        clock,
        electionTimeoutMs: 500,
        driver: {
          status: () =>
            ({
              role: leader === self ? 'leader' : 'follower',
              isReady: leader === self,
              transferringTo: undefined,
              configuration: { voters },
            }) as unknown as RaftStatus,
          condition: (): NodeCondition => (full.has(self) ? 'disk-full' : 'serving'),
          progressOf: (node) => ({ lastHeardMs: clock.nowMs() - (silent.has(node) ? 1000 : 10) }) as never,
          transferLeadership: (to) => {
            leader = to;
            moves++;
          },
        },
      });
    nodes = new Map(voters.map((name) => [name, make(name)]));
  });

  /** Runs the check on all nodes until no more transfers happen. */
  function settle(): void {
    for (let before = -1; before !== moves;) {
      before = moves;
      for (const node of nodes.values()) node.check();
      if (moves > 100) throw new Error('the office goes round without end');
    }
  }

  test('leadership moves on from leaders with a full disk until it reaches a node with free space', () => {
    settle();
    expect(leader).toBe('n1');
    full = new Set(['n1', 'n2']);
    settle();
    expect(leader).toBe('n3');
  });

  test('a leader with a full disk does not transfer leadership to an unreachable node', () => {
    full = new Set(['n1']);
    silent = new Set(['n2']);
    settle();
    expect(leader).toBe('n3');
  });

  test('a leader with a full disk transfers leadership as soon as a node with free space becomes reachable', () => {
    full = new Set(['n1', 'n2']);
    silent = new Set(['n3']);
    settle();
    expect(leader).toBe('n1');
    silent.clear();
    clock.advance(2000);
    expect(leader).toBe('n3');
  });

  test('leadership stops moving between nodes if all of their disks are full', () => {
    full = new Set(voters);
    settle();
    expect(moves).toBeLessThanOrEqual(6);
  });
});
