import { AsyncLocalStorage } from 'node:async_hooks';
import type { ConnectOptions, LockClient, Tick } from '@lockd/client';
import { expect, test } from 'vitest';
import { DAILY, never, PREFIX, setUp, untilAborted } from '../schedule/schedule-fixture.ts';

type Tracer = NonNullable<ConnectOptions['tracer']>;
const nothing = (): void => {};

/** `ended` has a line for each call of `end`: the span with its ancestors, and then all that was set on it. */
async function setUpTracing() {
  const active = new AsyncLocalStorage<string>();
  const ended: string[] = [];
  const startSpan = (...[name, { root, attributes }]: Parameters<Tracer['startSpan']>) => {
    const parent = root === true ? undefined : active.getStore();
    const path = parent === undefined ? name : `${parent} > ${name}`;
    const values = Object.values(attributes ?? {});
    return {
      path,
      setAttribute: (_key: string, value: string | number | boolean) => values.push(value),
      setStatus: (status: object) => values.push(...(Object.values(status) as number[])),
      end: () => void ended.push(`${path}: ${values.join(' ')}`),
    };
  };
  const tracer: Tracer = {
    startSpan,
    startActiveSpan(name, options, run) {
      const span = startSpan(name, options);
      return active.run(span.path, run, span);
    },
  };
  const scene = await setUp();
  return { ...scene, active, ended, tracer, client: await scene.connect({ tracer }) };
}

test.each<[string, (client: LockClient, options: { wait: 0 }) => Promise<unknown>]>([
  ['acquire', (client, options) => client.acquire('x', options)],
  ['tryLock', (client) => client.tryLock('x')],
  ['withLock', (client, options) => client.withLock('x', options, nothing)],
  ['acquireAll', (client, options) => client.acquireAll(['x', 'y'], options)],
  ['withAll', (client, options) => client.withAll(['x', 'y'], options, nothing)],
  ['once', (client, options) => client.once('x', { keep: '1d', ...options, key: 'k' }, nothing)],
  ['cronJob', (client, options) => client.cronJob('x', { ...options, key: 'k' }, nothing)],
  ['semaphore.acquire', (client, options) => client.semaphore('x', { limit: 1 }).acquire(options)],
  ['semaphore.tryPermit', (client) => client.semaphore('x', { limit: 1 }).tryPermit()],
  ['semaphore.withPermit', (client, options) => client.semaphore('x', { limit: 1 }).withPermit(options, nothing)],
])("%s adds a span to its caller's trace, and a busy lock is no error", async (name, call) => {
  const { a, client, active, ended } = await setUpTracing();
  const attempt = () => active.run('request', () => call(client, { wait: 0 })).catch(nothing);
  const rival = await (name.startsWith('semaphore') ? a.semaphore('x', { limit: 1 }).acquire() : a.acquire('x'));
  await attempt();
  await rival.release();
  await attempt();
  await client.close();
  await attempt();
  expect(ended).toEqual(['busy', 'granted', 'failed 2 LOCKD_CLOSED'].map((end) => `request > lockd wait: x ${end}`));
});

test('a wait has one span through a failover and a lost session, which ends before the work', async () => {
  const { cluster, connect, tracer, cutOff, ended } = await setUpTracing();
  const client = await connect({ tracer, sessionTtl: '4s' });
  await cluster.delayGrant(`${PREFIX}x`, '12s');
  const seen = client.withLock('x', { wait: Number.POSITIVE_INFINITY }, () => [...ended]);
  await cluster.killLeader();
  const mend = cutOff(client);
  await cluster.advance('6s');
  mend();
  expect(await cluster.advanceUntil(seen)).toEqual(['lockd wait: x granted']);
});

test('re-entries, repeated jobs and Web Locks have spans, and cancelled waits cause no unhandled rejection', async () => {
  const { a, cluster, client, ended } = await setUpTracing();
  await client.once('x', { key: 'k', keep: '1d' }, (lock) => client.withLock('x', { reentrant: lock }, nothing));
  await client.once('x', { key: 'k', keep: '1d' }, nothing);
  await client.locks.request('x', nothing);
  await a.acquire('x');
  void client.acquire('x', { signal: AbortSignal.abort() });
  void client.acquire('x');
  await cluster.advanceUntil(client.close());
  const outcomes = ['granted', 'granted', 'done', 'granted', 'failed 2 AbortError', 'failed 2 LOCKD_CLOSED'];
  expect(ended.map((line) => line.split('x ')[1])).toEqual(outcomes);
});

test('elections, latches, keyed locks and the upkeep of schedules have no spans', async () => {
  const { cluster, client, ended, schedule } = await setUpTracing();
  await client.election('leader').run((term) => term.release());
  await client.latch('latch', { count: 1 }).wait({ wait: 0 }).catch(nothing);
  await client.keyed.acquire('keyed', { lease: '5s' });
  const job = schedule(client, '0 9 * * *');
  await cluster.advance('1s');
  await client.pauseSchedule('job', { for: '1h' });
  await client.resumeSchedule('job');
  await job.stop();
  await client.forgetSchedule('job');
  expect(ended).toEqual([]);
});

test('a tick of two instances is one trace, and so is runNow() in a request', async () => {
  const { cluster, client, connect, tracer, active, ended, schedule } = await setUpTracing();
  const [job] = [client, await connect({ tracer })].map((each) =>
    active.run('startup', () => schedule(each, DAILY, () => each.withLock('x', nothing))),
  );
  await cluster.advance('5s');
  await active.run('request', () => job?.runNow());
  const trace = ['lockd run job > lockd wait: x granted', 'lockd run job: job succeeded'];
  expect(ended).toEqual([...trace, ...trace]);
});

test('each item of `each` has a span in the trace of its run', async () => {
  const { cluster, client, ended, schedule } = await setUpTracing();
  schedule(client, DAILY, ({ each }) => each('send', [7], { id: String }, nothing));
  await cluster.advance('3s');
  expect(ended).toEqual(['lockd run job > lockd wait: job/each/send/7 granted', 'lockd run job: job succeeded']);
});

test.each<[string, (tick: Tick) => unknown, number?]>([
  ['failed 2 RangeError', () => Promise.reject(new RangeError('private'))],
  ['failed 2 23505', () => Promise.reject(Object.assign(new Error('private'), { code: '23505' }))],
  ['failed 2 _OTHER', () => AbortSignal.abort('private').throwIfAborted()],
  ['timed-out 2 LOCKD_LOST', never, 1000],
  ['interrupted 2 Error', untilAborted],
])('the span of a run ends as %s', async (expected, body, maxHold) => {
  const { cluster, client, ended, schedule } = await setUpTracing();
  schedule(client, DAILY, body, { maxHold });
  await cluster.advance('10s');
  await cluster.advanceUntil(client.close());
  expect(ended).toEqual([`lockd run job: job ${expected}`]);
});

const fail = (): never => {
  throw new Error('of the tracer');
};
const BROKEN_SPAN = { setAttribute: fail, setStatus: fail, end: fail };

test.each<[string, Tracer['startActiveSpan']]>([
  ['throws first', fail],
  ['throws afterwards', (_name, _options, run) => [run(BROKEN_SPAN), fail()]],
  ['rejects', async () => fail()],
  ['omits the call', nothing],
  ['calls twice', (_name, _options, run) => [run(BROKEN_SPAN), run(BROKEN_SPAN)]],
])('if the tracer %s, a tick runs once, and lockd warns once', async (_, startActiveSpan) => {
  const { cluster, connect, schedule, starts, errors, warnings } = await setUp();
  const client = await connect({ tracer: { startSpan: fail, startActiveSpan } });
  schedule(client, DAILY, () => client.withLock('x', nothing));
  await cluster.advance('5s');
  expect([starts, errors, warnings()]).toEqual([['01T03:00'], [], [expect.stringContaining('of the tracer')]]);
});

test('a tracer provider is rejected with the remedy', async () => {
  const { connect } = await setUp();
  await expect(connect({ tracer: { getTracer: nothing } as never })).rejects.toThrow("trace.getTracer('lockd')");
});
