import { EventEmitter } from 'node:events';
import type { LockClient } from '@lockd/client';
import { expect, test, vi } from 'vitest';
import { clusterOf } from '../../../src/embed/app-thread/cluster-api.ts';
import type { Instance, InstanceReference, InstanceStatus } from '../../../src/embed/app-thread/shared-instance.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { hasEnded, including, processWarnings } from '../helpers.ts';

function start(given: object = {}) {
  const clock = new FakeClock();
  const client = Object.assign(new EventEmitter(), { session: 1, isClosing: false });
  const status = { state: 'pending', reason: 'why', node: null, ...given };
  const instance = {
    status: vi.fn<Instance['status']>(async () => status as InstanceStatus),
    init: vi.fn<Instance['init']>(),
    metrics: vi.fn<Instance['metrics']>(),
  };
  const leave = vi.fn<InstanceReference['leave']>();
  const parts = { clock, log: undefined, isClosing: () => client.isClosing };
  const cluster = clusterOf(client as unknown as LockClient, { instance, leave }, parts);
  const warnings = processWarnings();
  const warningsAfter = async (ms: number): Promise<string[]> => {
    clock.advance(ms);
    await new Promise(setImmediate);
    return warnings.splice(0);
  };
  return { cluster, client, status, instance, leave, warningsAfter };
}

test.each([
  [null, 'cannot get locks'],
  [{ role: 'leader', conditions: [{ effect: 'none' }] }, 'is not ready'],
  [{ role: 'leader', conditions: [{ effect: 'none' }, { effect: 'refuses-locks' }] }, 'cannot get locks'],
])('each outage of 10 s causes one warning (node: %j)', async (node, text) => {
  const { client, warningsAfter } = start({ node });
  for (const [trouble, end] of [
    ['disconnected', 'connected'],
    ['suspect', 'recovered'],
  ] as const) {
    client.emit(trouble);
    expect([await warningsAfter(9999), await warningsAfter(1)]).toEqual([[], [`this process ${text}: why`]]);
    client.emit(trouble);
    expect(await warningsAfter(10_000)).toEqual([]);
    client.emit(end);
  }
});

test('a client that has recovered or is closing causes no warning', async () => {
  const { client, warningsAfter } = start();
  for (const event of ['disconnected', 'opened']) client.emit(event);
  expect(await warningsAfter(10_000)).toEqual([]);
  client.emit('disconnected');
  client.isClosing = true;
  expect(await warningsAfter(10_000)).toEqual([]);
});

test.each([
  [0, 0],
  [1, 1],
])('a long wait of settled() with session %i causes %i warnings, and ends on close()', async (session, count) => {
  const { cluster, client, warningsAfter } = start();
  client.session = session;
  const settled = cluster.settled();
  expect(await hasEnded(settled)).toBe(false);
  expect(await warningsAfter(10_000)).toHaveLength(count);
  client.isClosing = true;
  await expect(settled).rejects.toMatchObject({ code: 'LOCKD_CLOSED', retryable: false });
});

test.each(['ready', 'uninitialized', 'no-quorum'])(
  'settled() asks only for the state, and resolves to %s',
  async (state) => {
    const { cluster, client, instance } = start({ state });
    expect(await cluster.settled()).toBe(state);
    expect(instance.status).toHaveBeenCalledWith(client, true);
  },
);

test('leave() takes a timeout or a signal name, and does not leave with invalid options', async () => {
  const { cluster, leave } = start();
  for (const options of [undefined, 'SIGTERM', {}, { handover: '3s' }, { handover: 0 }])
    await cluster.leave(options as never);
  for (const options of ['3s', 3, { handover: -1 }, { handover: '49h' }])
    await expect(cluster.leave(options as never)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  expect(leave.mock.calls.flat()).toEqual([10_000, 10_000, 10_000, 3000, 0]);
});

test('leave() with an unknown option warns, and leaves', async () => {
  const { cluster, leave } = start();
  const warnings = processWarnings();
  await cluster.leave({ signal: 'SIGTERM', handover: '3s' } as never);
  expect([leave.mock.calls, warnings]).toEqual([[[3000]], [expect.stringContaining('no option `signal`')]]);
});

test('init() passes its options on, and creates nothing with invalid ones', async () => {
  const { cluster, instance } = start();
  await cluster.init();
  await cluster.init({ pause: '48h', force: true, replaces: ' old\n' });
  for (const options of [7, { replace: 'old' }, { force: 'no' }, { replaces: ' ' }, { replaces: 1 }, { pause: 'x' }])
    await expect(cluster.init(options as never)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  expect(instance.init.mock.calls.map(([request]) => request)).toEqual([
    {},
    { pauseMs: 172_800_000, force: true, replaces: 'old' },
  ]);
});

test.each([
  [true, ' ', 'must be the path'],
  [true, 'missing.backup', 'does not exist'],
  [true, import.meta.filename, 'is not a lockd backup'],
  [undefined, 'locks.backup', 'needs several machines'],
])('init() creates nothing if `from` cannot be restored (case %#)', async (takesBackups, from, words) => {
  const { cluster, instance } = start();
  Object.assign(instance, { takesBackups });
  await expect(cluster.init({ from })).rejects.toMatchObject({ code: 'LOCKD_INVALID', message: including(words) });
  expect(instance.init).not.toHaveBeenCalled();
});

test.each(['the timer', 'settled()'])(
  'a later outage is timed anew if %s has found the instance ready',
  async (finder) => {
    const { cluster, client, status, warningsAfter } = start({ state: 'ready' });
    client.emit('suspect');
    expect(await warningsAfter(finder === 'the timer' ? 10_000 : 5000)).toEqual([]);
    if (finder === 'settled()') await cluster.settled();
    status.state = 'pending';
    client.emit('suspect');
    expect([await warningsAfter(9999), await warningsAfter(1)]).toMatchObject([[], { length: 1 }]);
  },
);

test.each([
  [true, []],
  [false, [expect.stringContaining('The error of a lock call has the cause')]],
])('a client whose instance is ready again has 10 s more to open its session (opens: %s)', async (opens, warnings) => {
  const { client, warningsAfter } = start({ reason: 'the client has no session yet' });
  client.emit('disconnected');
  expect(await warningsAfter(10_000)).toEqual([]);
  if (opens) client.emit('opened');
  expect(await warningsAfter(10_000)).toEqual(warnings);
});
