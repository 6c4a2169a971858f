import { afterEach, beforeEach, describe, expect, type MockInstance, test, vi } from 'vitest';
import { checkOptions } from '../../../src/api/options/known-options.ts';
import { connected, connecting, outcome } from '../../support/setup.ts';

let warnings: MockInstance<typeof process.emitWarning>;
beforeEach(() => {
  warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
});
afterEach(() => warnings.mockRestore());

const said = (): string[] => warnings.mock.calls.map(([message]) => String(message));

describe('an unknown option', () => {
  test('with a very long name is not repeated whole', () => {
    checkOptions('acquire', { ['x'.repeat(60_000)]: 1 }, false);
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
    ['close', 'timeout', 'drain'],
    ['semaphore', 'permits', 'limit'],
    ['once', 'ttl', 'lease'],
  ] as const)(
    'the SDK method %s() reports the unknown option `%s` with an error that suggests the option `%s`',
    (call, typed, meant) => {
      expect(() => checkOptions(call, { [typed]: 1 }, true)).toThrow(
        `\`${call}\` has no option \`${typed}\`: did you mean \`${meant}\`?`,
      );
    },
  );

  test('the error for an unknown option lists the valid options if none has a similar name', () => {
    expect(() => checkOptions('list', { zebra: 1 }, true)).toThrow(
      /no option `zebra`: the options are limit, after, timeout/,
    );
  });

  test('acquire() with an unknown option succeeds, and warns only once', async () => {
    const { world, client } = await connected();
    for (const name of ['a', 'b']) {
      const acquiring = outcome(client.acquire(name, { leaseMs: 1000 } as never));
      await world.settle();
      expect(acquiring).toMatchObject({ state: 'fulfilled' });
    }
    expect(said()).toEqual(['`acquire` has no option `leaseMs`: did you mean `lease`? It is ignored']);
  });

  test('a client with `strict: true` rejects unknown options, and tryLock() always does', async () => {
    const { world, cluster, client } = await connected({ strict: true });
    const ttl = { ttl: 1000 } as never;
    for (const call of [client.acquire('a', ttl), client.withLock('a', ttl, () => 1), client.inspect('a', ttl)])
      await expect(call).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    expect(() => client.semaphore('s', { limit: 1, size: 2 } as never)).toThrow(/`size`/);
    await expect(connecting(world, cluster, { strict: true, token: 'x' } as never)).rejects.toThrow(/`credentials`/);
    const easy = await connecting(world, cluster);
    await expect(easy.tryLock('a', ttl)).rejects.toThrow(/`lease`/);
    expect(said()).toEqual([]);
  });

  test('close() does not treat a signal name or an event object that it receives as a callback as unknown options', () => {
    class MouseEvent {
      readonly isTrusted = true;
    }
    for (const given of [undefined, null, 'SIGTERM', 7, new MouseEvent()]) checkOptions('close', given, true);
  });
});

test('the error for a boolean option with a value of another type names the option', () => {
  expect(() => checkOptions('acquire', { background: 'true' }, true)).toThrow(
    '`background` must be true or false, not "true"',
  );
  checkOptions('acquire', { steal: true, background: undefined }, true);
});

test('client.on() warns about an unknown event name', async () => {
  const { client } = await connected();
  client.on('lost', () => {});
  client.on('error' as never, () => {});
  expect(said()).toEqual([
    'there is no event "error": the events are connected, disconnected, suspect, recovered, lost, opened',
  ]);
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

  test('election.run warns that it ignores `wait`', async () => {
    const { world, client } = await connected();
    const running = outcome(client.election('a').run((term) => term.release().then(() => 1), { wait: 1000 } as never));
    await world.settle();
    expect(running.value).toBe(1);
    expect(said()).toEqual([expect.stringMatching(/`election.run` ignores `wait`: pass a `signal`/)]);
  });
});

test('a client event listener that throws, or is not a function, causes a process warning', async () => {
  const { world, cluster, client } = await connected();
  client.on('disconnected', () => {
    throw new TypeError('logger.wran is not a function');
  });
  client.on('opened', undefined as never);
  expect(said()).toEqual(['on("opened", listener) needs a function to call']);
  for (let round = 0; round < 2; round++) {
    cluster.breakConnections();
    await world.settle();
  }
  expect(said().slice(1)).toEqual([
    expect.stringMatching(/event listener threw.*logger\.wran is not a function\n +at /),
  ]);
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
