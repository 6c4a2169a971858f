import { type HeldLock, type LockClient, LockdError } from '@lockd/client';
import type { ClientMessage, Outcome } from '@lockd/client/protocol';
import { type Command, keyHashOf, OP } from 'lockd/service';
import { expect, test } from 'vitest';
import { CallSpy } from '../../src/sim/service/call-spy.ts';
import { LogEffects } from '../../src/sim/service/log-effects.ts';
import { OutcomeCheck } from '../../src/sim/service/outcome-check.ts';

const KEY = 'a key of 16 characters';
const HASH = keyHashOf(['a'], KEY);
const [SESSION, SEQ, HANDLE] = [9, 2, 1];
type Redis = Record<'set' | 'pexpire' | 'del' | 'eval', (...args: unknown[]) => Promise<unknown>>;

/** Spies on a client whose calls all fail with `outcome`, except `tryLock` and `withAll`. */
async function setUp(outcome: Outcome) {
  const fail = () => Promise.reject(new LockdError('LOCKD_NO_QUORUM', 'failed', { retryable: true, outcome }));
  const failing = (own: object = {}) =>
    new Proxy(own, {
      get: (target, key) => Reflect.get(target, key) ?? (key === 'then' || key === 'lock' ? undefined : fail),
    });
  const held = () => failing({ session: SESSION, handle: HANDLE });
  const client = failing({
    ...{ keyed: failing(), semaphore: () => failing(), latch: () => failing(), election: () => failing() },
    tryLock: async () => held(),
    withAll: (_names: string[], body: (lock: object) => unknown) => Promise.resolve(held()).then(body),
  }) as LockClient;
  const redis = failing() as Redis;
  const check = new OutcomeCheck('c1', { nowUs: 0 });
  const effects = new LogEffects({ nowUs: 1000 });
  const spy = new CallSpy(check);
  spy.watchClient(client);
  spy.watchRedis(redis);
  return {
    ...{ client, redis, effects, lock: (await client.tryLock('held')) as HeldLock },
    send: (type: string, target: unknown) => check.sent([type, SESSION, SEQ, 0, target] as unknown as ClientMessage),
    judge: () => check.judge(effects),
  };
}

type Call = (scene: Awaited<ReturnType<typeof setUp>>) => Promise<unknown>;

test.each<[string, unknown, Call]>([
  ['acquire', 'a', ({ client }) => client.acquire('a')],
  ['acquire', 'a', ({ client }) => client.once('a', { key: 'k', keep: '1d' }, () => {})],
  ['acquire', 'a', ({ client }) => client.semaphore('a', { limit: 2 }).acquire()],
  ['acquire', 'a', ({ client }) => client.election('a').run((term) => term.release())],
  ['acquire-all', ['a', 'b'], ({ client }) => client.acquireAll(['a', 'b', 'a'])],
  ['release', HANDLE, ({ lock }) => lock.release()],
  ['extend', HANDLE, ({ lock }) => lock.extend(1000)],
  ['upgrade', HANDLE, ({ lock }) => lock.upgrade()],
  ['downgrade', HANDLE, ({ lock }) => lock.downgrade()],
  ['set-limit', 'a', ({ client }) => client.semaphore('a', { limit: 2 }).setLimit(3)],
  ['set-limit', 'a', ({ client }) => client.semaphore('a', { limit: 2 }).acquire()],
  ['count-down', 'a', ({ client }) => client.latch('a', { count: 2 }).countDown('k')],
  ['reset-latch', 'a', ({ client }) => client.latch('a', { count: 2 }).reset()],
  ['unreserve', 'a', ({ client }) => client.unreserve('a')],
  ['reset-completion', 'a', ({ client }) => client.resetCompletion('a', 'k')],
  ['revoke-permit', 'a', ({ client, lock }) => client.revokePermit('a', lock)],
  ['redis-acquire', ['a'], ({ redis }) => redis.set('a', 'v')],
  ['redis-extend', ['a'], ({ redis }) => redis.eval('', 1, 'a', 'v', 1000)],
  ['redis-release', ['a'], ({ redis }) => redis.eval('', 1, 'a', 'v')],
  ['redis-delete', ['a'], ({ redis }) => redis.del('a')],
])('a failed %s is a violation only if it is applied, and its call denies that (%#)', async (type, target, call) => {
  const [denied, uncertain] = [await setUp('not-applied'), await setUp('unknown')];
  for (const scene of [denied, uncertain]) {
    const calling = call(scene).catch(() => {});
    scene.send(type, target);
    await calling;
    expect(scene.judge).not.toThrow();
    scene.effects.applied(SESSION, SEQ, 77);
  }
  expect(denied.judge).toThrow('`not-applied` at 0.000000 s, but entry 77 applied it at 0.001000 s');
  expect(uncertain.judge).not.toThrow();
});

test.each<[string, Command, Call]>([
  [
    'acquire',
    [OP.keyedAcquire, HASH, 1, ['a'], 0, 500, 0, 0, []],
    ({ client }) => client.keyed.acquire('a', { key: KEY, lease: '500ms' }),
  ],
  ['extend', [OP.keyedExtend, HASH, 1, 500], ({ client }) => client.keyed.extend('a', KEY, '500ms')],
  ['release', [OP.keyedRelease, HASH, 1], ({ client }) => client.keyed.release('a', KEY)],
])('a keyed %s that is denied and applied is a violation', async (_name, command, call) => {
  const scene = await setUp('not-applied');
  await call(scene).catch(() => {});
  expect(scene.judge).not.toThrow();
  scene.effects.keyedAnswered(command, 77, 5, { type: 'held', token: 77, slot: 0 });
  expect(scene.judge).toThrow('entry 77');
});

test('a keyed acquire may deny its wait, but not the grant that ends it', async () => {
  const { client, effects, judge } = await setUp('not-applied');
  await client.keyed.acquire('a', { key: KEY, lease: '500ms' }).catch(() => {});
  effects.keyedAnswered([OP.keyedAcquire, HASH, 1, ['a'], 900, 500, 0, 0, []], 5, 5, { type: 'waiting' });
  expect(judge).not.toThrow();
  effects.applied(5, 0, 77);
  expect(judge).toThrow('entry 77');
});

test.each(['acquire', 'redis-release'])('a request %s that is sent after its denial is a violation', async (type) => {
  const { client, redis, send, effects, judge } = await setUp('not-applied');
  await (type === 'acquire' ? client.acquire('a') : redis.del('a')).catch(() => {});
  send(type, 'a');
  effects.applied(SESSION, SEQ, 77);
  expect(judge).toThrow('entry 77');
});

test("an error of a lock's function does not deny that lock", async () => {
  const { client, send, effects, judge } = await setUp('not-applied');
  const running = client.withAll(['a'], () => client.acquire('b'));
  send('acquire-all', ['a']);
  effects.applied(SESSION, SEQ, 77);
  await expect(running).rejects.toMatchObject({ outcome: 'not-applied' });
  expect(judge).not.toThrow();
});
