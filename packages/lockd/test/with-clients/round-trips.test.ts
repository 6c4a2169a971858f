import { describe, expect, test } from 'vitest';
import { DistantNodes } from '../support/distant-nodes.ts';

/*
 * Counts sequential network hops, with every client and node one hop from all others. Between distant machines, this
 * number determines the latency.
 */

const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8];
/** The first surviving node starts an election at most this long after it detects the leader's crash. */
const LONGEST_PAUSE_MS = 30;
/** A stopping node checks once a millisecond whether it is still the leader, with a clock that rounds down. */
const LONGEST_LOOK_MS = 3;

describe('an operation', () => {
  test('a lock operation takes four network hops: client to leader, leader to follower, and back', async () => {
    const nodes = await DistantNodes.start(15);
    const [one, other] = [await nodes.connect(), await nodes.connect()];
    await nodes.pass(10_000);
    let lock = await nodes.result(one.acquire('first'));
    expect(await nodes.hopsOf(lock.release())).toBe(4);
    const granted = one.acquire('second');
    expect(await nodes.hopsOf(granted)).toBe(4);
    lock = await granted;
    const next = other.acquire('second');
    await nodes.pass(1000);
    const released = lock.release();
    expect(await nodes.hopsOf(next)).toBe(4);
    await released;
  });

  test('a lock operation takes six network hops if the client can only reach a follower', async () => {
    const nodes = await DistantNodes.start(15);
    const client = await nodes.connect(nodes.leader);
    await nodes.pass(10_000);
    const acquired = client.acquire('x');
    expect(await nodes.hopsOf(acquired)).toBe(6);
    const lock = await acquired;
    expect(await nodes.hopsOf(lock.release())).toBe(6);
  });
});

describe.each([1, 15, 75])('leader changes with hops of %i ms', (hopMs) => {
  test('after the leader crashes, a new leader serves after a single election round', async () => {
    for (const seed of SEEDS) {
      const nodes = await DistantNodes.start(hopMs, seed);
      nodes.kill(nodes.leader as string);
      // Expected hops: connection close (1), failed probe (2), pre-vote (2), vote (2), first entry (2).
      expect(await nodes.hopsUntil(() => nodes.leader !== undefined)).toBeLessThanOrEqual(9 + LONGEST_PAUSE_MS / hopMs);
    }
  });

  test('after the leader crashes, a client of the next leader resumes its session without an extra replication round', async () => {
    let fewest = Number.POSITIVE_INFINITY;
    for (const seed of SEEDS) {
      const nodes = await DistantNodes.start(hopMs, seed);
      const client = await nodes.connect();
      nodes.kill(nodes.leader as string);
      fewest = Math.min(fewest, await nodes.hopsOf(client.acquire('x')));
    }
    // Expected hops: the election (9), the response to the session's attach (1), and the acquire (4).
    expect(fewest).toBeLessThanOrEqual(14 + LONGEST_PAUSE_MS / hopMs);
  });

  test('after the leader stops gracefully, its clients connect directly to the next leader', async () => {
    for (const seed of SEEDS) {
      const nodes = await DistantNodes.start(hopMs, seed);
      const client = await nodes.connect();
      await nodes.result(client.acquire('x'));
      await nodes.pass(1000);
      const stopped = nodes.stop(nodes.leader as string);
      const hops = await nodes.hopsOf(client.acquire('y'));
      // Expected hops: leadership transfer (1), vote request (1), goodbye (1), connect (2), attach (4), acquire (4). If
      // an entry is in flight, the next leader must receive it first (2).
      expect(hops).toBeLessThanOrEqual(15 + LONGEST_LOOK_MS / hopMs);
      await nodes.result(stopped);
    }
  });
});
