import { afterEach, beforeEach, describe, expect, type MockInstance, test, vi } from 'vitest';
import { checkOptions, warnOfCloseOptions } from '../../../src/api/options/known-options.ts';
import { webSocketTransport } from '../../../src/index.ts';
import { connected, connecting, outcome, soon } from '../../support/setup.ts';

let warnings: MockInstance<typeof process.emitWarning>;
beforeEach(() => {
  warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
});
afterEach(() => warnings.mockRestore());

const said = (): string[] => warnings.mock.calls.map(([message]) => String(message));

describe('an unknown option', () => {
  test('with a very long name is not repeated whole', () => {
    warnOfCloseOptions({ ['x'.repeat(60_000)]: 1 });
    expect(said()).toEqual([expect.stringMatching(/^.{1,2100}It is ignored$/)]);
  });

  test.each([
    ['acquire', 'ttl', 'lease'],
    ['acquire', 'leaseTime', 'lease'],
    ['acquire', 'retryCount', 'wait'],
    ['acquire', 'waitTime', 'wait'],
    ['acquire', 'wiat', 'wait'],
    ['acquire', 'maxhold', 'maxHold'],
    ['acquire', 'abortSignal', 'signal'],
    ['connect', 'token', 'credentials'],
    ['connect', 'password', 'credentials'],
    ['connect', 'ttl', 'sessionTtl'],
    ['connect', 'sessionTTL', 'sessionTtl'],
    ['connect', 'timeout', 'connectTimeout'],
    ['connect', 'url', 'endpoints'],
    ['connect', 'endpoint', 'endpoints'],
    ['list', 'max', 'limit'],
    ['once', 'ttl', 'lease'],
  ] as const)(
    'the SDK method %s() reports the unknown option `%s` with an error that suggests the option `%s`',
    (call, typed, meant) => {
      expect(() => checkOptions(call, { [typed]: 1 })).toThrow(
        `\`${call}\` has no option \`${typed}\`: did you mean \`${meant}\`?`,
      );
    },
  );

  test('the error for an unknown option lists the valid options if none has a similar name', () => {
    expect(() => checkOptions('list', { zebra: 1 })).toThrow(
      /no option `zebra`: the options are limit, after, timeout/,
    );
  });

  test('of close() warns only once, and suggests the right name', () => {
    for (const timeout of [1, 2]) warnOfCloseOptions({ timeout });
    expect(said()).toEqual(['`close` has no option `timeout`: did you mean `drain`? It is ignored']);
  });

  test('is refused by every call', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('held', { lease: '1m' }));
    const [semaphore, latch] = [client.semaphore('s', { limit: 1 }), client.latch('l', { count: 1 })];
    const election = client.election('e');
    const fn = vi.fn<() => void>();
    const key = 'k'.repeat(32);
    const zebra = (options?: object): never => ({ ...options, zebra: 1 }) as never;
    const calls = [
      () => connecting(world, cluster, zebra()),
      () => webSocketTransport(zebra()),
      () => client.acquire('a', zebra()),
      () => client.tryLock('a', zebra()),
      () => client.acquireAll(['a'], zebra()),
      () => client.withLock('a', zebra(), fn),
      () => client.withAll(['a'], zebra(), fn),
      () => client.once('a', zebra({ key, keep: '1d' }), fn),
      () => client.cronJob('a', zebra({ key }), fn),
      () => client.schedule('a', '@every 1s', zebra(), fn),
      () => client.pauseSchedule('a', zebra({ for: '1h' })),
      () => client.resumeSchedule('a', zebra()),
      () => client.forgetSchedule('a', zebra()),
      () => client.rerunSchedule('a', zebra()),
      () => client.listSchedules('', zebra()),
      () => client.resetCompletion('a', key, zebra()),
      () => client.revokePermit('s', { session: 1, handle: 1 }, zebra()),
      () => client.unreserve('a', zebra()),
      () => client.inspect('a', zebra()),
      () => client.list('', zebra()),
      () => client.watch('a', zebra()),
      () => client.status(zebra()),
      () => client.semaphore('s', zebra({ limit: 1 })),
      () => client.latch('l', zebra({ count: 1 })),
      () => client.keyed.acquire('a', zebra({ lease: '1m' })),
      () => client.keyed.extend('a', key, '1m', zebra()),
      () => client.keyed.release('a', key, zebra()),
      () => lock.extend('1m', zebra()),
      () => lock.upgrade(zebra()),
      () => lock.downgrade(zebra()),
      () => semaphore.acquire(zebra()),
      () => semaphore.tryPermit(zebra()),
      () => semaphore.withPermit(zebra(), fn),
      () => semaphore.setLimit(2, zebra()),
      () => latch.countDown(key, zebra()),
      () => latch.wait(zebra()),
      () => latch.reset(zebra()),
      () => election.run(zebra(), fn),
      () => election.leader(zebra()),
      () => election.observe(zebra()),
    ];
    for (const call of calls)
      await expect(async () => await call()).rejects.toMatchObject({
        code: 'LOCKD_INVALID',
        message: expect.stringContaining('has no option `zebra`'),
      });
    expect([said(), fn.mock.calls, cluster.holder('a')]).toEqual([[], [], undefined]);
  });

  test('of release() or close() causes a warning, and the lock is freed', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    await soon(world, lock.release({ rows: [] } as never));
    expect(cluster.holder('a')).toBeUndefined();
    await soon(world, client.acquire('b'));
    await soon(world, client.close({ force: true, signal: 'SIGTERM' } as never));
    expect(cluster.holder('b')).toBeUndefined();
    expect(said()).toEqual([expect.stringMatching(/no option `rows`/), expect.stringMatching(/no option `signal`/)]);
  });

  test('close() does not treat a signal name or an event object that it receives as a callback as unknown options', () => {
    class MouseEvent {
      readonly isTrusted = true;
    }
    for (const given of [undefined, null, 'SIGTERM', 7, new MouseEvent()]) warnOfCloseOptions(given);
    expect(said()).toEqual([]);
  });
});

test('the error for a boolean option with a value of another type names the option', () => {
  expect(() => checkOptions('acquire', { background: 'true' })).toThrow(
    '`background` must be true or false, not "true"',
  );
  checkOptions('acquire', { steal: true, background: undefined });
});

test('client.on() refuses an unknown event, and a listener that is no function', async () => {
  const { client } = await connected();
  expect(() => client.on('error' as never, () => {})).toThrow(
    'there is no event "error": the events are connected, disconnected, suspect, recovered, lost, opened',
  );
  expect(() => client.on('opened', undefined as never)).toThrow('on("opened", listener) needs a function to call');
});

test('acquire() warns that `timeout` does not limit the wait for a busy lock if `wait` is not set', async () => {
  const { world, client } = await connected();
  void client.acquire('a', { timeout: 300 });
  void client.acquire('a', { timeout: 300, wait: 300 }).catch(() => {});
  await world.settle();
  expect(said()).toEqual([expect.stringMatching(/`timeout` limits the wait for a response.*set `wait`/)]);
});

describe('calls in the style of other libraries', () => {
  test('calls in the style of other lock libraries, such as withLock() with an array, fail with an error that shows the correct form', async () => {
    const { client } = await connected();
    const calls: readonly (readonly [() => unknown, RegExp])[] = [
      [() => client.withLock(['a', 'b'] as never, () => 1), /`withAll` for several names/],
      [() => client.once('lost', (() => {}) as never, undefined as never), /for an event, use on\(event, listener\)/],
      [() => client.latch('a', 3 as never), /such as { count: 3 }/],
      [() => client.semaphore('a', {} as never), /such as { limit: 3 }/],
      [() => client.list({ limit: 5 } as never), /a string as its first argument/],
      [() => client.acquire('a', { wait: -1 }), /`wait` must be from 0 to 604800000 ms, or Infinity, not -1/],
      [() => client.acquire('a', { wait: '30d' }), /or Infinity/],
    ];
    for (const [call, message] of calls) await expect(async () => await call()).rejects.toThrow(message);
  });

  test('election.run refuses `wait`, and suggests a signal', async () => {
    const { client } = await connected();
    await expect(client.election('a').run(() => {}, { wait: 1000 } as never)).rejects.toThrow(
      '`election.run` has no option `wait`: pass a `signal`',
    );
  });
});

test('a client event listener that throws causes a process warning', async () => {
  const { world, cluster, client } = await connected();
  client.on('disconnected', () => {
    throw new TypeError('logger.wran is not a function');
  });
  for (let round = 0; round < 2; round++) {
    cluster.breakConnections();
    await world.settle();
  }
  expect(said()).toEqual([expect.stringMatching(/event listener threw.*logger\.wran is not a function\n +at /)]);
});

test.each(['true', 'yes', '', 0, '0s', Number.NaN, {}])('`steal: %o` is refused, not ignored', async (steal) => {
  const { world, cluster, client } = await connected();
  const options = { steal: steal as never };
  const results = [outcome(client.acquire('a', options)), outcome(client.acquireAll(['a'], options))];
  await world.settle();
  const message = expect.stringContaining("`steal` must be true, false or a duration like '30s'");
  for (const { error } of results) expect(error).toMatchObject({ code: 'LOCKD_INVALID', message });
  expect([cluster.sent('acquire'), said()]).toEqual([[], []]);
});
