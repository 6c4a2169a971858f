import { EventEmitter } from 'node:events';
import type { LockClient } from '@lockd/client';
import { warnOnce } from '@lockd/client/portable';
import { expect, test, vi } from 'vitest';
import type { InstanceStatus } from '../../../src/embed/app-thread/shared-instance.ts';
import { StatusWatch } from '../../../src/embed/app-thread/status-watch.ts';
import { SHUTTING_DOWN } from '../../../src/embed/discovery/protocol.ts';
import { condition, instanceWarnings, membershipCondition } from '../../../src/explain/conditions.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { processWarnings } from '../helpers.ts';

const MINUTE = 60;
const LEADER = { name: 'a', role: 'leader', members: ['a', 'b', 'c'].map((name) => ({ name, role: 'voter' })) };
const ONE_VOTER = 'the cluster has only one voter. Run three';

function start(given: object = {}, clientCount = 1) {
  const clock = new FakeClock();
  const status = { state: 'ready', reason: null, warnings: [], node: LEADER, ...given };
  const instance = { status: vi.fn<() => Promise<InstanceStatus>>(async () => ({ ...status }) as never) };
  const client = Object.assign(new EventEmitter(), { session: 1 });
  const closing = new AbortController();
  for (let count = 0; count < clientCount; count++)
    new StatusWatch(client as unknown as LockClient, instance, { clock, isClosing: () => false }).pollUntil(
      closing.signal,
    );
  const warnings = processWarnings();
  /** Changes the status, lets time pass, and returns the new warnings. */
  const after = async (seconds: number, change: object = {}): Promise<string[]> => {
    Object.assign(status, change);
    for (let passed = 0; passed < seconds; passed += 10) {
      clock.advance(10_000);
      await new Promise(setImmediate);
    }
    return warnings.splice(0);
  };
  return { client, instance, closing, after };
}

test('a connected instance that is not ready warns once for each time, without a call of settled()', async () => {
  const { after } = start({ state: 'pending', reason: 'port closed' });
  expect(await after(20)).toEqual(['this process is not ready: port closed']);
  expect(await after(5 * MINUTE)).toEqual([]);
  expect(await after(MINUTE, { state: 'ready' })).toEqual([]);
  expect(await after(40, { state: 'pending', reason: 'disk full' })).toEqual(['this process is not ready: disk full']);
});

test('an instance that joins within 10 s, or that shuts down, does not warn', async () => {
  const { after } = start({ state: 'pending', reason: 'joining' });
  expect(await after(10)).toEqual([]);
  expect(await after(MINUTE, { state: 'ready' })).toEqual([]);
  expect(await after(2 * MINUTE, { state: 'pending', reason: SHUTTING_DOWN })).toEqual([]);
});

test.each([
  ['uninitialized', ['this process cannot get locks: no leader']],
  ['pending', []],
])(
  'without a session, an instance that was %s warns only if the warning of its client is outdated',
  async (state, all) => {
    const { client, after } = start({ state, reason: 'waiting', node: null });
    client.session = 0;
    expect(await after(20 * MINUTE)).toEqual([]);
    expect(await after(MINUTE, { state: 'pending', reason: 'no leader' })).toEqual(all);
  },
);

test.each([
  ['a leader with other voters', LEADER, 'is not ready'],
  ['a follower', { ...LEADER, role: 'follower', leader: 'b' }, 'is not ready'],
  ['the only voter', { ...LEADER, members: LEADER.members.slice(0, 1) }, 'cannot get locks'],
])('a stalled disk at %s is reported truly', async (_, node, text) => {
  const conditions = [condition('disk-stalled', 'stalled')];
  const { after } = start({ state: 'pending', reason: 'stalled', node: { ...node, conditions } });
  expect(await after(20)).toEqual([`this process ${text}: stalled`]);
});

test('a warning of the status is emitted after 15 minutes, once for all clients, and again if it has ended', async () => {
  const { after } = start({ warnings: [ONE_VOTER] }, 2);
  expect(await after(15 * MINUTE)).toEqual([]);
  expect(await after(10)).toEqual([`this has lasted 15 min: ${ONE_VOTER}`]);
  expect(await after(60 * MINUTE)).toEqual([]);
  await after(3 * MINUTE, { warnings: [] });
  expect(await after(16 * MINUTE, { warnings: [ONE_VOTER] })).toHaveLength(1);
});

test('risks that each last 10 minutes are not emitted', async () => {
  const { after } = start();
  for (const warnings of [[ONE_VOTER], ['a new cluster'], [ONE_VOTER], []])
    expect(await after(10 * MINUTE, { warnings })).toEqual([]);
});

test('a risk lasts through a failover, and through changes of its figures, its nodes and its advice', async () => {
  const { after } = start();
  const emitted = [];
  for (let minute = 0; minute < 40; minute++) {
    const spread = membershipCondition('one-machine', `a quorum runs on "10.0.0.1". Delete pod-${minute}`);
    const node = {
      ...LEADER,
      name: `leader-${minute}`,
      warnings: [spread.message],
      conditions: [spread, condition('disk-stalled', `pending for ${minute} min`)],
    };
    const isFailover = minute % 7 === 6;
    emitted.push(...(await after(MINUTE, { node, warnings: isFailover ? [] : instanceWarnings(node as never) })));
  }
  expect(emitted).toEqual([
    'this has lasted 15 min: a quorum runs on "10.0.0.1". Delete pod-15',
    'this has lasted 15 min: leader-15: pending for 15 min',
  ]);
});

test.each(['instance', 'leader'])('a risk of the %s lasts although its whole text changes', async (source) => {
  const { after } = start();
  const emitted = [];
  for (let minute = 0; minute < 20; minute++) {
    const risks = [{ id: 'pod-watch', message: `error ${minute}` }];
    const change = source === 'instance' ? { risks } : { node: { ...LEADER, risks } };
    emitted.push(...(await after(MINUTE, { ...change, warnings: [`error ${minute}`] })));
  }
  expect(emitted).toEqual(['this has lasted 15 min: error 15']);
});

test('two risks that begin with the same words are both emitted', async () => {
  const node = { ...LEADER, conditions: ['b', 'c'].map((name) => membershipCondition(name, `silent: ${name}`)) };
  const { after } = start({ node, warnings: instanceWarnings(node as never) });
  expect(await after(16 * MINUTE)).toHaveLength(2);
});

test('a warning that was emitted at startup is not repeated', async () => {
  const { after } = start({ warnings: ['no volume'] });
  warnOnce('LOCKD_NO_VOLUME', 'no volume');
  expect(await after(20 * MINUTE)).toEqual(['no volume']);
});

test('the status is not read once close() has begun', async () => {
  const { after, closing, instance } = start();
  await after(10);
  closing.abort();
  expect(await after(2 * MINUTE, { state: 'pending', reason: 'the client is closing' })).toEqual([]);
  expect(instance.status).toHaveBeenCalledOnce();
});
