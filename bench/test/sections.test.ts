import { expect, test } from 'vitest';
import { figuresOf } from '../src/load/sections.ts';

const round = { name: 'one', startMs: 1000, endMs: 3000, bodyMs: 5 };
const call = (calledMs: number, enteredMs: number) => ({ calledMs, enteredMs, leftMs: enteredMs + 5 });

test('fairness is the grants of the least served process divided by those of the most served one', () => {
  expect(figuresOf([[call(1000, 1001), call(1006, 1020)], [call(1000, 1006)]], round)).toEqual({
    callsPerSecond: 1.5,
    p99WaitMs: 14,
    longestWaitMs: 14,
    fairness: 0.5,
    grantsByProcess: [2, 1],
  });
});

test.each([3100, Infinity])('a wait that ends after the round, at %d, counts up to its end and is no grant', (atMs) => {
  expect(figuresOf([[call(1000, 1001)], [call(1200, atMs)]], round)).toMatchObject({
    callsPerSecond: 0.5,
    longestWaitMs: 1800,
    fairness: 0,
  });
});

test('one starved process among many quick calls shows in the longest wait, but not in p99', () => {
  const quick = Array.from({ length: 200 }, (_, index) => call(1000 + index * 10, 1001 + index * 10));
  const { p99WaitMs, longestWaitMs } = figuresOf([quick, [call(1000, Infinity)]], round);
  expect(p99WaitMs).toBeCloseTo(1, 1);
  expect(longestWaitMs).toBe(2000);
});

test('a round without grants has a fairness of 0', () => {
  expect(figuresOf([[call(1000, Infinity)], [call(1000, Infinity)]], round).fairness).toBe(0);
});

test.each([1500, 2999])('a body that overlaps one that began at %d fails the round', (atMs) => {
  expect(() => figuresOf([[call(1000, atMs + 4)], [call(1000, atMs)]], round)).toThrow('two bodies overlap');
});
