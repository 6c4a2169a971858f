import { connect, type LockClient, type NameInfo } from '@lockd/client';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { inspect, list } from '../../../src/cli/commands/inspect.ts';
import { why } from '../../../src/cli/commands/why.ts';
import { Settings } from '../../../src/cli/common/settings.ts';
import { chainFrom, explain } from '../../../src/explain/lock-text.ts';
import { TestNodes } from '../../support/nodes.ts';

const MINUTE_MS = 60_000;
const nothing: NameInfo = {
  name: 'report',
  kind: 'lock',
  limit: null,
  holders: [],
  waiters: [],
  holderCount: 0,
  waiterCount: 0,
  index: 1,
};
const held = (name: string, session: number, waitsFor?: string, isCertain = true): NameInfo => ({
  ...nothing,
  name,
  holderCount: 1,
  holders: [
    {
      ...{ session, handle: 1, token: session, mode: 'exclusive', since: 0, metadata: { host: `web${session}` } },
      ...(waitsFor === undefined ? {} : { waitsFor: [{ name: waitsFor, isCertain }] }),
    },
  ],
});

describe('lockd why', () => {
  test('lockd why reports when an HTTP or Redis lock expires, and that one restored by lockd recover may be reserved without expiry', () => {
    const holders = [{ session: 7, handle: 0, token: 7, mode: 'exclusive', isKeyed: true, restMs: 5000 }] as const;
    expect(explain([{ ...nothing, holders, holderCount: 1 }], 0)).toEqual([
      'report is held by keyed lock 7. Unless it is extended or released, it expires within 5 s.',
    ]);
    const reservation = { why: 'delay', mode: 'exclusive', token: 7, restMs: 1e12 } as const;
    const reservations = [{ ...reservation, isRecovered: true, isPermanent: true }];
    expect(explain([{ ...nothing, reservations }], 0)[0]).toContain(
      'It stays reserved without expiry because of the recovery of a keyed lock',
    );
  });

  test('lockd why reports the holder, how long it has held the lock, and the first waiter', () => {
    const waiters = [{ session: 9, handle: 1, mode: 'exclusive', position: 1, since: 40 * MINUTE_MS }] as const;
    const info = { ...held('report', 7), waiters, waiterCount: 3 };
    expect(explain([info], 41 * MINUTE_MS)).toEqual([
      'report is held for 41 min by host=web7 (session 7).',
      '3 requests are waiting; the first, for 60 s, is session 9.',
    ]);
  });

  test('lockd why reports a minHold reservation of a lock without holders, with a shell-quoted command to remove it', () => {
    const reservations = [{ why: 'minHold', mode: 'exclusive', token: 5, restMs: 50 * MINUTE_MS }] as const;
    expect(explain([{ ...nothing, reservations, reservationCount: 1 }], 0)).toEqual([
      'Nobody holds report. It stays reserved for 50 min because of minHold; lockd release report --force removes the reservation. Do that only if the former holder has stopped working.',
    ]);
    const command = (name: string): string | undefined =>
      /; (lockd release .*) removes the reservation/s.exec(
        explain([{ ...nothing, name, reservations, reservationCount: 1 }], 0).join(),
      )?.[1];
    expect(['a b', "x'; rm -rf ~", '-o', 'a\n\u202e'].map(command)).toEqual([
      "lockd release 'a b' --force",
      String.raw`lockd release 'x'\''; rm -rf ~' --force`,
      'lockd release --force -- -o',
      String.raw`lockd release $'a\x0a\xe2\x80\xae' --force`,
    ]);
    expect(explain([nothing], 0)).toEqual(['report is free.']);
  });

  test('lockd why follows the chain of holders that wait for other locks, and reports a deadlock', () => {
    const sentences = explain([held('a', 1, 'b'), held('b', 2, 'a')], MINUTE_MS, true);
    expect(sentences).toContain('The holder of a is itself waiting for b.');
    expect(sentences.at(-1)).toContain('This is a deadlock');
  });

  test.each<[string, NameInfo[], RegExp]>([
    ['tasks of one process queue for one lock', [held('a', 1, 'a', false)], /^The holder of a also has a request/],
    ['a withLock() callback waits for its own lock', [held('a', 1, 'a')], /^This is a deadlock/],
    [
      'a wait may belong to another task',
      [held('a', 1, 'b'), held('b', 2, 'a', false)],
      /^The holder of b is itself waiting for a, possibly in an unrelated task/,
    ],
    [
      'an uncertain wait leads to a cycle',
      [held('a', 1, 'b', false), held('b', 2, 'b')],
      /^The holder of a is itself waiting for b, possibly/,
    ],
  ])('lockd why reports a deadlock only if it is certain (case: %s)', async (_case, infos, last) => {
    const { names, isDeadlock } = await chainFrom('a', {
      inspect: async (name) => infos.find((info) => info.name === name) ?? nothing,
      list: async () => [],
    });
    expect(explain(names, MINUTE_MS, isDeadlock).at(-1)).toMatch(last);
  });
});

describe('lockd why and ls on a running cluster', () => {
  let cluster: TestNodes | undefined;
  let client: LockClient | undefined;
  afterEach(async () => {
    vi.restoreAllMocks();
    await client?.close({ force: true });
    await cluster?.stop();
  });

  test('on a running cluster, lockd why follows a holder to the lock that it waits for, and lockd ls prints all of 2500 locks', async () => {
    cluster = await TestNodes.start(1);
    const { clientUrl } = await cluster.leader();
    client = await connect({ endpoints: [clientUrl] });
    const printed: string[] = [];
    vi.spyOn(process.stdout, 'write').mockImplementation((text) => printed.push(String(text)) > 0);
    const settings = new Settings({ endpoints: clientUrl, output: 'json' }, {});

    await client.semaphore('pool', { limit: 3 }).acquire({ permits: 2 });
    for (const show of [inspect, why]) await show('pool', new Settings({ endpoints: clientUrl }, {}));
    expect(printed.splice(0).join('')).toMatch(/held \(2 permits\) for .*held for \d+ s with 2 permits by \S+ on /s);

    const holder = client;
    const inner = new AbortController();
    await holder.acquire('b');
    const waits = holder.withLock('a', () => holder.acquire('b', { signal: inner.signal }));
    waits.catch(() => {});
    await expect.poll(async () => (await holder.inspect('b')).waiterCount).toBe(1);
    expect(await why('a', settings)).toBe(0);
    expect(JSON.parse(printed.splice(0).join(''))).toMatchObject({ name: 'a', names: [{ name: 'a' }, { name: 'b' }] });
    inner.abort();

    const names = Array.from({ length: 2500 }, (_, place) => `many:${place}`);
    await Promise.all(names.map((name) => holder.acquire(name)));
    expect(await list('many:', settings)).toBe(0);
    expect(printed.map((line) => (JSON.parse(line) as NameInfo).name).sort()).toEqual(names.sort());
  });
});
