import { hostname } from 'node:os';
import { inspect } from 'node:util';
import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import type { LockHistory, SessionInfo, TopReport } from '@lockd/client/protocol';
import { until } from '@lockd/testkit';
import { redisForLocks } from 'lockd/redis';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { main } from '../../src/cli/main.ts';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { sleep } from '../../src/support/clock.ts';
import { TestNodes } from '../support/nodes.ts';
import { StoppableClock } from '../support/stoppable-clock.ts';

const clock = new StoppableClock();
let cluster: TestNodes;
const clients: LockClient[] = [];

beforeAll(async () => {
  cluster = await TestNodes.start(3, {}, { clock });
  await until('the latest level', () =>
    [...cluster.nodes.values()].every((node) => node.status().level === LATEST_LEVEL),
  );
});

afterAll(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await cluster.stop();
});

async function client(app: string, options: ConnectOptions = {}): Promise<LockClient> {
  const endpoints = [...cluster.nodes.values()].map((node) => node.clientUrl);
  clients.push(await connect({ endpoints, metadata: { app }, onReleaseError: () => {}, ...options }));
  return clients.at(-1) as LockClient;
}

/** Runs a command against a follower. Returns its exit code and all output. */
async function lockd(...args: string[]): Promise<[number, string]> {
  const { clientUrl } = await cluster.follower();
  const written: string[] = [];
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation((text) => written.push(String(text)) > 0);
  try {
    return [await main([...args, '--endpoints', clientUrl]), written.join('')];
  } finally {
    vi.restoreAllMocks();
  }
}

async function json<Row>(...args: string[]): Promise<Row[]> {
  const [code, output] = await lockd(...args, '-o', 'json');
  if (code !== 0) throw new Error(output);
  return output
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Row);
}

test('lockd sessions shows a client that leaks locks, and lockd sessions end frees those locks', async () => {
  const [quiet, leaker] = [await client('quiet', { identity: false }), await client('leaker', { sessionTtl: '8s' })];
  await quiet.acquire('one');
  const leaked = await Promise.all(Array.from({ length: 300 }, (_, place) => leaker.acquire(`leak:${place}`)));
  const [first, second] = await json<SessionInfo>('sessions');
  const identity = { host: hostname(), pid: process.pid, address: '127.0.0.1' };
  expect(first).toMatchObject({ identity, metadata: { app: 'leaker' }, held: 300, session: leaker.session });
  expect(first?.locks[0]?.name).toBe('leak:0');
  expect(second?.identity).toEqual({ address: '127.0.0.1' });
  expect((await lockd('sessions'))[1]).toMatch(/^CLIENT .* SESSION\n\S+ on .*app=leaker\) .* 300 .*leak:0 .*\d{16}\n/);
  const timeout = await quiet.acquire('leak:0', { wait: 1000 }).catch((error: unknown) => error);
  expect(timeout).toMatchObject({ message: expect.stringContaining('app=leaker') });
  expect(inspect(timeout, { depth: 5 })).not.toContain('identity');

  const next = quiet.acquire('leak:299');
  expect(await lockd('sessions', '--reason', 'x')).toEqual([64, expect.stringContaining('unknown option')]);
  expect(await lockd('sessions', 'end', 'leaker')).toEqual([64, expect.stringContaining('not a session ID')]);
  expect(await lockd('sessions', 'end', '7')).toEqual([1, expect.stringContaining('there is no session 7')]);
  expect(await lockd('sessions', 'end', String(first?.session), '--reason', 'leaks')).toEqual([
    0,
    expect.stringMatching(/app=leaker.*300 held.*within (9|10) s.*can open a new session/s),
  ]);
  await next;
  expect(leaked.some((lock) => lock.held)).toBe(false);
  expect((await lockd('history', 'leak:299'))[1]).toMatch(
    /app=leaker.*\n +lost: an operator ended the session \(by=\S+, reason=leaks\); 1 waiting/,
  );
});

test('lockd top shows the locks and name prefixes with the most waiting or grants, including a lock that is never released', async () => {
  const [holder, crowd] = [await client('holder'), await client('crowd')];
  await holder.acquire('stuck');
  for (let count = 0; count < 200; count++) crowd.acquire('stuck').catch(() => {});
  await Promise.all(Array.from({ length: 1000 }, (_, place) => holder.withLock(`order:${place}`, () => {})));
  for (let count = 0; count < 20; count++) await holder.withLock('counter', () => {});
  await crowd.tryLock('stuck');
  await expect
    .poll(async () => (await json<TopReport>('top'))[0]?.names[0])
    .toMatchObject({ name: 'stuck', waiting: 200, busy: 1, holder: { metadata: { app: 'holder' } } });
  const [byGrants] = await json<TopReport>('top', '--sort', 'grants');
  expect(byGrants?.names[0]).toMatchObject({ name: 'counter', grants: 20 });
  expect(byGrants?.prefixes[0]).toMatchObject({ name: 'order:', grants: 1000 });
  expect((await lockd('top', 'stu', '--once'))[1]).toMatch(/\nLOCK .*\nstuck .* 200 .* by \S+ on \S+\n$/);
  await crowd.close();
});

const adapterOf = (of: LockClient) =>
  redisForLocks<Record<'set' | 'get', (...args: unknown[]) => Promise<unknown>>>(of);

test('lockd top and why show on a follower that callers of the Redis adapter poll a stuck lock', async () => {
  const redis = adapterOf(await client('poller'));
  await redis.set('migrate', 'stuck', 'NX', 'EX', 3600);
  await redis.get('migrate');
  for (let count = 0; count < 30; count++) await redis.set('migrate', `v${count}`, 'NX', 'EX', 5);
  await expect.poll(async () => (await lockd('top', 'migrate'))[1]).toMatch(/\nmigrate .* ~30 /);
  expect((await lockd('why', 'migrate'))[1]).toContain('found it taken about 29 times');
});

test('lockd history --lost lists a lost lock that many expired cooldown keys have followed', async () => {
  const mailer = await client('mailer');
  const [redis, leader] = [adapterOf(mailer), await cluster.leader()];
  const { lostCount = 0 } = leader.status();
  await mailer.acquire('mail/batch');
  await lockd('release', 'mail/batch', '--force', '--break', '0');
  await Promise.all(Array.from({ length: 30 }, (_, user) => redis.set(`mail/${user}`, '1', 'NX', 'EX', 1)));
  await expect.poll(() => leader.status()).toMatchObject({ lostCount: lostCount + 31, keyExpiryCount: 30 });
  const [, lost] = await lockd('history', '--prefix', 'mail/', '--lost');
  expect(lost.match(/mail\/\w+/g)).toEqual(['mail/batch']);
  expect(lost).toContain('Not shown: 30 keyed locks that expired without a renewal');
  expect((await lockd('history', 'mail/7'))[1]).toContain('\n    expired without a renewal\n');
  const metrics = await (await fetch(`${leader.clientUrl.replace('ws:', 'http:')}/metrics`)).text();
  expect(metrics).toContain('\nlockd_redis_key_expiries_total 30\n');
  expect(metrics).toContain('\nlockd_holds_ended_total{cause="lease-expired"} 30\n');
});

test('lockd top and history print a hint for a name with a wildcard, an escape or a leading dash, and long values do not widen other table rows', async () => {
  const odd = await client('odd'.repeat(500));
  await Promise.all([odd.acquire('odd\tname'), odd.acquire(`odd${'x'.repeat(400)}`)]);
  expect((await lockd('top', 'odd*'))[1]).toContain('give the part before the *');
  expect((await lockd('history', 'odd*'))[1]).toContain('not a pattern');
  expect(await lockd('history', '-dash')).toEqual([64, expect.stringContaining('Put -- before a name')]);
  await expect.poll(async () => (await lockd('history', String.raw`odd\u0009name`))[1]).toContain("write it as $'odd");
  const longLines = async (...args: string[]) => (await lockd(...args))[1].match(/^.{200,}$/gm) ?? [];
  expect(await longLines('top', 'odd')).toEqual([expect.stringContaining('oddxxx')]);
  expect(await longLines('sessions')).toEqual([]);
  await odd.close();
});

test('lockd history shows who held a lock at a given time, even after a failover and a restart of every node', async () => {
  const [ann, bob] = [await client('ann'), await client('bob')];
  await ann.withLock('report', () => {});
  const at = await ann.withLock('report', async () => {
    // The nodes record a hold only if it is long by their clock, which skips stalls. They count its start back from its
    // end.
    await sleep(clock, 1400);
    return new Date(Date.now() - 700).toISOString();
  });
  await bob.acquire('report');
  await lockd('release', 'report', '--force', '--break', '0', '--reason', 'hangs');
  await Promise.all(clients.splice(0).map((each) => each.close()));
  const expected = [
    { cause: 'stolen', metadata: { app: 'bob' }, takenBy: { metadata: { reason: 'hangs' } } },
    { cause: 'released', metadata: { app: 'ann' }, identity: { pid: process.pid } },
  ];

  const { name: leader } = await cluster.leader();
  await cluster.stopNode(leader);
  const [during] = await json<LockHistory>('history', 'report');
  expect(during).toMatchObject({ holds: expected, missingNodes: [leader] });

  await Promise.all([...cluster.nodes.keys()].map((name) => cluster.stopNode(name)));
  const downAt = Date.now();
  await Promise.all(['n1', 'n2', 'n3'].map((name) => cluster.startNode(name)));
  await (await client('cat')).acquire('report');
  await expect.poll(async () => (await json<LockHistory>('history', 'report'))[0]?.current.length).toBe(1);
  const [after] = await json<LockHistory>('history', 'report');
  expect(after?.holds).toMatchObject(expected);
  expect(after?.gaps.some(({ since, until }) => since > 0 && since <= downAt && downAt <= until)).toBe(true);
  expect(after?.gaps.at(-1)?.since).toBe(0);
  const [code, text] = await lockd('history', 'report', '--at', at);
  expect([code, text.match(/app=\w+/g)]).toEqual([0, ['app=ann']]);
  expect(text).toContain('Gap: holds that ended from');
  expect(await lockd('history', 'report', '--at', 'night')).toEqual([64, expect.stringContaining('such as 03:10')]);
});
