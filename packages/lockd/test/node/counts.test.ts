import { msgpackCodec } from '@lockd/client/protocol';
import { until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { LockNode } from '../../src/node/lock-node.ts';
import { TestNodes } from '../support/nodes.ts';
import { StoppableClock } from '../support/stoppable-clock.ts';

/*
 * Guards against performance regressions by counting frames and writes, which does not depend on the machine's load.
 * The clock is stopped meanwhile, so timers cause no heartbeats, commit notifications or writes of the file that
 * records the last sync.
 */

const COUNTED = [
  'frames_received',
  'frames_sent',
  'peer_frames_sent',
  'peer_bytes_sent',
  'log_writes',
  'log_entries',
  'log_entry_bytes',
] as const;
/** Frames from before the clock stopped may still be unanswered when the count begins. */
const SETUP_FRAMES = 4;
type Counts = Record<(typeof COUNTED)[number], number>;

async function countsOf(node: LockNode): Promise<Counts> {
  const page = await (await fetch(`${node.clientUrl.replace('ws:', 'http:')}/metrics`)).text();
  const read = (name: string): number => {
    const found = new RegExp(`^lockd_${name}_total (\\d+)$`, 'm').exec(page);
    if (found === null) throw new Error(`no counter ${name}`);
    return Number(found[1]);
  };
  return Object.fromEntries(COUNTED.map((name) => [name, read(name)])) as Counts;
}

describe('frames and writes per operation, with the clock stopped', () => {
  const clock = new StoppableClock();
  let cluster: TestNodes;
  let leader: LockNode;
  let followers: LockNode[];

  beforeAll(async () => {
    cluster = await TestNodes.start(3, {}, { clock });
  }, 240_000);
  beforeEach(async () => {
    clock.go();
    leader = await cluster.leader();
    followers = [...cluster.nodes.values()].filter((node) => node !== leader);
  });
  afterAll(async () => {
    clock.go();
    await cluster.stop();
  }, 240_000);

  /** Connects `count` clients to a node, opens a session for each, and then stops the clock. */
  async function sessions(
    count: number,
    name: string,
    node: LockNode = leader,
  ): Promise<{ client: RawClient; session: number }[]> {
    const connected = [];
    for (let number = 0; number < count; number++) {
      const client = await RawClient.connect(node.clientUrl, {}, { subprotocol: msgpackCodec.subprotocol });
      connected.push({ client, session: await client.open(`${name} ${number}`) });
    }
    // A lagging follower gets the commit index from a timer, so wait for that before stopping the clock.
    await until('quiet', () => followers.every((node) => node.status().appliedIndex === leader.status().lastIndex));
    // A follower can apply an entry before it has written and acknowledged it.
    await until('the acknowledgements', () => leader.status().memberViews?.every(({ lag }) => lag === 0) === true);
    clock.stop();
    return connected;
  }

  /** Returns what `action` adds to the counters of the leader and each follower, and to the number of turns. */
  async function counted(
    action: () => Promise<void>,
  ): Promise<{ leader: Counts; followers: Counts[]; endsOfTurns: number }> {
    const nodes = [leader, ...followers];
    const before = await Promise.all(nodes.map(countsOf));
    const endsBefore = clock.endOfTurnCount;
    await action();
    // A follower may write and acknowledge an entry after it is committed, so wait for that too.
    await until('the last writes', () => nodes.every((node) => node.status().lastIndex === leader.status().lastIndex));
    await until('the acknowledgements', () => leader.status().memberViews?.every(({ lag }) => lag === 0) === true);
    const endsOfTurns = clock.endOfTurnCount - endsBefore;
    const after = await Promise.all(nodes.map(countsOf));
    const [ofLeader, ...ofFollowers] = after.map(
      (counts, node) =>
        Object.fromEntries(COUNTED.map((name) => [name, counts[name] - (before[node] as Counts)[name]])) as Counts,
    );
    return { leader: ofLeader as Counts, followers: ofFollowers, endsOfTurns };
  }

  test('each sequential lock operation costs one client frame, one append per follower and one disk write per node', async () => {
    const operations = 100;
    const [{ client, session }] = (await sessions(1, 'alone')) as [{ client: RawClient; session: number }];
    const counts = await counted(async () => {
      for (let seq = 1; seq < operations; seq += 2) {
        client.send(['acquire', session, seq, seq - 1, 'one of 20 characters', 0, null, null]);
        await client.next('granted', (message) => message[2] === seq);
        client.send(['release', session, seq + 1, seq, seq]);
        await client.next('ok', (message) => message[2] === seq + 1);
      }
    });

    expect(counts.leader.frames_received).toBe(operations);
    expect(counts.leader.frames_sent).toBe(operations);
    // One append to each follower, or fewer if a slow follower gets two entries at once. The leader may also add one
    // entry that records elapsed time.
    expect(counts.leader.peer_frames_sent).toBeLessThanOrEqual(2 * (operations + SETUP_FRAMES));
    expect(counts.leader.log_writes).toBeLessThanOrEqual(operations + 1);
    expect([operations, operations + 1]).toContain(counts.leader.log_entries);
    // The size includes the two bytes for the entry's kind and version.
    expect(counts.leader.log_entry_bytes / operations).toBeLessThanOrEqual(28);
    // The size includes the overhead of an append: offsets, previous index and term, and commit index.
    expect(counts.leader.peer_bytes_sent / counts.leader.peer_frames_sent).toBeLessThanOrEqual(80);
    for (const follower of counts.followers) {
      expect(follower.peer_frames_sent).toBeLessThanOrEqual(operations + SETUP_FRAMES);
      expect(follower.log_writes).toBeLessThanOrEqual(operations + 1);
      expect(follower.frames_sent).toBe(0);
    }
    // The leader needs one turn for the request and one for the commit. A follower needs one for the append, and one
    // after its write only if the next append has arrived meanwhile.
    expect(counts.endsOfTurns / operations).toBeLessThanOrEqual(5);
  }, 240_000);

  test('an operation through a follower completes without a timer, because the leader sends the commit index immediately', {
    tags: 'thorough',
  }, async () => {
    const operations = 40;
    const follower = followers[0] as LockNode;
    const [{ client, session }] = (await sessions(1, 'afar', follower)) as [{ client: RawClient; session: number }];
    const counts = await counted(async () => {
      for (let seq = 1; seq < operations; seq += 2) {
        client.send(['acquire', session, seq, seq - 1, 'from a follower', 0, null, null]);
        await client.next('granted', (message) => message[2] === seq);
        client.send(['release', session, seq + 1, seq, seq]);
        await client.next('ok', (message) => message[2] === seq + 1);
      }
    });

    // The leader may append one extra entry with a timestamp.
    expect([operations, operations + 1]).toContain(counts.leader.log_entries);
    // Per operation, the leader sends the entry to both followers, and the commit index to the client's follower.
    expect(counts.leader.peer_frames_sent).toBeLessThanOrEqual(3 * operations + SETUP_FRAMES);
    // Per operation, the client's follower forwards the command, and acknowledges the append and the commit.
    expect(counts.followers[0]?.peer_frames_sent).toBeLessThanOrEqual(3 * operations + SETUP_FRAMES);
    expect(counts.followers[1]?.peer_frames_sent).toBeLessThanOrEqual(operations + SETUP_FRAMES);
  });

  test('256 concurrent operations on eight connections are batched into a few writes and frames', {
    tags: 'thorough',
  }, async () => {
    const rounds = 10;
    const perClient = 32;
    const clients = await sessions(8, 'together');
    const counts = await counted(async () => {
      for (let round = 0; round < rounds; round++) {
        const kind = round % 2 === 0 ? 'acquire' : 'release';
        for (const { client, session } of clients) {
          const first = round * perClient + 1;
          client.send(
            ...Array.from({ length: perClient }, (_, number) =>
              kind === 'acquire'
                ? ['acquire', session, first + number, first - 1, `${session}/${number}`, 0, null, null]
                : ['release', session, first + number, first - 1, first + number - perClient],
            ),
          );
        }
        const answer = kind === 'acquire' ? 'granted' : 'ok';
        for (const { client } of clients) for (let number = 0; number < perClient; number++) await client.next(answer);
      }
    });

    const operations = rounds * clients.length * perClient;
    expect(counts.leader.frames_received).toBe(rounds * clients.length);
    // The responses of one turn share a frame. Allow two frames per client and test round, because the leader may read
    // a round's requests in more than one turn.
    expect(counts.leader.frames_sent).toBeLessThanOrEqual(2 * rounds * clients.length);
    // The leader may append one extra entry with a timestamp.
    expect([operations, operations + 1]).toContain(counts.leader.log_entries);
    expect(operations / counts.leader.log_writes).toBeGreaterThanOrEqual(64);
    expect(counts.leader.peer_frames_sent).toBeLessThanOrEqual(2 * 4 * rounds);
    for (const follower of counts.followers) {
      expect(operations / follower.log_writes).toBeGreaterThanOrEqual(64);
      expect(follower.peer_frames_sent).toBeLessThanOrEqual(4 * rounds);
    }
    expect(counts.leader.peer_bytes_sent / operations / 2).toBeLessThanOrEqual(36);
  });
});
