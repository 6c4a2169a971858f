import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PastHold } from '@lockd/client/protocol';
import { nodeId } from '@lockd/raft';
import { describe, expect, test } from 'vitest';
import { ClusterHistory } from '../../src/diagnostics/cluster-history.ts';
import type { NodeHistory } from '../../src/diagnostics/history.ts';
import { HistoryFiles } from '../../src/diagnostics/history-files.ts';
import { OP, OPEN_FLAG } from '../../src/lock-table/commands/definitions.ts';
import { SILENT_SINK } from '../../src/lock-table/state/state.ts';
import { options } from '../lock-table/table-fixture.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { directory, START_MS, setUp } from './activity-fixture.ts';

const SHARED = { mode: 'shared' } as const;

/**
 * Creates a node fixture that records history. `periods` returns the mode, start, end and cause of each record of the
 * lock `a`, earliest first.
 */
function node(level?: number, store = new HistoryFiles(directory())) {
  const fixture = setUp(store, 0, level);
  const holds = async (name = 'a') => (await fixture.history(name))?.holds.toReversed() ?? [];
  const periods = async () =>
    (await holds()).map(({ mode, since, until, cause }) => [mode, since - START_MS, until - START_MS, cause]);
  return { ...fixture, holds, periods };
}

describe('a change of mode', () => {
  test('the lock history shows a shared-to-exclusive upgrade as the end of the shared lock, followed by an exclusive lock that overlaps no other holder', async () => {
    const { open, pass, periods, history } = node();
    const [one, other] = [open(), open()];
    const [upgraded, read] = [one.acquire('a', SHARED), other.acquire('a', SHARED)];
    await pass(3000);
    other.send(OP.release, read);
    await pass(100);
    one.send(OP.upgrade, upgraded);
    await pass(10);
    expect((await history('a'))?.current).toMatchObject([{ mode: 'exclusive', since: START_MS + 3100 }]);
    one.send(OP.release, upgraded);
    expect(await periods()).toEqual([
      ['shared', 0, 3000, 'released'],
      ['shared', 0, 3100, 'upgraded'],
      ['exclusive', 3100, 3110, 'released'],
    ]);
  });

  test.each(['downgrade', 're-entry'])(
    'the lock history has two entries for an exclusive lock that becomes shared (cause: a %s)',
    async (way) => {
      const { open, pass, periods } = node();
      const client = open();
      const outer = client.acquire('a');
      const last = way === 'downgrade' ? outer : client.acquire('a', { ...SHARED, reenter: [outer] });
      await pass(3000);
      client.send(way === 'downgrade' ? OP.downgrade : OP.release, outer);
      await pass(2000);
      client.send(OP.release, last);
      expect(await periods()).toEqual([
        ['exclusive', 0, 3000, 'downgraded'],
        ['shared', 3000, 5000, 'released'],
      ]);
    },
  );

  test('at cluster feature level 1, the lock history gives each shared holder the start time of its own grant, not that of the first holder', async () => {
    const { open, pass, periods } = node(1);
    const late = open();
    open().acquire('a', SHARED);
    await pass(5000);
    const handle = late.acquire('a', SHARED);
    await pass(2000);
    late.send(OP.release, handle);
    expect(await periods()).toEqual([['shared', 5000, 7000, 'released']]);
  });
});

test('the lock history dates a holder that arrived in a snapshot from the snapshot’s installation, and marks the time as approximate', async () => {
  const { open, pass, activity, table, history } = node();
  const { session } = open();
  await pass(50_000);
  table.apply([OP.acquire, session, 1, 1, 0, 'a', 0], table.index + 1, 1, SILENT_SINK);
  activity.onReplaced();
  activity.times.isLive = true;
  await pass(1000);
  expect((await history('a'))?.current).toMatchObject([{ since: START_MS + 50_000, isApproximate: true }]);
});

describe('the recorded cause of a hold’s end', () => {
  test('the lock history records a Redis DEL as a release if the lock’s owner sends it, and as a deletion otherwise', async () => {
    const { open, pass, holds } = node();
    const [owner, oncall] = [open('billing'), open('oncall')];
    for (const deleter of [owner, oncall]) {
      owner.send(OP.redisAcquire, ['a'], 'value', 60_000);
      await pass(deleter === owner ? 2000 : 10);
      deleter.send(OP.redisDelete, ['a']);
    }
    expect(await holds()).toMatchObject([
      { cause: 'released', isKeyed: true },
      { cause: 'deleted', forcedBy: { credential: 'oncall' } },
    ]);
  });

  test('the lock history records a revoked semaphore permit with its count, and with who revoked it and why', async () => {
    const { open, holds } = node();
    const holder = open();
    const handle = holder.acquire('a', { permits: 5, count: 3 });
    open('oncall').send(OP.revokePermit, 'a', holder.session, handle, 0, ['by', 'ann', 'reason', 'hangs']);
    const forcedBy = { credential: 'oncall', by: 'ann', reason: 'hangs' };
    expect(await holds()).toMatchObject([{ cause: 'forced', permits: 3, forcedBy }]);
  });

  test('if one lock of an acquireAll is stolen, the history of the other locks names neither the new holder nor the reason', async () => {
    const { open, holds } = node();
    open().send(OP.acquireAll, ['a', 'b'], 0, 0, options({}));
    open('oncall').acquire('b', { steal: true, metadata: ['reason', 'b hangs'] });
    expect(await holds('b')).toMatchObject([{ takenBy: {}, forcedBy: { reason: 'b hangs' }, waiters: 0 }]);
    const [other] = await holds('a');
    expect([other?.isOtherNameStolen, other?.takenBy, other?.forcedBy]).toEqual([
      true,
      undefined,
      { credential: 'oncall' },
    ]);
  });

  test('the lock history distinguishes an expired session from a disconnected one, also with releaseOnDisconnect', async () => {
    const { open, apply, holds } = node();
    const [silent, gone] = [open('x', OPEN_FLAG.releaseOnDisconnect), open('x', OPEN_FLAG.releaseOnDisconnect)];
    silent.acquire('a');
    apply([OP.endSession, silent.session, 1, silent.session]);
    gone.acquire('a');
    apply([OP.detach, gone.session, 1]);
    expect(await holds()).toMatchObject([{ cause: 'session-expired' }, { cause: 'disconnected' }]);
  });

  test('the lock history records a briefly held lock as lost if an operator ends its session, even if the client then closes the session itself', async () => {
    const { open, apply, holds } = node();
    const client = open();
    client.acquire('a');
    apply([OP.beginEnding, client.session, ['by', 'ann']]);
    client.send(OP.close);
    expect(await holds()).toMatchObject([{ cause: 'session-ended', ending: { by: 'ann' } }]);
  });

  test('the lock history records a job’s key and whether the job completed, and distinguishes a cancelled acquire from a release', async () => {
    const { open, pass, holds } = node();
    const client = open();
    for (const end of ['cancel', 'fail', 'complete']) {
      const handle = client.acquire('a', { onceKey: 'monday' });
      await pass(2000);
      if (end === 'complete') client.send(OP.complete, handle, 'monday', 60_000);
      client.send(end === 'cancel' ? OP.cancel : OP.release, handle);
    }
    expect(await holds()).toMatchObject([
      { cause: 'cancelled' },
      { cause: 'released', key: 'monday', isCompleted: false },
      { cause: 'released', key: 'monday', isCompleted: true },
    ]);
  });
});

test('a history query reports the total number of current holders if it truncates their list, and null while the node catches up', async () => {
  const { open, history, activity } = node();
  const client = open();
  for (let count = 0; count < 30; count++) client.acquire('a', { permits: 30 });
  expect(await history('a', 5)).toMatchObject({ current: { length: 20 }, currentCount: 30 });
  expect(await history('a', 200)).toMatchObject({ current: { length: 30 }, currentCount: 30 });
  activity.times.isLive = false;
  expect(await history('a')).toMatchObject({ current: [], currentCount: null });
});

describe('the merged history of two nodes', () => {
  const hold = (token: number, since: number, until = 0): PastHold =>
    ({ session: token, handle: 1, token, mode: 'exclusive', since, until, cause: 'released' }) as PastHold;
  const current = (token: number) => [{ ...hold(token, 0), until: undefined }];
  const merge = (own: Partial<NodeHistory>, other: Partial<NodeHistory>) => {
    const empty = { holds: [], covered: [], current: [], index: 0 };
    const histories: ClusterHistory = new ClusterHistory({
      self: nodeId('n1'),
      clock: new FakeClock(),
      own: { read: async () => ({ ...empty, ...own }), isHeld: () => false },
      peers: {
        sendApp(peer, payload) {
          const answer = { ...payload, type: 'history-answer', json: JSON.stringify({ ...empty, ...other }) };
          queueMicrotask(() => histories.onPayload(peer, answer as never));
          return true;
        },
      },
    });
    return histories.collect(['n2'], { name: 'a', since: 0, until: 9999, limit: 9 });
  };

  test('the history merged from two nodes omits a current holder that only the lagging node lists', async () => {
    const found = await merge({ index: 5, current: current(5) }, { index: 9, current: current(9) });
    expect(found).toMatchObject({ current: [{ token: 9 }], currentCount: 1 });
  });

  test('the history merged from two nodes shows no overlapping exclusive holders although their clocks differ', async () => {
    const found = await merge({ holds: [hold(5, 0, 2000)] }, { holds: [hold(9, 1900, 4000)] });
    expect(found?.holds).toMatchObject([{ since: 2000 }, { until: 2000 }]);
  });
});

test('a history search by prefix returns the lost locks under those prefixes, with their names', async () => {
  const { open, pass, history } = node();
  const [client, thief] = [open(), open()];
  const names = ['a/"1\u009b', 'b/😀', 'c/1', 'ab'];
  const kept = client.acquire('a/kept');
  for (const name of names) client.acquire(name);
  await pass(2000);
  client.send(OP.release, kept);
  for (const name of names) thief.acquire(name, { steal: true });
  const found = async (prefixes: string[], isLostOnly = true) =>
    (await history('', 200, { search: { prefixes, isLostOnly } }))?.holds.map(({ name }) => name).sort();
  expect(await found(['a/', 'b/'])).toEqual(names.slice(0, 2));
  expect(await found(['b/😀', 'b/😁'])).toEqual(['b/😀']);
  expect(await found(['a/'], false)).toEqual([names[0], 'a/kept']);
  expect(await found([''])).toHaveLength(4);
  expect(await found([])).toEqual([]);
});

describe('a busy credential', () => {
  const gapsOf = async ({ history }: ReturnType<typeof node>, name: string) =>
    (await history(name))?.gaps.filter(({ until }) => until > START_MS);

  test('a credential that exceeds the lock history’s rate limit causes no dropped history entries for another credential', async () => {
    const path = directory();
    const fixture = node(undefined, new HistoryFiles(path));
    const [search, billing] = [fixture.open('search'), fixture.open('billing')];
    const handles = Array.from({ length: 2100 }, (_, at) => search.acquire(`search/${at}`));
    const own = billing.acquire('billing/payout');
    await fixture.pass(2000);
    for (const handle of handles) search.send(OP.release, handle);
    billing.send(OP.release, own);
    for (const ms of [2000, 2000]) await fixture.pass(ms);
    expect(await fixture.holds('billing/payout')).toHaveLength(1);
    expect(await gapsOf(fixture, 'billing/payout')).toEqual([]);
    expect(await gapsOf(fixture, 'search/2050')).toHaveLength(1);
    // In a stored file, a `span` line stands for a period without missing records.
    expect(readFileSync(join(path, 'history', '0000000001.jsonl'), 'utf8')).not.toMatch(/^{"span".*exceptPrefixes/m);
  });

  test('a credential that fills the lock history files evicts only its own history entries, also after a restart', async () => {
    const path = directory();
    const open = () => new HistoryFiles(path, { fileBytes: 4000, totalBytes: 24_000 });
    let store = open();
    const fixture = setUp({ append: (lines) => store.append(lines), chunks: () => store.chunks() });
    const [search, billing] = [fixture.open('search'), fixture.open('billing')];
    for (let round = 0; round < 100; round++) {
      const handles = Array.from({ length: 5 }, (_, at) => search.acquire(`search/${round}-${at}`));
      const own = round % 10 === 0 ? billing.acquire('billing/payout') : undefined;
      await fixture.pass(20_000);
      for (const handle of handles) search.send(OP.release, handle);
      if (own !== undefined) billing.send(OP.release, own);
      if (round === 50) store = open();
    }
    expect(await fixture.history('billing/payout')).toMatchObject({
      holds: { length: 10 },
      gaps: [{ since: 0, until: START_MS }],
    });
    for (let round = 0; round < 100; round++) {
      const { holds = [], gaps = [] } = (await fixture.history(`search/${round}-0`)) ?? {};
      const endMs = START_MS + 20_000 * (round + 1);
      expect(holds.length === 1 || gaps.some(({ until }) => until >= endMs), `round ${round}`).toBe(true);
    }
    const files = readdirSync(join(path, 'history'));
    expect(files.reduce((sum, file) => sum + statSync(join(path, 'history', file)).size, 0)).toBeLessThanOrEqual(
      24_000,
    );
    expect(files.length).toBeLessThan(10);
  });
});

test('a stored history file of format 3 can be queried by name and by prefix', async () => {
  const path = directory();
  mkdirSync(join(path, 'history'));
  writeFileSync(
    join(path, 'history', '0000000001.jsonl'),
    `
{"name":"a","hold":{"since":1000,"isApproximate":true,"until":4000,"cause":"stolen","waiters":0,"waitedMs":0,"takenBy":{"session":9},"mode":"exclusive","session":7,"handle":1,"token":8}}
{"span":{"since":500,"until":5000,"except":["b"]}}
`,
  );
  const { history } = node(undefined, new HistoryFiles(path));
  expect(await history('a')).toMatchObject({ holds: [{ token: 8 }], gaps: [{ since: 5000 }, { until: 500 }] });
  expect(await history('', 9, { search: { prefixes: [''], isLostOnly: true } })).toMatchObject({
    holds: [{ name: 'a' }],
    gaps: [{ since: 0, until: START_MS }],
  });
});

test('stored, compacted history files of format 3 can be queried, and report a gap only for the removed entries', async () => {
  const path = directory();
  cpSync(new URL('fixtures/history-0.4', import.meta.url), join(path, 'history'), { recursive: true });
  const { history } = node(undefined, new HistoryFiles(path));
  expect(await history('billing/payout')).toMatchObject({
    holds: [{ token: 100, cause: 'stolen', identity: { credential: 'billing' } }],
    gaps: [{ since: 7000 }, { until: 1000 }],
  });
  expect(await history('search/1')).toMatchObject({ holds: [], gaps: [{ since: 7000 }, { until: 5901 }] });
  expect(await history('search/6')).toMatchObject({ holds: [{ token: 6 }] });
});

describe('the losses of a spread', () => {
  const ITEM = { metadata: ['lockd.item', '1'] };
  const search = { prefixes: [''], isLostOnly: true };

  /** A session holds the given locks, and expires. */
  function lose({ open, apply }: ReturnType<typeof node>, names: readonly string[], given = {}): void {
    const { session, acquire } = open();
    for (const name of names) acquire(name, given);
    apply([OP.endSession, session, 1, session]);
  }
  const itemsOf = (spread: string, count: number) => Array.from({ length: count }, (_, id) => `${spread}/${id}`);

  test('push neither an earlier nor a later loss out of the history or its search, and fill the other rows', async () => {
    const scene = node();
    lose(scene, ['earlier']);
    lose(scene, itemsOf('small', 1), ITEM);
    await scene.pass(10);
    // More than the burst of the rate limit.
    for (let count = 0; count < 25; count++) lose(scene, itemsOf('sync', 100), ITEM);
    await scene.pass(10);
    lose(scene, ['later']);
    const { holds = [], isMore } = (await scene.history('', 20, { search })) ?? {};
    expect(holds.map(({ name }) => name?.replace(/\d+$/, ''))).toEqual([
      'later',
      ...Array.from({ length: 17 }, () => 'sync/'),
      'small/',
      'earlier',
    ]);
    expect(isMore).toBe(true);
  });
});
