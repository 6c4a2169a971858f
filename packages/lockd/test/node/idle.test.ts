import type { ManualDriver } from '@lockd/raft/node';
import { describe, expect, test, vi } from 'vitest';
import { SimulatedMachine } from '../leases/simulated-machine.ts';

/** The clients renew their sessions rarely, so the node must wake itself. */
async function resting() {
  const machine = new SimulatedMachine(1);
  machine.logLimits = { snapshotMinRecords: 800, keepLogRecords: 0 };
  const history: string[] = [];
  machine.historyStore = { append: async (lines) => void history.push(lines), async *chunks() {} };
  const host = await machine.startHost();
  const connect = () => machine.finish(machine.connect(machine.startProcess(), 3_600_000));
  const [one, other] = [await connect(), await connect()];
  await machine.pass(20_500);
  return { machine, history, one, other, table: host.table!, service: host.service! };
}

describe('a node without other members', () => {
  test('takes fewer turns than one a second while it is idle, and rarely writes its serving record', async () => {
    const { machine, service } = await resting();
    const turns = vi.spyOn(service.driver as ManualDriver, 'turn');
    const records = new Set<string | undefined>();
    for (let second = 0; second < 60; second++) {
      await machine.pass(1000);
      records.add(machine.record);
    }
    expect(records.size).toBeLessThan(20);
    expect(turns.mock.calls.length).toBeLessThan(60);
  });

  test('trims a log of a sixteenth of its limit within ten seconds, and takes no snapshot while it is idle', async () => {
    const { machine, one, service } = await resting();
    const { driver } = service;
    const { lastIndex } = driver.status();
    for (let call = 0; call < 30; call++) await machine.finish(one.withLock('a', () => {}));
    await machine.pass(10_000);
    const trimmedTo = driver.snapshotIndex();
    expect(trimmedTo).toBeGreaterThanOrEqual(lastIndex + 60);
    await machine.pass(60_000);
    expect(driver.snapshotIndex()).toBe(trimmedTo);
  });

  test('breaks a deadlock within five seconds', async () => {
    const { machine, one, other } = await resting();
    const codes: string[] = [];
    for (const [client, outer, inner] of [
      [one, 'a', 'b'],
      [other, 'b', 'a'],
    ] as const)
      client
        .withLock(outer, () => client.withLock(inner, { wait: '1h' }, () => {}))
        .catch(({ code }) => codes.push(code));
    await machine.pass(4500);
    expect(codes).toEqual(['LOCKD_DEADLOCK']);
  });

  test('writes the history of a lock within a second', async () => {
    const { machine, one, history } = await resting();
    const lock = await machine.finish(one.acquire('invoice'));
    await machine.pass(2500);
    await machine.finish(one.inspect('invoice'));
    await machine.finish(lock.release());
    await machine.pass(1050);
    expect(history.join()).toContain('invoice');
  });

  test('records the time of a grant five seconds after the previous one', async () => {
    const { machine, one, table } = await resting();
    await machine.finish(one.acquire('a'));
    await machine.pass(4700);
    await machine.finish(one.acquire('b'));
    expect(table.lacksTimeNote).toBe(true);
    await machine.pass(400);
    expect(table.lacksTimeNote).toBe(false);
  });

  test('counts each step of a running lease in the log', async () => {
    const { machine, one, table } = await resting();
    await machine.finish(one.keyed.acquire('a', { lease: '1h' }));
    for (let round = 0; round < 5; round++) {
      const before = table.steps!;
      await machine.pass(2600);
      expect(table.steps).toBeGreaterThan(before);
    }
  });
});
