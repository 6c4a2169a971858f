import { expect, test } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { TABLE_LIMITS } from '../../../src/lock-table/state/limits.ts';
import { chunksOf, restored, TableFixture } from '../table-fixture.ts';

test('a session that an operator is ending loses its waits and gets no grants, but keeps its locks until it expires', () => {
  const fixture = new TableFixture({ ...TABLE_LIMITS, maxWorkPerEntry: 2 });
  const [victim, other] = [fixture.open('victim'), fixture.open('other')];
  victim.acquire('held');
  victim.acquire('permits', 0, { permits: 1 });
  const names = ['a', 'b', 'c', 'd', 'e'];
  for (const name of names) for (const client of [other, victim]) client.acquire(name);
  other.acquire('held');
  const attachment = fixture.table.attachmentOf(victim.id);
  fixture.apply([OP.beginEnding, victim.id, ['by', 'ops']]);
  // Release the last lock before the incremental cleanup has cancelled the victim's wait for it.
  other.release(names.length);
  fixture.finishWork();
  expect(names.flatMap((name) => fixture.waiters(name))).toEqual([]);
  expect(fixture.holders('e')).toEqual([]);
  victim.acquire('free');
  expect(fixture.outcomeOf(victim.id, victim.seq)).toMatchObject({ refused: 'LOCKD_SESSION_EXPIRED' });

  const heard = fixture.count('sessionHeard');
  victim.detach();
  expect(victim.attach()).toBe(true);
  expect(fixture.count('sessionHeard')).toBe(heard);
  for (const table of [fixture.table, restored(chunksOf(fixture.table.beginSnapshot()))]) {
    expect(table.isRenewable(victim.id)).toBe(false);
    expect(table.sessionInfo(victim.id, 0)).toMatchObject({ held: 2, waiting: 0, ending: { by: 'ops' } });
    expect([...table.contended()].map(({ name }) => name)).toEqual(['held']);
  }
  victim.expire(fixture.term, attachment);
  fixture.finishWork();
  expect([fixture.table.firstHolder('held')?.session, fixture.holders('permits')]).toEqual([other.id, []]);
});

test('a session that an operator is ending cannot acquire a Redis adapter lock, but can release one', () => {
  const fixture = new TableFixture();
  const victim = fixture.open('victim');
  const head = () => [victim.id, victim.epoch, ++victim.seq, 0] as const;
  fixture.apply([OP.redisAcquire, ...head(), ['earlier'], 'value', 0]);
  fixture.apply([OP.beginEnding, victim.id, []]);
  fixture.apply([OP.redisAcquire, ...head(), ['later'], 'value', 0]);
  expect(fixture.outcomeOf(victim.id, victim.seq)).toMatchObject({ refused: 'LOCKD_SESSION_EXPIRED' });
  fixture.apply([OP.redisRelease, ...head(), ['earlier'], 'value', 0]);
  expect(fixture.table.counters().held).toBe(0);
});
