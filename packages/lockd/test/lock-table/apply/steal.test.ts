import { expect, test } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { TableFixture } from '../table-fixture.ts';

function asked() {
  const fixture = new TableFixture();
  const [a, b, c] = [fixture.open('a'), fixture.open('b'), fixture.open('c')];
  a.acquire('x', 0, { mode: 'shared' });
  expect(b.acquire('x', 60_000, { steal: true, stealAfterMs: 30_000 })).toMatchObject({ waiting: 1 });
  return { fixture, a, b, c };
}

test('a steal with a notice period notifies the holders, and takes the lock from them when the period ends', () => {
  const { fixture, a, b } = asked();
  expect(fixture.calls.filter(([name]) => name === 'wanted')).toEqual([['wanted', a.id, 1]]);
  // A holder that missed the notice gets it with its next status query.
  expect(a.state(1)).toMatchObject([1, 'granted', expect.anything(), { wanted: true }]);
  fixture.apply([OP.endAsking, b.id, 1, fixture.term]);
  expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
  expect(a.state(1)).toEqual([1, 'ended', 'stolen']);
});

test('a steal with a notice period is granted as soon as the holder releases', () => {
  const { fixture, a, b, c } = asked();
  c.acquire('x');
  a.release(1);
  expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
  fixture.apply([OP.endAsking, b.id, 1, fixture.term]);
  expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
});

test('a steal with a notice period does not evict a holder that acquired after the notice, or any holder once it is cancelled', () => {
  const { fixture, a, b, c } = asked();
  b.detach();
  a.release(1);
  c.acquire('x', 0);
  b.attach();
  fixture.finishWork();
  fixture.apply([OP.endAsking, b.id, 1, fixture.term]);
  expect(fixture.holders('x')).toEqual([`${c.id}/1`]);
  b.cancel(1);
  fixture.apply([OP.endAsking, b.id, 1, fixture.term]);
  expect(fixture.holders('x')).toEqual([`${c.id}/1`]);
});

test('a steal takes the lock when its short notice period ends, although a steal with a longer period arrived later', () => {
  const { fixture, b, c } = asked();
  c.acquire('x', 60_000, { steal: true, stealAfterMs: 3_600_000 });
  fixture.apply([OP.endAsking, b.id, 1, fixture.term]);
  expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
});

test('if a reader acquires its lock again during the notice period of a steal, the new grant gets the notice too, and both grants are stolen', () => {
  const { fixture, a, b } = asked();
  expect(a.acquire('x', 1000, { mode: 'shared', holding: [1] })).toMatchObject({ detail: { wanted: true } });
  fixture.apply([OP.endAsking, b.id, 1, fixture.term]);
  expect(fixture.holders('x')).toEqual([`${b.id}/1`]);
});

test('after one name of an acquireAll is stolen, each other name stays reserved until the former holder has released it, including its re-entries', () => {
  const fixture = new TableFixture();
  const [a, b] = [fixture.open('a'), fixture.open('b')];
  a.acquireAll(['x', 'y', 'z']);
  a.acquire('y', 0, { reenter: [1] });
  b.acquire('x', 0, { steal: true });
  a.release(1);
  expect(b.acquire('z', 0)).toHaveProperty('granted');
  expect(b.acquire('y', 0)).toMatchObject({ refusal: { because: 'break' } });
  a.release(2);
  expect(b.acquire('y', 0)).toHaveProperty('granted');
});
