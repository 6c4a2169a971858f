import { describe, expect, test } from 'vitest';
import {
  awaitsHandover,
  initialState,
  isGuessing,
  isReadyToExit,
  isSteady,
  mustMove,
  nextState,
  type ProcessEvent,
  type ProcessState,
  pausedBetween,
  problemOf,
  startupTimes,
} from '../../../../src/embed/app-thread/several-machines/process-state.ts';
import type { Finding, Registration, Report } from '../../../../src/embed/discovery/protocol.ts';
import { OLD, report } from '../../kubernetes/examples.ts';

/** Applies the events. A number sets the time. */
function after(...steps: (ProcessEvent | number)[]): ProcessState {
  let [state, nowMs] = [initialState(0), 0];
  for (const step of steps)
    if (typeof step === 'number') nowMs = step;
    else state = nextState(state, step, nowMs);
  return state;
}

const LEAVE: ProcessEvent = { type: 'leave-requested' };
const answer = (phase: Registration['phase'], wasLeaving = true): ProcessEvent => ({
  type: 'registered',
  registration: { phase, processes: 1 },
  wasLeaving,
});
const chosen = (host: string, isGuess = true): ProcessEvent => ({ type: 'chosen', choice: { host, isGuess } });
const checked = (isLocal: boolean): ProcessEvent => ({ type: 'host-checked', isLocal });
const reported = (host: string, more: Partial<Report> = {}): ProcessEvent => ({
  type: 'reported',
  host,
  report: report('a', { isAddressProven: false, ...more }),
});

describe('the wait for a handover', () => {
  test('close() does not repeat the wait of leave()', () => {
    const state = after(LEAVE, 1000, answer('leaving'), 4000, LEAVE, { type: 'wait-began' });
    expect([4999, 5000].map((nowMs) => awaitsHandover(state, 4000, 5000, nowMs))).toEqual([true, false]);
  });

  test('a process whose instance stayed for another process asks again, with a new timeout', () => {
    expect(awaitsHandover(after(LEAVE, answer('staying')), 0, 5000, 0)).toBe(false);
    const state = after(LEAVE, answer('staying'), 60_000, { type: 'wait-began' });
    expect(awaitsHandover(state, 60_000, 5000, 64_999)).toBe(true);
  });

  test('nothing is awaited once the instance has left', () => {
    expect(awaitsHandover(after(LEAVE, answer('left'), { type: 'wait-began' }), 0, 5000, 0)).toBe(false);
  });

  test('an answer from before a change of mind is ignored', () => {
    expect(after(LEAVE, answer('staying', false)).phase).toBe('leaving');
    expect(after(LEAVE, { type: 'leave-cancelled' }, answer('left')).phase).toBe('staying');
  });

  test('the shortest timeout of close() counts', () => {
    expect(
      after(...[300, 100, 200].map((handoverMs) => ({ type: 'closing' as const, handoverMs }))).closeTimeoutMs,
    ).toBe(100);
  });
});

test.each<[string, ProcessEvent[], boolean]>([
  ['the guess changes', [chosen('127.0.1.1'), chosen('b'), reported('127.0.1.1')], true],
  ['the guess stays', [chosen('a'), chosen('a'), reported('a')], false],
  ['the first choice was no guess', [chosen('a', false), chosen('b'), reported('a')], false],
  [
    'another machine has reached it',
    [chosen('a'), chosen('b', false), reported('a', { isAddressProven: true })],
    false,
  ],
  ['only loopback resolves any more', [chosen('a'), chosen('127.0.1.1'), reported('a')], false],
  ['the choice fails', [chosen('a'), { type: 'choice-failed', reason: 'ambiguous' }, reported('a')], false],
  ['it is leaving', [chosen('a'), chosen('b'), reported('a'), LEAVE], false],
])('whether an instance moves to another address, if %s', (_, events, expected) => {
  expect(mustMove(after(...events))).toBe(expected);
});

describe('the machine loses a proven address', () => {
  const proven = reported('a', { isAddressProven: true, reason: 'no leader' });
  const lost = [chosen('a', false), proven, checked(false), proven];

  test('the instance moves to the next choice, and says why meanwhile', () => {
    expect([mustMove(after(...lost)), mustMove(after(...lost, chosen('b'), proven))]).toEqual([false, true]);
    expect(problemOf(after(...lost))).toMatch(/^this machine no longer has the address a.*no leader$/);
    const moved = after(...lost, chosen('b'), { type: 'hosting' }, reported('b', { isAddressProven: true }));
    expect([mustMove(moved), isGuessing(moved), moved.host]).toEqual([false, false, 'b']);
  });

  test('the instance stays if the address returns first', () => {
    const state = after(...lost, checked(true), chosen('b'), proven);
    expect([mustMove(state), isGuessing(state), problemOf(state)]).toEqual([false, false, 'no leader']);
  });
});

test('a process stops choosing at a proven address, and takes the instance over there', () => {
  const state = after(chosen('a'), reported('b', { isAddressProven: true }), { type: 'hosting' });
  expect([isGuessing(after(chosen('a'), reported('b'))), isGuessing(state), state.host]).toEqual([true, false, 'b']);
});

test('the reason for an outage leads with a doubtful address', () => {
  const state = after(
    chosen('a'),
    { type: 'choice-failed', reason: 'EAI_AGAIN' },
    reported('a', { cluster: OLD, reason: 'no leader' }),
  );
  expect(problemOf(state)).toMatch(/^no other machine has reached this instance at a.*EAI_AGAIN.*no leader$/);
  const list = { id: 'list', sessionTtlMs: 0, isPausing: false };
  expect(problemOf(nextState(state, reported('a', { cluster: OLD, reason: 'unlisted', list }), 0))).toBe('unlisted');
});

test('only a ready instance of a process that stays needs no polling', () => {
  const ready = reported('a', { state: 'ready' });
  const states = [
    after(ready),
    after(reported('a')),
    after(ready, LEAVE),
    after(ready, { type: 'failed', reason: '' }),
  ];
  expect(states.map(isSteady)).toEqual([true, false, false, false]);
});

const found = (type: Finding['type']): ProcessEvent =>
  reported('a', report('a', {}, { finding: { type, reason: '' } }));

test.each<[string, (ProcessEvent | number)[], number]>([
  ['the pods stay blocked', [found('blocked')], 60_000],
  ['a creation begins late', [70_000, found('initializing')], 190_000],
  ['a leader appears', [1000, found('initializing'), 20_000, reported('a', { leader: 'b' })], 20_000],
  [
    'listed instances pause late',
    [70_000, reported('a', { list: { id: '', sessionTtlMs: 0, isPausing: true } })],
    190_000,
  ],
  ['the secret is wrong', [1000, found('other-secret')], 1000],
])('for how much of the first 200 s default timeouts do not run, if %s', (_, steps, pausedMs) => {
  expect(pausedBetween(startupTimes(after(), 0), startupTimes(after(...steps), 200_000))).toBe(pausedMs);
});

test('a second leave inherits neither the wait nor the answer of a cancelled one', () => {
  const first: ProcessEvent[] = [LEAVE, answer('left'), { type: 'wait-ended' }];
  expect(isReadyToExit(after(...first, LEAVE))).toBe(true);
  const second = after(...first, { type: 'leave-cancelled' }, 9000, LEAVE);
  expect([isReadyToExit(second), awaitsHandover(second, 9000, 5000, 13_999)]).toEqual([false, true]);
});

test('a kept vote ends the wait of leave(), and close() asks again within the same timeout', () => {
  const registration = { phase: 'leaving', processes: 1, isKept: true } as const;
  const kept = nextState(
    { ...initialState(0), phase: 'leaving' },
    { type: 'registered', registration, wasLeaving: true },
    1000,
  );
  expect(awaitsHandover(kept, 0, 8000, 1000)).toBe(false);
  const closing = nextState(kept, { type: 'wait-began' }, 4000);
  expect([7999, 8000].map((nowMs) => awaitsHandover(closing, 4000, 8000, nowMs))).toEqual([true, false]);
});
