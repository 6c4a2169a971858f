import { connect, type LockClient } from '@lockd/client';
import { afterEach, expect, test, vi } from 'vitest';
import { release } from '../../src/cli/commands/release.ts';
import { explain } from '../../src/cli/commands/why.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import { main } from '../../src/cli/main.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { TestNodes } from '../support/nodes.ts';
import { until } from '../support/until.ts';

let cluster: TestNodes | undefined;
const clients: LockClient[] = [];
afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await cluster?.stop();
});

test('a forced release notifies the holders, and grants the lock to the next waiter after the break period', async () => {
  cluster = await TestNodes.start(1);
  const { clientUrl } = await cluster.leader();
  const [holder, waiter] = [await connect({ endpoints: [clientUrl] }), await connect({ endpoints: [clientUrl] })];
  clients.push(holder, waiter);
  const settings = new Settings({ endpoints: clientUrl, force: true, break: '300ms' }, {});

  const lock = await holder.acquire('invoice:7');
  const told = new Promise((resolve) => lock.signal.addEventListener('abort', () => resolve(lock.signal.reason)));
  const next = waiter.acquire('invoice:7');
  const takenMs = performance.now();
  expect(await release('invoice:7', settings)).toBe(0);
  await expect(told).resolves.toMatchObject({ code: 'LOCKD_LOST', reason: 'stolen' });
  expect((await next).token).toBeGreaterThan(lock.token);
  expect(performance.now() - takenMs).toBeGreaterThan(300);

  // All who share it.
  const shared = [
    await holder.acquire('report', { mode: 'shared' }),
    await waiter.acquire('report', { mode: 'shared' }),
  ];
  expect(await release('report', settings)).toBe(0);
  expect(shared.map(({ held }) => held)).toEqual([false, false]);

  // The longest break there may be.
  const kept = await holder.acquire('archive');
  expect(await release('archive', new Settings({ endpoints: clientUrl, force: true, break: '168h' }, {}))).toBe(0);
  expect(kept.held).toBe(false);
});

test('why reports the break of a forced release and its author, and does not suggest removing it', async () => {
  cluster = await TestNodes.start(1);
  const leader = await cluster.leader();
  const { clientUrl } = leader;
  await until('the latest level', () => leader.status().level === LATEST_LEVEL);
  const client = await connect({ endpoints: [clientUrl] });
  clients.push(client);
  await client.acquire('payroll');
  await release('payroll', new Settings({ endpoints: clientUrl, force: true, break: '1h', reason: 'hangs' }, {}));
  const [sentence] = explain([await client.inspect('payroll')], 0);
  expect(sentence).toMatch(/break after a forced release \(by=.+@.+, reason=hangs\), with 70 min left\. Wait/);
  expect(sentence).not.toMatch(/minHold|--force/);
});

test('removes the reservation of a lock without holders', async () => {
  cluster = await TestNodes.start(1);
  const { clientUrl } = await cluster.leader();
  const client = await connect({ endpoints: [clientUrl] });
  clients.push(client);
  await client.withLock('report', { minHold: '1h' }, () => {});
  expect(await release('report', new Settings({ endpoints: clientUrl, force: true }, {}))).toBe(0);
  expect(await client.tryAcquire('report')).toMatchObject({ ok: true });
});

test('requires --force, and refuses semaphores', async () => {
  cluster = await TestNodes.start(1);
  const { clientUrl } = await cluster.leader();
  const client = await connect({ endpoints: [clientUrl] });
  clients.push(client);
  const lock = await client.acquire('invoice:7');
  const permit = await client.semaphore('api', { limit: 2 }).acquire();
  await expect(release('invoice:7', new Settings({ endpoints: clientUrl }, {}))).rejects.toThrow(/--force/);
  const settings = new Settings({ endpoints: clientUrl, force: true }, {});
  await expect(release('api', settings)).rejects.toThrow(/semaphore/);
  expect(await release('nobody', settings)).toBe(0);
  const wrong = new Settings({ endpoints: clientUrl, force: true, break: 'soon' }, {});
  await expect(release('invoice:7', wrong)).rejects.toThrow(/--break soon/);
  expect([lock.held, permit.held]).toEqual([true, true]);
});

test('JSON output lists the former holders', async () => {
  cluster = await TestNodes.start(1);
  const { clientUrl } = await cluster.leader();
  const client = await connect({ endpoints: [clientUrl] });
  clients.push(client);
  const { token } = await client.acquire('invoice:7');
  const written: string[] = [];
  const stdout = vi.spyOn(process.stdout, 'write').mockImplementation((text) => written.push(String(text)) > 0);
  const flags = ['--force', '--break', '6s', '--endpoints', clientUrl, '-o', 'JSON'];
  const codes = [await main(['release', 'invoice:7', ...flags]), await main(['release', 'nobody', ...flags])];
  stdout.mockRestore();
  expect(codes).toEqual([0, 0]);
  expect(written.map((line) => JSON.parse(line) as unknown)).toEqual([
    { ok: true, name: 'invoice:7', from: [{ session: expect.any(Number) as number, token }], freeInMs: 7000 },
    { ok: true, name: 'nobody', from: [], freeInMs: 0 },
  ]);
});
