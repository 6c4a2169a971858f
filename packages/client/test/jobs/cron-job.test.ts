import { expect, test, vi } from 'vitest';
import { rememberedFor, warnOfKey } from '../../src/jobs/cron-job-options.ts';
import { connected, outcome } from '../support/setup.ts';

const DAY_MS = 24 * 3600 * 1000;

test('cronJob waits for the instance that runs the job, however long that takes, and does not run it again', async () => {
  const { world, cluster, client } = await connected();
  const free = cluster.occupy('invoices');
  const job = outcome(client.cronJob('invoices', { key: '2026-12' }, () => 'ran'));
  await world.advance(40_000);
  // The node ends even the longest wait at some time.
  const [[, session, handle, , , waitMs] = []] = cluster.sent('acquire');
  expect(waitMs).toBeGreaterThanOrEqual(3_600_000);
  cluster.endWait(session as number, handle as number);
  await world.settle();
  expect(job.state).toBe('pending');
  cluster.complete('invoices', '2026-12');
  free();
  await world.settle();
  expect(job.value).toEqual({ ran: false });
});

test('a waiting cronJob() runs the job if the instance that held its lock dies without finishing it', async () => {
  const { world, cluster, client } = await connected();
  const died = cluster.occupy('invoices');
  const job = outcome(client.cronJob('invoices', { key: '2026-12' }, () => 'ran'));
  await world.advance(40_000);
  died();
  await world.settle();
  expect(job.value).toEqual({ ran: true, value: 'ran' });
  expect(cluster.sent('complete')[0]?.slice(5)).toEqual(['2026-12', 366 * DAY_MS, true]);
});

test.each([
  ['2026', '366d'],
  ['2026-12-24', '366d'],
  ['2026-W52', '366d'],
  ['eu7:2026-12', '366d'],
  ['2026-12 17', '366d'],
  ['customer 17:1205', '366d'],
  ['20261224T1805', '7d'],
  ['24.12.2026 18:05:00', '7d'],
  ['2026-12-24T18', '7d'],
  ['2026-12-24 18:05', '7d'],
  ['18:05', '7d'],
])('cronJob() remembers a completed job with the key %s for a default duration of %s', (key, keep) => {
  expect(rememberedFor(key)).toBe(keep);
});

test('cronJob honors `wait` and `keep`, and rejects an unknown option or a missing key', async () => {
  const { world, cluster, client } = await connected();
  const busy = cluster.occupy('a');
  const job = outcome(client.cronJob('a', { key: '1', wait: '1 min', keep: '2d' }, () => {}));
  await world.advance(62_000);
  expect(job.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
  busy();
  const run = client.cronJob('a', { key: '1', keep: '2d' }, () => {});
  await world.settle();
  await run;
  expect(cluster.sent('complete')[0]?.[6]).toBe(2 * DAY_MS);
  await expect(client.cronJob('a', { key: '1', ttl: 1 } as never, () => {})).rejects.toThrow(/`cronJob` has no option/);
  await expect(client.cronJob('a', {} as never, () => {})).rejects.toThrow(/cronJob\(name, \{ key \}, body\) needs/);
});

test('a job key that contains "undefined", "NaN" or, for cronJob(), milliseconds causes a warning', () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const warned = (key: string, isCronJob: boolean): number => {
    warnings.mockClear();
    warnOfKey(key, isCronJob);
    return warnings.mock.calls.length;
  };
  for (const key of ['2026-12', '2026-12-24T18:05:00.000Z', '1798105850000', 'undefinedness', '17981058507891'])
    expect([key, warned(key, true)]).toEqual([key, 0]);
  for (const key of ['undefined', 'day-NaN', String(new Date(Number.NaN)), 'job [object Object]'])
    expect([key, warned(key, false)]).toEqual([key, 1]);
  // Milliseconds are fine in a key of `once`, because the timestamp of an event is the same on every machine.
  expect(warned(new Date(1).toISOString(), false)).toBe(0);
  expect(warned(new Date(1).toISOString(), true)).toBe(1);
  expect(warnings.mock.calls).toMatchObject([[expect.stringContaining('use the scheduled time'), {}]]);
  warnings.mockRestore();
});
