import type { LockClient } from '@lockd/client';
import { describe, expect, test, vi } from 'vitest';
import { decodeCommand } from '../../src/lock-table/commands/command.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import type { NodeService } from '../../src/node/node-service.ts';
import {
  decodeRecord,
  encodeRecord,
  type Moment,
  momentAfter,
  type ServingRecord,
} from '../../src/this-machine/serving-record.ts';
import { type Host, SimulatedMachine } from '../leases/simulated-machine.ts';

const HOUR_MS = 3_600_000;

/** Starts a process with an embedded node, and waits for `work` to finish. The caller must kill the process. */
async function start<Result>(
  machine: SimulatedMachine,
  work: (locks: LockClient) => Promise<Result>,
  ignoresRecord = false,
): Promise<{ host: Host; result: Result }> {
  const host = await machine.startHost(ignoresRecord);
  return { host, result: await machine.finish(machine.connect(host.process, 15_000).then(work)) };
}

/** Starts a process with an embedded node, and kills it as soon as `work` has finished. */
async function run<Result>(
  machine: SimulatedMachine,
  work: (locks: LockClient) => Promise<Result>,
  ignoresRecord = false,
): Promise<Result> {
  const { host, result } = await start(machine, work, ignoresRecord);
  machine.killHost(host);
  return result;
}

/** The number of log indexes that the starts of the node have skipped. */
function skippedBy({ service }: Host): number {
  return service?.driver.gaps().size ?? Number.NaN;
}

async function isFree(locks: LockClient): Promise<boolean> {
  const lock = await locks.tryLock('job');
  await lock?.release();
  return Boolean(lock);
}

/** Returns a simulated machine on which a process has just been killed while it held the lock `job`. */
async function afterKill(isLinux = true): Promise<SimulatedMachine> {
  const machine = new SimulatedMachine(1, isLinux);
  await run(machine, (locks) => locks.acquire('job'));
  return machine;
}

/** Starts a short-lived process every `intervalMs`, and returns how long it takes until one can acquire `job`. */
async function msUntilFree(machine: SimulatedMachine, intervalMs: number): Promise<number> {
  const startMs = machine.nowMs;
  do await machine.pass(intervalMs);
  while (!(await run(machine, isFree)) && machine.nowMs < startMs + 100 * intervalMs);
  return machine.nowMs - startMs;
}

describe('downtime between scripts on one machine', () => {
  test.each([
    { uptime: 'hundredths of a second', isLinux: true, latestMs: 19_500 },
    { uptime: 'whole seconds', isLinux: false, latestMs: 23_500 },
  ])(
    'a killed process’s lock expires on time although the single embedded node runs only in short bursts (uptime measured in $uptime)',
    async ({ isLinux, latestMs }) => {
      const freeMs = await msUntilFree(await afterKill(isLinux), 700);
      expect(freeMs).toBeGreaterThan(17_500);
      expect(freeMs).toBeLessThan(latestMs);
    },
  );

  test('if a session expires while the single node is down, lockDelay counts from that expiry and not from the restart', async () => {
    const machine = new SimulatedMachine(1);
    await run(machine, async (locks) => [await locks.acquire('job', { lockDelay: '1m' }), await isFree(locks)]);
    await machine.pass(76_000);
    expect(await run(machine, isFree)).toBe(false);
    await machine.pass(6000);
    expect(await run(machine, isFree)).toBe(true);
  });

  test('a killed waiter whose wait timed out while the single node was down does not get the lock after the restart', async () => {
    const machine = await afterKill();
    await run(machine, async (locks) => {
      locks.keyed.acquire('job', { lease: '24h', wait: '30s' }).catch(() => {});
      await locks.keyed.acquire('other', { lease: '1s' });
    });
    await machine.pass(HOUR_MS);
    expect(await run(machine, isFree)).toBe(true);
  });

  test.each([
    ['a session', {}, 17_500],
    ['a lease', { lease: 3000 }, 3500],
  ])(
    'if a lock’s time limit (%s) expires while a single-node cluster is down, lockDelay counts from that expiry, even if an unrelated wait timed out later',
    async (_, options, heldMs) => {
      const machine = new SimulatedMachine(1);
      await run(machine, async (locks) => {
        await locks.keyed.acquire('other', { lease: '1h' });
        locks.keyed.acquire('other', { lease: '1h' }).catch(() => {});
        locks.keyed.acquire('other', { lease: '1h' }).catch(() => {});
        await locks.acquire('job', { ...options, lockDelay: '1m' });
        await isFree(locks);
      });
      await machine.pass(heldMs + 59_000);
      expect(await run(machine, isFree)).toBe(false);
      await machine.pass(9000);
      expect(await run(machine, isFree)).toBe(true);
    },
  );

  test('if a waiter times out while a single-node cluster is down, the lease of the waiter that it had blocked counts from the restart', async () => {
    const machine = new SimulatedMachine(1);
    await run(machine, async (locks) => {
      await locks.keyed.acquire('job', { lease: '30s', mode: 'shared' });
      locks.keyed.acquire('job', { lease: '1h', wait: '20s' }).catch(() => {});
      locks.keyed.acquire('job', { lease: '1m', wait: '30s', mode: 'shared' }).catch(() => {});
      await locks.keyed.acquire('other', { lease: '1s' });
    });
    await machine.pass(24_000);
    expect(24_000 + (await msUntilFree(machine, 4000))).toSatisfy((ms: number) => ms > 98_000 && ms < 106_000);
  });

  test('a sessionless lock that is extended just before it expires keeps the extension after the only node is killed and restarted', async () => {
    const machine = new SimulatedMachine(1);
    const { key } = await run(machine, (locks) => locks.keyed.acquire('job', { lease: '6m' }));
    await machine.pass(415_000);
    await run(machine, (locks) => locks.keyed.extend('job', key, '30s'));
    const freeMs = await msUntilFree(machine, 8000);
    expect(freeMs).toBeGreaterThan(35_000);
    expect(freeMs).toBeLessThan(70_000);
  });

  test('a single-node cluster records long downtime in its log, so that the downtime counts toward minHold even for a node that ignores the serving record', async () => {
    const machine = new SimulatedMachine(1);
    await run(machine, async (locks) => (await locks.acquire('job', { minHold: '10h' })).release());
    await machine.pass(10 * HOUR_MS - 10_000);
    const { host, result } = await start(machine, isFree);
    await machine.pass(100);
    expect([result, host.service?.driver.snapshotCounters.made]).toEqual([false, 1]);
    machine.killHost(host);
    const old = await start(machine, (locks) => locks.acquire('job', { wait: '20s' }), true);
    expect(old.result.held).toBe(true);
  });

  test('a restarted single node writes no log entries to account for its downtime if every lease expired while it was down', async () => {
    const machine = new SimulatedMachine(1);
    const lock = await run(machine, (locks) => locks.keyed.acquire('job', { lease: '10h' }));
    await machine.pass(24 * HOUR_MS);
    const { host, result } = await start(machine, (locks) => locks.keyed.acquire('job', { lease: '10h', wait: 0 }));
    expect(result.token - lock.token - skippedBy(host)).toBeLessThan(30);
  });

  test('a restarted single node writes no log entries to account for its downtime if every stored once() key expired while it was down', async () => {
    const machine = new SimulatedMachine(1);
    const job = async (locks: LockClient): Promise<number> => {
      let token = 0;
      await locks.once('job', { key: 'key', keep: '1h' }, (lock) => {
        token = lock.token;
      });
      await locks.close();
      return token;
    };
    const first = await run(machine, job);
    await machine.pass(30 * 24 * HOUR_MS);
    const { host, result } = await start(machine, job);
    expect(result - first - skippedBy(host)).toSatisfy((entries: number) => entries > 0 && entries < 30);
  });

  test.each([
    ['one long gap', 1],
    ['many short gaps', 10],
  ])(
    'a restarted single node takes a snapshot after it has written log entries for a long downtime (%s), so that later starts need not replay them',
    async (_, gaps) => {
      const machine = new SimulatedMachine(1);
      await run(machine, (locks) => locks.once('job', { key: 'key', keep: '30d' }, () => {}));
      for (let gap = 0; gap < gaps; gap++) {
        await machine.pass((240 * HOUR_MS) / gaps);
        const { host } = await start(machine, isFree);
        await machine.pass(100);
        machine.killHost(host);
      }
      const { service } = await machine.startHost();
      const { lastIndex } = service?.driver.status() ?? { lastIndex: Number.NaN };
      expect(lastIndex - (service?.driver.snapshotIndex() ?? 0)).toBeLessThan(10_000);
    },
  );

  test('a restarted single node retries an overdue expiry after a pause if Raft refuses it, as on a full disk', async () => {
    const machine = await afterKill();
    await machine.pass(HOUR_MS);
    const host = await machine.startHost();
    const { driver } = host.service as NodeService;
    const accept = driver.propose.bind(driver);
    const propose = vi.spyOn(driver, 'propose');
    const roomAtMs = machine.nowMs + 1000;
    propose.mockImplementation((...args) =>
      machine.nowMs < roomAtMs && propose.mock.calls.length < 1000
        ? { type: 'refused', reason: 'overloaded', leader: undefined }
        : accept(...args),
    );
    expect(await machine.finish(machine.connect(host.process, 15_000).then(isFree))).toBe(true);
    expect(propose.mock.calls.length).toBeLessThan(100);
  });

  test('a restarted single node does not busy-loop if a lease expires while overdue expiries are being written', async () => {
    const machine = new SimulatedMachine(1);
    await run(machine, async (locks) => [
      await locks.acquire('other'),
      await locks.keyed.acquire('job', { lease: '17s' }),
    ]);
    await machine.pass(19_000);
    const host = await machine.startHost();
    const { driver } = host.service as NodeService;
    const accept = driver.propose.bind(driver);
    vi.spyOn(driver, 'propose').mockImplementationOnce((...args) => {
      machine.disk.holdSyncs();
      return accept(...args);
    });
    const stepLimit = machine.world.steps + 2000;
    await machine.pass(6000, () => machine.world.steps >= stepLimit);
    expect(machine.world.steps).toBeLessThan(stepLimit);
    machine.disk.releaseSyncs();
    await machine.pass(100);
    expect(host.table?.isTaken('job')).toBe(false);
  });

  test('a machine suspend between an acquire and its response does not count toward minHold', async () => {
    const machine = new SimulatedMachine(1);
    const { host, result: locks } = await start(machine, async (client) => client);
    await machine.finish(locks.keyed.acquire('something that ages', { lease: '1h' }));
    machine.disk.holdSyncs();
    const acquiring = locks.acquire('job', { minHold: '10s' });
    await machine.pass(10);
    await machine.sleep(9000);
    machine.disk.releaseSyncs();
    await machine.finish(acquiring.then((lock) => lock.release()));
    machine.killHost(host);
    expect(await msUntilFree(machine, 1000)).toBeGreaterThan(10_000);
  });

  test('if the machine is suspended just as a deadlock is broken, the suspended time does not count toward the minHold of the resulting grant', async () => {
    const machine = new SimulatedMachine(1);
    const { host, result: locks } = await start(machine, async (client) => client);
    await machine.finish(locks.keyed.acquire('something that ages', { lease: '1h' }));
    const { driver } = host.service as NodeService;
    const accept = driver.propose.bind(driver);
    let isAsleep = false;
    vi.spyOn(driver, 'propose').mockImplementation((bytes, ...rest) => {
      if (decodeCommand(bytes, 1)?.[0] === OP.breakDeadlock) {
        host.process.suspend(9_000_000);
        isAsleep = true;
      }
      return accept(bytes, ...rest);
    });
    // A reader of `job` and a writer deadlock. Aborting the writer lets a second reader acquire `job`.
    const pause = (): Promise<void> => new Promise((resolve) => host.process.clock.after(100, resolve));
    const writer = locks.withLock('other', () => pause().then(() => locks.withLock('job', () => {})));
    const reader = locks.withLock('job', { mode: 'shared' }, () => locks.withLock('other', () => {}));
    const settled = Promise.allSettled([writer, reader]);
    await machine.pass(200);
    await machine.finish(locks.acquire('job', { mode: 'shared', minHold: '10s' }).then((lock) => lock.release()));
    await machine.finish(settled);
    machine.killHost(host);
    expect(isAsleep).toBe(true);
    expect(await msUntilFree(machine, 1000)).toBeGreaterThan(10_000);
  });

  test.each<[string, (machine: SimulatedMachine) => unknown]>([
    ['a node that ignores the serving record ran in between', (machine) => run(machine, isFree, true)],
    ['the data directory is a copy, or on another host', (machine) => Object.assign(machine, { home: 'elsewhere' })],
    ['its downtime tracking file is missing', (machine) => Object.assign(machine, { record: undefined })],
    [
      'its downtime tracking file is damaged',
      (machine) => Object.assign(machine, { record: machine.record?.replace('{', '{ ') }),
    ],
    ['another host has the same name', (machine) => Object.assign(machine, { boots: 7, bootMs: -9 * HOUR_MS })],
  ])(
    'a restarted single node does not deduct unmeasurable downtime from session TTLs (case: %s), but deducts later downtime',
    async (_, disturb) => {
      const machine = await afterKill();
      await disturb(machine);
      await machine.pass(HOUR_MS);
      expect(await run(machine, isFree)).toBe(false);
      await machine.pass(20_000);
      expect(await run(machine, isFree)).toBe(true);
    },
  );

  test.each([
    ['within one boot', true, 'second directory', false, true],
    ['with a copy of the directory', true, 'second copy', false, false],
    ['after a reboot', true, 'second directory', true, false],
    ['without a boot ID', false, 'second directory', false, false],
  ])('downtime counts under another host name only within one boot (%s)', async (_, isLinux, home, reboots, counts) => {
    const machine = Object.assign(new SimulatedMachine(1, isLinux), { home: 'first directory' });
    await run(machine, (locks) => locks.keyed.acquire('job', { lease: '10s' }));
    if (reboots) await machine.reboot(HOUR_MS, true);
    machine.home = home;
    await machine.pass(HOUR_MS);
    expect(await run(machine, isFree)).toBe(counts);
  });

  test('after a reboot, a single node counts only the time since boot toward the expiry of a session', async () => {
    const machine = await afterKill();
    await machine.reboot(HOUR_MS, true);
    await machine.pass(10_000);
    expect(await run(machine, isFree)).toBe(false);
    await machine.pass(10_000);
    expect(await run(machine, isFree)).toBe(true);
  });

  test('a session on a single node does not expire early if a reboot loses the saved times of its renewals', async () => {
    const machine = new SimulatedMachine(1);
    await start(machine, (locks) => locks.acquire('job'));
    const { record } = machine;
    await machine.pass(13_000);
    const later = machine.record;
    await machine.reboot(0);
    // Simulate a reboot that lost the latest renewals: combine the newest downtime tracking file with session renewal
    // times that are 13 s older.
    const [first, last] = [record, later].map((text) => decodeRecord(text ?? '') as ServingRecord);
    machine.record = encodeRecord({ ...(last as ServingRecord), sessions: (first as ServingRecord).sessions });
    await machine.pass(14_000);
    expect(await run(machine, isFree)).toBe(false);
  });

  test.each([true, false])(
    'a session outlasts a power loss, whichever version of the serving record is left (Linux: %s)',
    async (isLinux) => {
      for (let kept = 0, count = 1; kept < count; kept++) {
        const machine = await afterKill(isLinux);
        await machine.pass(HOUR_MS);
        await start(machine, (locks) => locks.acquire('job'));
        const versions = machine.recordVersions;
        count = versions.length;
        await machine.reboot(0);
        machine.record = versions[kept];
        await machine.pass(10_000);
        expect(await run(machine, isFree), `version ${kept}`).toBe(false);
      }
    },
  );

  test('downtime tracking adds no disk syncs to a process that embeds a single node and acquires one lock', async () => {
    const syncsOf = async (ignoresRecord: boolean): Promise<number> => {
      const machine = new SimulatedMachine(1);
      const script = (locks: LockClient): Promise<void> => isFree(locks).then(() => locks.close());
      await run(machine, script, ignoresRecord);
      await machine.pass(HOUR_MS);
      const { host } = await start(machine, script, ignoresRecord);
      return host.service?.driver.writeCounters.writes ?? Number.NaN;
    };
    expect(await syncsOf(false)).toBeLessThanOrEqual(await syncsOf(true));
  });

  test('a single node that cannot write its downtime tracking file deletes the file, keeps serving, and writes it again later', async () => {
    const machine = await afterKill();
    const { result: locks } = await start(machine, async (client) => client);
    machine.canWrite = false;
    await machine.pass(2000);
    expect(await machine.finish(locks.tryLock('other'))).toBeTruthy();
    expect(machine.record).toBeUndefined();
    machine.canWrite = true;
    await machine.pass(2000);
    await machine.finish(isFree(locks));
    expect(decodeRecord(machine.record ?? '')).toBeDefined();
  });

  test('a single node that can neither write nor delete its downtime tracking file stops, and the next node serves', async () => {
    const machine = await afterKill();
    const { host } = await start(machine, isFree);
    Object.assign(machine, { canWrite: false, canRemove: false });
    await expect(machine.pass(10_000)).rejects.toThrow('can be neither updated nor deleted (EROFS)');
    machine.killHost(host);
    expect(await run(machine, isFree)).toBe(false);
  });
});

describe('a waiter that outlives a slow takeover', () => {
  /** The host holds `job` with a TTL of 2 s, and is killed once `wait` has queued a call of another process. */
  async function waiting<Result>(wait: (locks: LockClient) => Promise<Result>, waiterTtlMs = 60_000, leases = 0) {
    const machine = new SimulatedMachine(1);
    const host = await machine.startHost();
    await machine.finish(machine.connect(host.process, 2000).then((locks) => locks.acquire('job')));
    const process = machine.startProcess();
    const waiter = await machine.finish(machine.connect(process, waiterTtlMs));
    const lease = (): Promise<unknown> => waiter.keyed.acquire(`other ${leases--}`, { lease: '1h' });
    while (leases > 0) await machine.finish(Promise.all(Array.from({ length: 200 }, lease)));
    const granted = wait(waiter);
    await machine.finish(isFree(waiter));
    expect(host.table?.counters().waiting).toBe(1);
    machine.killHost(host);
    await machine.pass(20_000);
    return { machine, process, granted };
  }

  /** Starts a host whose first write of expiries takes `stallMs`. */
  async function takeOver(machine: SimulatedMachine, stallMs: number): Promise<Host> {
    const host = await machine.startHost();
    const { driver } = host.service as NodeService;
    const accept = driver.propose.bind(driver);
    const propose = vi.spyOn(driver, 'propose').mockImplementationOnce((...args) => {
      machine.disk.holdSyncs();
      return accept(...args);
    });
    await machine.pass(1000, () => propose.mock.calls.length > 0);
    await machine.pass(stallMs);
    machine.disk.releaseSyncs();
    await machine.pass(1000, () => host.table?.counters().waiting === 0);
    return host;
  }

  describe.each([0, 12_000])('whose expiries take %i ms to write', (stallMs) => {
    test.each([
      { option: 'minHold', lastsMs: 12_000, hosts: 1 },
      { option: 'minHold', lastsMs: 12_000, hosts: 2 },
      { option: 'lease', lastsMs: 14_000, hosts: 1 },
      { option: 'maxHold', lastsMs: 14_000, hosts: 2 },
    ])('gets its whole $option, under $hosts hosts (guarantee 6)', async ({ option, lastsMs, hosts }) => {
      const { machine, process, granted } = await waiting((locks) =>
        locks.acquire('job', { [option]: '12s', wait: '5m' }),
      );
      // Only the server may end a lease or `maxHold` here.
      if (option !== 'minHold') process.stall(120e6);
      let host = await takeOver(machine, stallMs);
      const grantedMs = machine.nowMs;
      if (option === 'minHold') await machine.finish(granted.then((lock) => lock.release()));
      if (hosts === 2) {
        await machine.pass(100);
        machine.killHost(host);
        host = await machine.startHost();
        await machine.pass(100);
      }
      await machine.pass(60_000, () => host.table?.isTaken('job') === false);
      expect(machine.nowMs - grantedMs).toSatisfy((ms: number) => ms > lastsMs - 1 && ms < lastsMs + 4200);
    });
  });

  test('gets its whole minHold beside thousands of leases (guarantee 6)', { tags: 'thorough' }, async () => {
    const { machine, granted } = await waiting(
      (locks) => locks.acquire('job', { minHold: '12s', wait: '5m' }),
      60_000,
      5200,
    );
    const { table } = await takeOver(machine, 12_000);
    await machine.finish(granted.then((lock) => lock.release()));
    await machine.pass(9000);
    expect(table?.isTaken('job')).toBe(true);
  });

  test('a takeover that grants a lock does not discard the downtime of other leases (guarantee 6)', async () => {
    const { machine } = await waiting(async (locks) => {
      locks.keyed.acquire('other', { lease: '30s' }).catch(() => {});
      return locks.acquire('job', { wait: '5m' });
    });
    const first = await takeOver(machine, 0);
    await machine.pass(100);
    machine.killHost(first);
    const { table } = await machine.startHost();
    await machine.pass(60_000, () => machine.nowMs > 30_000 && table?.isTaken('other') === false);
    expect(machine.nowMs).toSatisfy((ms: number) => ms > 35_000 && ms < 39_200);
  });

  test('gets a keyed lock, also if its session has expired (guarantee 6)', async () => {
    const { machine, granted } = await waiting(
      (locks) => locks.keyed.acquire('job', { lease: '5s', wait: '1m' }),
      2000,
    );
    const host = await takeOver(machine, 0);
    await machine.finish(granted);
    await machine.pass(5000);
    expect(host.table?.isTaken('job')).toBe(true);
  });
});

test.each([
  ['from its expiry if no waiter’s session', 15_000, 77_500],
  ['from the restart if a waiter’s session', 60_000, 100_000],
])('a lockDelay counts %s outlasts the downtime', async (_, ttlMs, endsMs) => {
  const machine = new SimulatedMachine(1);
  const { host } = await start(machine, async (locks) => [
    await locks.acquire('job', { lockDelay: '1m' }),
    await locks.keyed.acquire('other', { lease: '1h' }),
  ]);
  const process = machine.startProcess();
  const waiter = await machine.finish(machine.connect(process, ttlMs));
  waiter.acquire('other', { wait: '1h' }).catch(() => {});
  await machine.finish(isFree(waiter));
  expect(host.table?.counters().waiting).toBe(1);
  machine.killHost(host);
  machine.kill(process);
  await machine.pass(40_000);
  const { table } = await machine.startHost();
  await machine.pass(endsMs - 40_100);
  expect(table?.isTaken('job')).toBe(true);
  await machine.pass(4200);
  expect(table?.isTaken('job')).toBe(false);
});

describe('machine time', () => {
  const earlier: Moment = { bootId: 'a', wallMs: 1e6, uptimeMs: 50_000, resolutionMs: 10, timeMs: 0, carryMs: 0 };

  test.each([
    ['the wall clock if it is behind', { wallMs: 1e6 + 3000, uptimeMs: 55_000 }, 3000],
    ['the uptime if the wall clock has jumped ahead', { wallMs: 9e6, uptimeMs: 55_000 }, 5000],
    ['nothing if the wall clock has gone back', { wallMs: 0, uptimeMs: 55_000 }, 0],
    ['the full uptime if the uptime has decreased', { wallMs: 9e6, uptimeMs: 20_000 }, 20_000],
    ['the full uptime if the boot ID has changed', { bootId: 'b', wallMs: 9e6, uptimeMs: 55_000 }, 55_000],
  ])(
    'the clock that measures a node’s downtime trusts the smaller of wall-clock time and system uptime (case: it advances by %s)',
    (_, reading, creditMs) => {
      expect(momentAfter(earlier, { ...earlier, ...reading }).timeMs).toBe(creditMs);
    },
  );
});

test('a renewal is in the serving record by the time that it is acknowledged', async () => {
  const machine = new SimulatedMachine(1);
  await machine.startHost();
  let sentMs = 0;
  /** For each acknowledgement, by how much the session's recorded time is later than the renewal. */
  const marginsMs: number[] = [];
  const connecting = machine.connect(machine.startProcess(), 6000, ([type], isSent) => {
    if (isSent && type === 'renew') sentMs = machine.nowMs;
    if (isSent || type !== 'renewed') return;
    const { at, sessions } = decodeRecord(machine.record ?? '') as ServingRecord;
    const heardMs = sessions[0]?.[1] ?? Number.NEGATIVE_INFINITY;
    marginsMs.push(heardMs - at.timeMs + (at.wallMs - machine.wallOriginMs) - sentMs);
  });
  await machine.finish(connecting.then((locks) => locks.acquire('job')));
  await machine.pass(8000);
  expect(marginsMs.length).toBeGreaterThan(2);
  expect(marginsMs.filter((marginMs) => marginMs < 0)).toEqual([]);
});
