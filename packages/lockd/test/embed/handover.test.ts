import { describe, expect, test, vi } from 'vitest';
import type { MachinePhase } from '../../src/embed/discovery/local-processes.ts';
import { Handover } from '../../src/embed/handover.ts';

/**
 * Creates a `Handover` whose requests to the instance each take a second, and are answered with `phases` in order. The
 * last phase is repeated.
 */
function setUp(...phases: MachinePhase[]) {
  const time = { nowMs: 0 };
  const register = vi.fn<() => Promise<void>>(async () => {
    const isLeaving = handover.isLeaving();
    await Promise.resolve();
    time.nowMs += 1000;
    handover.onAnswer(isLeaving, (phases.length > 1 ? phases.shift() : phases[0]) as MachinePhase);
  });
  const handover: Handover = new Handover({ nowMs: () => time.nowMs }, register);
  return { handover, time, register, phases };
}

describe('the wait for a handover', () => {
  test('close() does not wait again for another instance to take over the voter role after leave() has timed out', async () => {
    const { handover, time } = setUp('leaving');
    handover.request(() => true);
    await handover.wait(() => 5000);
    await handover.wait(() => 5000);
    expect(time.nowMs).toBe(5000);
  });

  test('an embedded instance that stayed a voter for another local process waits for a replacement voter when it leaves after that process has exited', async () => {
    const { handover, time, phases } = setUp('staying');
    handover.request(() => true);
    await handover.wait(() => 5000);
    time.nowMs = 60_000;
    phases.splice(0, 1, 'leaving', 'leaving', 'left');
    await handover.wait(() => 5000);
    expect(time.nowMs).toBe(63_000);
  });

  test('once an embedded instance has left the cluster, a second wait for the handover of its voter role sends no request', async () => {
    const { handover, register } = setUp('left');
    handover.request(() => true);
    await handover.wait(() => 5000);
    register.mockClear();
    await handover.wait(() => 5000);
    expect(register).not.toHaveBeenCalled();
  });

  test('leave() times out while a held lock delays handing over the voter role, and the handover starts after the lock is released', async () => {
    const { handover } = setUp('staying');
    let isBusy = true;
    handover.request(() => !isBusy);
    await handover.wait(() => 3000);
    expect([handover.isLeaving(), handover.isFinished]).toEqual([false, false]);
    isBusy = false;
    expect(handover.isLeaving()).toBe(true);
  });
});
