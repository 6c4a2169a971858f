import { expect, test } from 'vitest';
import { DAILY, setUp, untilAborted } from './schedule-fixture.ts';

test('after an earlier tick is resumed, the tick that is due now runs too', async () => {
  const { cluster, a, b, starts, schedule, jumpTo } = await setUp();
  schedule(a, DAILY, untilAborted);
  await cluster.advance('3s');
  await a.close();
  await jumpTo('02T03:00:10');
  schedule(b, DAILY, () => {}, { catchUp: '1h' });
  await cluster.advance('2s');
  expect(starts).toEqual(['01T03:00', '01T03:00', '02T03:00']);
});
