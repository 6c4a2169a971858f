/** The flags and fields that `last-release-flags.ts` lists. Today's code reads few of them. */
import { PROTOCOL_VERSION } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { encodeText } from '../../src/peers/handshake.ts';
import { encodeApp, encodeProbe } from '../../src/peers/peer-codec.ts';
import { setUp } from '../diagnostics/activity-fixture.ts';
import { clientOf } from '../embed/kubernetes/examples.ts';
import { Fleet } from '../embed/worker-thread/member/fleet.ts';

const identity = { instanceId: 'i', incarnation: 1, clusterId: undefined };

test('the last release reads `leaseGrace` in the handshake between nodes', () => {
  const software = { software: 'test', level: 3, sinceMs: 0, isEmbedded: false };
  const hello = {
    version: 1,
    name: 'n1',
    identity,
    bootstrapHash: undefined,
    client: undefined,
    probe: false,
    software,
  };
  expect(JSON.parse(encodeText({ type: 'hello', hello }))).toMatchObject({ leaseGrace: true });
});

test('the last release reads `leaseGrace` and `findsScheduleRecords` in the welcome', async () => {
  const fleet = new Fleet();
  await fleet.cluster('a');
  expect(await fleet.send('a', ['hello', { version: PROTOCOL_VERSION, client: 'test' }])).toMatchObject([
    ['welcome', { leaseGrace: true, findsScheduleRecords: true }],
  ]);
});

test('the last release reads `awaitsNotices` after forwarded renewals', () => {
  expect(encodeApp({ type: 'renew', renewals: [5, 1] }).slice(1)).toEqual([[5, 1], true]);
});

test('the last release reads `lastIndex` and `beginning` in a join probe', () => {
  const probe = { type: 'join-answer', identity, phase: 'empty', bootstrapHash: 'h', verdict: 'undecided' } as const;
  const fields = encodeProbe({ ...probe, lastIndex: 7, beginning: 0 });
  expect([fields[9], fields[12]]).toEqual([7, 0]);
});

test('the last release reads `marksKeyExpiries` and `index` in a node’s part of the history', async () => {
  const query = { name: 'a', since: 0, until: 1, limit: 1, search: { isLostOnly: true } };
  expect(await setUp().activity.history.read(query)).toMatchObject({
    marksKeyExpiries: true,
    index: expect.any(Number),
  });
});

test('the last release reads `isAddressProven` in a report, even if it is false', async () => {
  const fleet = new Fleet();
  await fleet.start('a');
  expect(await fleet.ask('a', 'report')).toMatchObject({ isAddressProven: false });
});

test('the last release reads `staying` in the answer to a leaver that must wait', async () => {
  const fleet = new Fleet();
  const [a, b, c] = await fleet.cluster('a', 'b', 'c');
  const { name, cluster } = c.report();
  const request = { clusterId: cluster?.id, name, client: clientOf('c'), level: 3, startedMs: 0 };
  expect(await fleet.ask('a', 'leave', request)).toMatchObject({
    seat: 'waiting',
    staying: expect.arrayContaining([a.report().name, b.report().name]),
  });
});
