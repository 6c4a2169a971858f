import { expect, test } from 'vitest';
import { LatchBook } from '../../src/sim/service/mixed/latch-book.ts';

const KEEP_MS = 10_000;
const SECOND_NS = 1e9;

function twoCounted(): LatchBook {
  const book = new LatchBook();
  book.counts('start', 2, KEEP_MS, 'a', 0);
  book.counts('start', 2, KEEP_MS, 'b', SECOND_NS);
  return book;
}

test('the simulator detects a countdown latch that opens before enough distinct keys were counted', () => {
  const book = new LatchBook();
  book.counts('start', 2, KEEP_MS, 'a', 0);
  book.counts('start', 2, KEEP_MS, 'a', 1);
  expect(() => book.isOpen('start', 2)).toThrow('only 1 keys were counted');
});

test('the simulator detects an open countdown latch that is reported as closed again before its retention time has passed', () => {
  const book = twoCounted();
  book.isClosed('start', 0, 2 * SECOND_NS);
  book.isOpen('start', 2 * SECOND_NS);
  // This "closed" result is valid, because its request was sent (at 1 s) before the latch was seen open (at 2 s).
  book.isClosed('start', SECOND_NS, 3 * SECOND_NS);
  expect(() => book.isClosed('start', 3 * SECOND_NS, 4 * SECOND_NS)).toThrow('start is closed 3 s after');
  book.isClosed('start', 3 * SECOND_NS, 11 * SECOND_NS);
});
