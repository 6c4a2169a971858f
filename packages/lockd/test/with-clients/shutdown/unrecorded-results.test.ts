import type { CloseOptions, LockClient } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { DAILY, setUp, untilAborted } from '../schedule/schedule-fixture.ts';

type Start = (client: LockClient, work: () => Promise<void>) => unknown;
const ignore = (): void => {};

describe.each<[string, Start]>([
  ['once', (client, work) => client.once('job', { key: 'k', keep: '1d' }, work).catch(ignore)],
  ['cronJob', (client, work) => client.cronJob('job', { key: '2027-03-01' }, work).catch(ignore)],
  ['a tick', (client, work) => client.schedule('job', DAILY, { timeZone: 'UTC' }, work)],
  ['runNow', (client, work) => client.schedule('job', '@monthly', { timeZone: 'UTC' }, work).runNow().catch(ignore)],
])('close() during %s', (_, start) => {
  /** Starts a job that has 3 to 5 seconds left. */
  async function running(sessionTtl: '2s' | '60s') {
    const scene = await setUp();
    const client = await scene.connect({ sessionTtl });
    start(client, () => scene.cluster.sleep('6s'));
    await scene.cluster.advance('3s');
    return { ...scene, client };
  }

  test.each<[string, '2s' | '60s', CloseOptions]>([
    ['it ends within the drain', '60s', { drain: '6s' }],
    ['it ends after the drain', '60s', { drain: '1s' }],
    ['the drain ends by force', '60s', { drain: '6s', force: true }],
    ['the session expires first', '2s', { drain: '6s' }],
  ])(
    'without a quorum warns that the job may run again, if %s',
    { tags: 'thorough' },
    async (_when, sessionTtl, options) => {
      const { cluster, client, cutOff, warnings } = await running(sessionTtl);
      cutOff(client);
      const emitted = await cluster.advanceUntil(client.close(options).then(warnings));
      // A tick whose session expires also warns of its lost lock.
      expect(emitted.filter((warning) => !warning.startsWith('LOCKD_LOST the schedule'))).toEqual([
        expect.stringMatching(/^LOCKD_RESULT_UNRECORDED .* "job" \(.*may run again/),
      ]);
    },
  );

  test('does not warn with a drain and a quorum, even across a failover', async () => {
    const { cluster, client, warnings } = await running('60s');
    const closing = client.close({ drain: '10s' });
    await cluster.killLeader();
    await cluster.advanceUntil(closing);
    expect(warnings()).toEqual([]);
  });
});

test('close() reports a failure that it could not record, and onReleaseError gets the true cause', async () => {
  const { cluster, connect, schedule, cutOff, warnings } = await setUp();
  const errors: string[] = [];
  const client = await connect({ onReleaseError: (error) => errors.push(String(error)) });
  schedule(client, DAILY, () => cluster.sleep('2s').then(() => Promise.reject(new Error('failed'))));
  await cluster.advance('3s');
  cutOff(client);
  await cluster.advanceUntil(client.close({ drain: '2s' }));
  expect(warnings()).toEqual([expect.stringContaining('`schedule` "job" (2027-03-01T03:00:00.000Z)')]);
  expect(errors).toEqual([expect.stringContaining('has finished, but its result was not recorded')]);
});

test.each([
  ['returned', () => {}],
  ['thrown', () => Promise.reject(new Error('failed'))],
])('a tick that loses its lock after its function has %s is reported as unrecorded, once', async (_, end) => {
  const { cluster, a, schedule, cutOff, warnings } = await setUp();
  schedule(a, DAILY, () => cluster.sleep('2s').then(end));
  await cluster.advance('3s');
  cutOff(a);
  await cluster.advance('10s');
  await cluster.advanceUntil(a.close());
  expect(warnings()).toEqual([
    expect.stringMatching(
      /^LOCKD_RESULT_UNRECORDED the schedule "job" has finished its run of 2027-03-01T03:00.*again/,
    ),
  ]);
});

test('close() reports neither a job that it interrupts, nor one that lost its lock earlier', async () => {
  const { cluster, a, schedule, warnings } = await setUp();
  await expect(a.once('lost', { key: 'k', keep: '1d' }, (lock) => lock.release())).rejects.toThrow('released');
  schedule(a, DAILY, (tick) => untilAborted(tick).catch(ignore));
  await cluster.advance('3s');
  await cluster.advanceUntil(a.close());
  expect(warnings()).toEqual([]);
});

test('a job that ends after close() has resolved is reported then', async () => {
  const { cluster, a, schedule, warnings } = await setUp();
  schedule(a, DAILY, () => cluster.sleep('10s'));
  await cluster.advance('3s');
  await cluster.advanceUntil(a.close());
  await cluster.advance('10s');
  expect(warnings()).toEqual([expect.stringMatching(/^LOCKD_RESULT_UNRECORDED/)]);
});
