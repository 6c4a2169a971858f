import { expect, test } from 'vitest';
import { idempotencyKeyOf } from '../../src/jobs/idempotency-key.ts';

/** Providers store these keys, so a change would charge customers twice. */
const FIXED = [
  ['shop/invoices/each/send/7', '2027-01', 'd16bf5f0-9a5b-447d-a9bb-7e1deedbd85f'],
  ['a/each/b/"ü\ud800', '2027-03-01T03:00:00.000Z', '583b9e4b-a21b-43c1-8cab-56ff0832a79a'],
] as const;

test.each(FIXED)('the key of %j and %s never changes', (name, key, expected) => {
  expect(idempotencyKeyOf(name, key)).toBe(expected);
});
