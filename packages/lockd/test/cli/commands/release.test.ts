import { connect, type LockClient } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { release } from '../../../src/cli/commands/release.ts';
import { Settings } from '../../../src/cli/common/settings.ts';
import { main } from '../../../src/cli/main.ts';
import { explain } from '../../../src/explain/lock-text.ts';
import { LATEST_LEVEL } from '../../../src/lock-table/commands/levels.ts';
import { TestNodes } from '../../support/nodes.ts';

let cluster: TestNodes | undefined;
const clients: LockClient[] = [];
afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close({ force: true })));
  await cluster?.stop();
});

test('lockd release --force notifies the holders, and the next waiter gets the lock after the --break period', async () => {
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

  // All shared holders lose the lock.
  const shared = [
    await holder.acquire('report', { mode: 'shared' }),
    await waiter.acquire('report', { mode: 'shared' }),
  ];
  expect(await release('report', settings)).toBe(0);
  expect(shared.map(({ held }) => held)).toEqual([false, false]);

  // Seven days is the longest --break that is accepted.
  const kept = await holder.acquire('archive');
  expect(await release('archive', new Settings({ endpoints: clientUrl, force: true, break: '168h' }, {}))).toBe(0);
  expect(kept.held).toBe(false);
});

test('after lockd release --force, lockd why reports who forced it and the remaining --break time, and advises waiting', async () => {
  cluster = await TestNodes.start(1);
  const leader = await cluster.leader();
  const { clientUrl } = leader;
  await until('the latest level', () => leader.status().level === LATEST_LEVEL);
  const client = await connect({ endpoints: [clientUrl] });
  clients.push(client);
  await client.acquire('payroll');
  await release('payroll', new Settings({ endpoints: clientUrl, force: true, break: '1h', reason: 'hangs' }, {}));
  const [sentence] = explain([await client.inspect('payroll')], 0);
  expect(sentence).toMatch(
    /break after a forced release \(by=.+@.+, reason=hangs\), with 70 min left\. .+ Wait for it to end/,
  );
  expect(sentence).not.toMatch(/minHold|--force/);
});

test('lockd release --force frees a lock that has no holder but is still reserved by minHold', async () => {
  cluster = await TestNodes.start(1);
  const { clientUrl } = await cluster.leader();
  const client = await connect({ endpoints: [clientUrl] });
  clients.push(client);
  await client.withLock('report', { minHold: '1h' }, () => {});
  expect(await release('report', new Settings({ endpoints: clientUrl, force: true }, {}))).toBe(0);
  expect(await client.tryLock('report')).toBeDefined();
});

test('lockd release requires --force, and also --holder for a semaphore', async () => {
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

test('the JSON output of lockd release lists the former holders', async () => {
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

/**
 * Starts a node at the latest cluster level. The returned `lockd` runs a command against it, and resolves to the exit
 * code and all output.
 */
async function setUp(): Promise<{ client: LockClient; lockd: (...args: string[]) => Promise<[number, string]> }> {
  cluster = await TestNodes.start(1);
  const leader = await cluster.leader();
  await until('the latest level', () => leader.status().level === LATEST_LEVEL);
  const client = await connect({ endpoints: [leader.clientUrl] });
  clients.push(client);
  const written: string[] = [];
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation((text) => written.push(String(text)) > 0);
  onTestFinished(() => void vi.restoreAllMocks());
  return {
    client,
    lockd: async (...args) => [await main([...args, '--endpoints', leader.clientUrl]), written.splice(0).join('')],
  };
}

test('lockd release --holder revokes the permit of exactly one holder, and lockd why reports the forced release', async () => {
  const { client, lockd } = await setUp();
  const semaphore = client.semaphore('api', { limit: 2 });
  const [stuck, other] = [await semaphore.acquire(), await semaphore.acquire()];
  const id = `${stuck.session}/${stuck.handle}`;
  const force = (holder: string) => lockd('release', 'api', '--force', '--holder', holder, '--reason', 'hangs');
  expect(await force(String(stuck.session))).toEqual([1, expect.stringMatching(`several permits.*${id}`)]);
  expect(await force('')).toEqual([64, expect.stringContaining('expected SESSION')]);
  expect(await force(id)).toEqual([0, expect.stringContaining('free in 17.5 s')]);
  await until('the loss', () => !stuck.held);
  expect([other.held, (await semaphore.tryPermit()) !== undefined]).toEqual([true, false]);
  expect(await force(id)).toEqual([1, expect.stringContaining('holds no permit')]);
  expect((await lockd('why', 'api'))[1]).toMatch(/A permit is in the break after a forced release .*reason=hangs/);
});

test('lockd release --holder explains that it can select only among the 1000 oldest holders of a semaphore', async () => {
  const { client, lockd } = await setUp();
  const semaphore = client.semaphore('api', { limit: 2000 });
  await Promise.all(Array.from({ length: 1000 }, () => semaphore.acquire()));
  const { session, handle } = await semaphore.acquire();
  expect(await lockd('release', 'api', '--force', '--holder', `${session}/${handle}`)).toEqual([
    1,
    expect.stringContaining('not among the 1000 oldest of the 1001 holders'),
  ]);
});

test('lockd inspect and why show completed job keys and latch counts, and lockd reset removes them', async () => {
  const { client, lockd } = await setUp();
  await client.cronJob('invoices', { key: '2026-12' }, () => {});
  await client.latch('invoices', { count: 2 }).countDown('europe');
  expect((await lockd('inspect', 'invoices'))[1]).toMatch(
    /key 2026-12 completed .* ago, kept for.*\n.*1 counted \(europe\)/,
  );
  expect((await lockd('why', 'invoices'))[1]).toMatch(
    /not run again: 2026-12\. .*lockd reset invoices --key 2026-12 lets it/,
  );
  expect((await lockd('reset', 'invoices'))[0]).toBe(64);
  expect(await lockd('reset', 'invoices', '--key', '2026-11')).toEqual([1, expect.stringContaining('no record')]);
  expect(await lockd('reset', 'invoices', '--key', '2026-12')).toEqual([0, 'key 2026-12 of invoices is reset\n']);
  expect(await lockd('reset', 'invoices', '--latch', '-o', 'json')).toEqual([0, '{"ok":true,"name":"invoices"}\n']);
  expect(await lockd('why', 'invoices')).toEqual([0, 'invoices is free.\n']);
});

test.each([
  [['03:00 started attempt=1', '03:00'], /runs again when an instance starts .* before the next tick/],
  [['03:00 started attempt=1', '03:00 failed', '03:00'], /Nothing will run, .* failed.*runNow\(\)/],
  [['03:00 started attempt=1', '03:00', '03:01 skipped'], /Nothing will run, .* later tick.*runNow\(\)/],
  [['02:59 skipped', '03:00'], /Nothing runs now.* within catchUp/],
  [['03:00'], /is reset\n$/],
])('lockd reset of a tick with the records %j prints what will run', async (records, text) => {
  const { client, lockd } = await setUp();
  const keyOf = (record: string): string => `2020-01-01T${record.slice(0, 5)}:00.000Z${record.slice(5)}`;
  for (const record of records) await client.once('job', { key: keyOf(record), keep: '1d' }, () => {});
  expect(await lockd('reset', 'job', '--key', keyOf('03:00'))).toEqual([0, expect.stringMatching(text)]);
});

test('lockd inspect does not call a running tick completed, and shows its records only as JSON', async () => {
  const { client, lockd } = await setUp();
  await client.once('my job', { key: 'by-hand', keep: '1d' }, () => {});
  let finish: (() => void) | undefined;
  const job = client.schedule(
    'my job',
    '@every 1s',
    { maxHold: '5m' },
    () =>
      new Promise<void>((resolve) => {
        finish = resolve;
      }),
  );
  await until('a tick', () => finish !== undefined);
  const [[, text], [, json]] = [await lockd('inspect', 'my job'), await lockd('inspect', 'my job', '-o', 'json')];
  const stopped = job.stop();
  finish?.();
  await stopped;
  expect(text.match(/key .* completed/g)).toEqual(['key by-hand completed']);
  expect(text).toContain("lockd why 'my job'");
  expect(json).toMatch(/"key":"[^"]+Z started /);
});
