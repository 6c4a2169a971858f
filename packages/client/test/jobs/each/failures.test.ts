import type { EachFailure } from '@lockd/client';
import { expect, test } from 'vitest';
import { Failures } from '../../../src/jobs/each/failures.ts';

function failuresOf(count: number, errorOf: (item: number) => unknown): EachFailure[] {
  const failures = new Failures();
  for (let item = 0; item < count; item++)
    failures.add({ label: `${item}`, id: `${item}` }, { error: errorOf(item), isPermanent: false });
  return Reflect.get(failures.toError(false), 'failures');
}

test('200 different codes do not hide a TypeError', () => {
  const failures = failuresOf(201, (code) =>
    code < 200 ? Object.assign(new Error('no'), { code }) : new TypeError('bug'),
  );
  expect(failures.map(({ count }) => count)).toEqual([...Array(10).fill(1), 190, 1]);
  expect(failures.at(-1)).toMatchObject({ error: new TypeError('bug'), count: 1, ids: ['200'] });
});

test('12,000 different errors give 21 kinds, of at most 10,000 IDs', () => {
  const failures = failuresOf(12_000, (item) => ({ name: `Error${item}` }));
  expect(failures.map(({ count, ids }) => `${count} ${ids.length}`)).toEqual([...Array(20).fill('1 1'), '11980 10000']);
});

test('thrown values that are no errors share a kind', () => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const values = ['text', undefined, null, Symbol('thrown'), proxy];
  expect(failuresOf(5, (item) => values[item])).toMatchObject([
    { error: 'text', count: 5, ids: ['0', '1', '2', '3', '4'] },
  ]);
});
