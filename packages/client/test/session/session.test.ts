import { type ClientMessage, LIMITS } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { Discard } from '../../src/locks/hold-operations.ts';
import { PlainOperation } from '../../src/session/operation.ts';
import { Session } from '../../src/session/session.ts';

test('releasing 100,000 locks without a connection does not take quadratic time', () => {
  const session = new Session('nonce', 15_000);
  const before = process.cpuUsage();
  let isAwaited = false;
  for (let handle = 1; handle <= 100_000; handle++) {
    session.submitUrgent(new Discard(handle, true));
    // The client reads this after each release, to decide whether the process may exit.
    isAwaited ||= session.isAwaited;
  }
  expect(isAwaited).toBe(false);
  // Measure CPU time, in microseconds, so that a stall of the machine does not fail the test.
  expect(process.cpuUsage(before).user).toBeLessThan(5_000_000);
});

test('after a reconnect, the client checks the state of 200,000 lost locks with a `lockDelay` in 20 rounds', () => {
  const session = new Session('nonce', 15_000);
  for (let handle = 1; handle <= LIMITS.maxRequestsPerSession; handle++) session.lostWithDelay(handle);
  session.attached();
  const asked = new Set<number>();
  let rounds = 0;
  for (; session.hasWork; rounds++) {
    const out: ClientMessage[] = [];
    session.take({ monotonicMs: 0, wallMs: 0 }, out);
    for (const handles of out.map((message) => message[2] as readonly number[])) {
      expect([session.hasWork, handles.length <= LIMITS.maxHandlesPerAsk]).toEqual([false, true]);
      for (const handle of handles) asked.add(handle);
      session.askAnswered(handles.length);
    }
  }
  expect(rounds).toBe(20);
  expect(asked.size).toBe(LIMITS.maxRequestsPerSession);
});

test('the client counts a lock’s lease from when it first sent the acquire, unless it knows that the grant came after a later message', () => {
  const session = new Session('nonce', 15_000);
  session.attached();
  for (let seq = 1; seq <= LIMITS.window + 1; seq++) {
    session.submitUrgent(new Discard(1, true));
    session.take({ monotonicMs: seq, wallMs: seq }, []);
    session.ok(seq, null);
  }
  const firstSentAt = { monotonicMs: 0, wallMs: 0 };
  const waiting = new Discard(1, true);
  waiting.firstSentAt = firstSentAt;
  expect(session.notBefore(2, waiting)).toEqual({ monotonicMs: 2, wallMs: 2 });
  // Send times are kept in a ring buffer, in which the last operation has overwritten the first.
  expect(session.notBefore(1, waiting)).toBe(firstSentAt);
});

test.each([1, 2000])(
  '%i SDK operations that were cancelled before being sent do not keep the process alive, but a later one does',
  (count) => {
    const session = new Session('nonce', 15_000);
    const submit = (): PlainOperation => {
      const operation = new PlainOperation((id, seq, acked) => ['close', id, seq, acked]);
      session.submit(operation);
      return operation;
    };
    for (let index = 0; index < count; index++) session.withdraw(submit());
    expect(session.isAwaited).toBe(false);
    session.take({ monotonicMs: 0, wallMs: 0 }, []);
    expect(session.isAwaited).toBe(false);
    submit();
    expect(session.isAwaited).toBe(true);
  },
);
