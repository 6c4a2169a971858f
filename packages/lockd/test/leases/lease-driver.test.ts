import { withGrace } from '@lockd/client/protocol';
import type { NodeId, ProposeResult, RaftStatus } from '@lockd/raft';
import { SimulatedProcess, World } from '@lockd/raft/testing';
import { describe, expect, test } from 'vitest';
import { LeaseDriver, type LeaseDriverDependencies } from '../../src/leases/lease-driver.ts';
import { LeaseManager } from '../../src/leases/lease-manager.ts';
import { decodeCommand } from '../../src/lock-table/commands/command.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { MetricsRegistry } from '../../src/metrics/registry.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { takeTurns } from '../support/turns.ts';

/** Creates a `LeaseDriver` with a minimal main loop that calls `proposeExpiries`. */
function leaseDriver({
  propose,
  ...parts
}: Pick<LeaseDriverDependencies, 'clock' | 'leases' | 'table'> & {
  readonly propose: LeaseDriverDependencies['driver']['propose'];
}): LeaseDriver {
  const turns = takeTurns(parts.clock, () => driver.proposeExpiries());
  const driver = new LeaseDriver({
    metrics: new MetricsRegistry(),
    ...parts,
    turns,
    driver: { propose, status: () => ({}) as RaftStatus },
    route: { flushAll: () => {} },
  });
  return driver;
}

test('a leader that pauses right after its expiry timer fires expires no session whose renewal is unread in a socket', () => {
  const clock = new FakeClock();
  const table = new LockTable();
  const leases = new LeaseManager();
  table.apply([OP.open, 'quiet', 2000, 0, 0, []], 1, 1, SILENT_SINK);
  table.apply([OP.open, 'alive', 3000, 1, 0, []], 2, 1, SILENT_SINK);
  const ended: unknown[] = [];
  const driver = leaseDriver({
    clock,
    leases,
    table,
    propose: (bytes, start, ends) => {
      for (const end of ends) {
        ended.push(decodeCommand(bytes, start + 1, end)?.[1]);
        start = end;
      }
      return { type: 'accepted' } as ProposeResult;
    },
  });
  driver.onStatus({ role: 'leader', isReady: true, term: 1 } as RaftStatus);
  clock.endTurn();
  const endOfTurn = clock.endOfTurn.bind(clock);
  const late: (() => void)[] = [];
  clock.endOfTurn = (callback) => {
    late.push(callback);
  };
  clock.advance(withGrace(2000));
  clock.endOfTurn = endOfTurn;
  // Simulates a long garbage collection pause while the sockets are being read.
  clock.advance(5000);
  for (const callback of late) callback();
  expect(ended).toEqual([1]);
  leases.renewalArrived(2, 1, clock.nowMs());
  clock.advance(2000);
  expect(ended).toEqual([1]);
  driver.stop();
});

test('a completed once() job’s key that is kept for longer than the maximum setTimeout delay expires on time', () => {
  const delays: number[] = [];
  const clock = new FakeClock();
  const after = clock.after.bind(clock);
  clock.after = (delayMs, callback) => {
    delays.push(delayMs);
    return after(delayMs, callback);
  };
  const table = new LockTable();
  const keepMs = 30 * 24 * 3600 * 1000;
  table.apply([OP.open, 'n', 15_000, 0, 0, []], 1, 1, SILENT_SINK);
  table.apply([OP.acquire, 1, 1, 1, 0, 'monthly', 0], 2, 1, SILENT_SINK);
  table.apply([OP.complete, 1, 1, 2, 1, 1, 'this month', keepMs], 3, 1, SILENT_SINK);
  table.apply([OP.close, 1, 1, 3, 2], 4, 1, SILENT_SINK);
  let ends = 0;
  const driver = leaseDriver({
    clock,
    leases: new LeaseManager(),
    table,
    propose: (bytes, start, offsets) => {
      for (const end of offsets) {
        // Count only the expiry, because the lease driver also proposes `countMinute` entries.
        if (decodeCommand(bytes, start + 1, end)?.[0] === OP.endOnce) ends++;
        start = end;
      }
      return { type: 'accepted' } as ProposeResult;
    },
  });
  driver.onStatus({ role: 'leader', isReady: true, term: 1 } as RaftStatus);
  clock.advance(keepMs - 1);
  expect(ends).toBe(0);
  clock.advance(1);
  expect(ends).toBe(1);
  expect(Math.max(...delays)).toBeLessThan(2 ** 31);
  driver.stop();
});

describe('the expiry of a session', () => {
  /**
   * Returns a leader of term 1 with one session that has a TTL of 15 s. `isTaken` decides whether Raft accepts
   * proposals.
   */
  function leading(isTaken: () => boolean) {
    const clock = new FakeClock();
    const table = new LockTable();
    table.apply([OP.open, 'n', 15_000, 0, 0, []], 1, 1, SILENT_SINK);
    const proposedAtMs: number[] = [];
    const driver = leaseDriver({
      clock,
      leases: new LeaseManager(),
      table,
      propose: () => {
        proposedAtMs.push(clock.nowMs());
        return isTaken() ? ({ type: 'accepted' } as ProposeResult) : { type: 'refused', reason: 'overloaded', leader };
      },
    });
    const leader = 'n1' as NodeId;
    const status = { role: 'leader', isReady: true, term: 1 } as RaftStatus;
    driver.onStatus(status);
    return { clock, driver, status, proposedAtMs };
  }

  test('the leader proposes a session expiry again until Raft accepts it', () => {
    let hasRoom = false;
    const { clock, driver, proposedAtMs } = leading(() => hasRoom);
    clock.advance(17_620);
    hasRoom = true;
    clock.advance(60_000);
    expect(proposedAtMs).toEqual([17_500, 17_550, 17_600, 17_650]);
    driver.stop();
  });

  test('the leader proposes no session expiry during a leadership transfer, and proposes it once the transfer is aborted', () => {
    const { clock, driver, status, proposedAtMs } = leading(() => true);
    driver.onStatus({ ...status, transferringTo: 'n2' as NodeId });
    clock.advance(17_900);
    expect(proposedAtMs).toEqual([]);
    driver.onStatus(status);
    clock.advance(1000);
    expect(proposedAtMs).toEqual([17_900]);
    driver.stop();
  });
});

describe('a leader whose process is stopped and continued', () => {
  /** A leader since time 0, with two sessions of 15 s: one whose client is dead, and one that is renewed every 5 s. */
  function throttled() {
    const world = new World();
    const process = new SimulatedProcess('leader', world, { originMs: 0, ratePpm: 0 });
    const table = new LockTable();
    const leases = new LeaseManager();
    table.apply([OP.open, 'dead', 15_000, 0, 0, []], 1, 1, SILENT_SINK);
    table.apply([OP.open, 'alive', 15_000, 1, 0, []], 2, 1, SILENT_SINK);
    const proposals: { readonly session: unknown; readonly atMs: number }[] = [];
    const driver = leaseDriver({
      clock: { ...process.clock, wallMs: () => process.nowMs() },
      leases,
      table,
      propose: (bytes, start, ends) => {
        for (const end of ends) {
          proposals.push({ session: decodeCommand(bytes, start + 1, end)?.[1], atMs: process.nowMs() });
          start = end;
        }
        return { type: 'accepted' } as ProposeResult;
      },
    });
    driver.onStatus({ role: 'leader', isReady: true, term: 1 } as RaftStatus);
    let stamp = 0;
    const renew = (): void => {
      process.arrive(() => {
        leases.renewalArrived(2, ++stamp, process.nowMs());
        driver.arm();
      });
      world.in(5_000_000, renew);
    };
    world.in(5_000_000, renew);
    return { world, process, proposals };
  }

  test.each([
    [80, 20],
    [120, 30],
    [150, 20],
    [300, 30],
  ])(
    'a leader that is paused for %i ms after every %i ms of running expires only the dead client’s session, and on time (guarantee 6)',
    async (stoppedMs, runsMs) => {
      const { world, process, proposals } = throttled();
      const stop = (): void => {
        process.stall(stoppedMs * 1000);
        world.in((stoppedMs + runsMs) * 1000, stop);
      };
      world.in(0, stop);
      await world.run(60_000_000);
      expect(proposals.map(({ session }) => session)).toEqual([1]);
      expect(proposals[0]?.atMs).toBeGreaterThanOrEqual(withGrace(15_000));
      expect(proposals[0]?.atMs).toBeLessThanOrEqual(withGrace(15_000) + 2 * stoppedMs);
    },
  );

  test('a leader that is paused for longer than the session TTL expires no session whose client kept renewing (guarantee 6)', async () => {
    const { world, process, proposals } = throttled();
    world.in(1_000_000, () => process.stall(60_000_000));
    await world.run(120_000_000);
    expect(proposals).toEqual([{ session: 1, atMs: 61_000 }]);
  });
});
