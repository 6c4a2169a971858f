import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { SkippedMessage } from '@lockd/client';
import { expect, onTestFinished, test } from 'vitest';
import { DAILY, MINUTELY, setUp, untilAborted } from './schedule-fixture.ts';

function skippedRanges(onMessage: () => void = () => {}): string[] {
  const ranges: string[] = [];
  const listener = (message: unknown): void => {
    const { name, first, last, cause } = message as SkippedMessage;
    ranges.push([name, ...[first, last].map((tick) => tick.toISOString().slice(8, 16)), cause].join(' '));
    onMessage();
  };
  subscribe('lockd:skipped', listener);
  onTestFinished(() => void unsubscribe('lockd:skipped', listener));
  return ranges;
}

test('lockd:skipped names every schedule with a gap, also beyond the rate limit of the warnings', async () => {
  const { cluster, a, jumpTo, warnings } = await setUp();
  const ranges = skippedRanges();
  const names = Array.from({ length: 110 }, (_, customer) => `invoices/${customer}`);
  for (const name of names) a.schedule(name, '0 * * * *', { timeZone: 'UTC' }, () => {});
  await cluster.advance('3s');
  await jumpTo('01T06:10');
  expect(ranges.sort()).toEqual(names.map((name) => `${name} 01T04:00 01T05:00 gap`).sort());
  expect(warnings().length).toBeLessThan(names.length);
});

test('lockd:skipped gets each tick that a run displaces, when it falls due', async () => {
  const { cluster, a, schedule } = await setUp();
  const ranges = skippedRanges();
  schedule(a, MINUTELY, untilAborted);
  await cluster.advance('125s');
  expect(ranges).toEqual(['job 01T03:01 01T03:01 long-run', 'job 01T03:02 01T03:02 long-run']);
});

test('lockd:skipped gets a missed tick, and its subscriber can make it up with runNow()', async () => {
  const { cluster, a, schedule, starts, jumpTo } = await setUp();
  const job = schedule(a, DAILY);
  const ranges = skippedRanges(() => void job.runNow());
  await cluster.advance('3s');
  await jumpTo('02T05:00');
  expect([ranges, starts]).toEqual([['job 02T03:00 02T03:00 missed'], ['01T03:00', '02T03:00']]);
});

test('lockd:skipped gets a tick that has crashed twice', async () => {
  const { cluster, a, schedule } = await setUp();
  const ranges = skippedRanges();
  schedule(a, DAILY, untilAborted);
  await cluster.advance('3s');
  for (const _ of [1, 2]) {
    await cluster.loseLock('app/job');
    await cluster.advance('20s');
  }
  expect(ranges).toEqual(['job 01T03:00 01T03:00 crashed']);
});
