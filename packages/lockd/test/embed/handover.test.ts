import { describe, expect, test, vi } from 'vitest';
import type { MachinePhase } from '../../src/embed/discovery/local-processes.ts';
import { Handover } from '../../src/embed/handover.ts';

/** Each registration takes a second, and gets the next phase. The last phase is repeated. */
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
  test('is not repeated by close() after leave() has timed out', async () => {
    const { handover, time } = setUp('leaving');
    handover.request(() => true);
    await handover.wait(() => 5000);
    await handover.wait(() => 5000);
    expect(time.nowMs).toBe(5000);
  });

  test('restarts if the process that kept the machine a member has exited', async () => {
    const { handover, time, phases } = setUp('staying');
    handover.request(() => true);
    await handover.wait(() => 5000);
    time.nowMs = 60_000;
    phases.splice(0, 1, 'leaving', 'leaving', 'left');
    await handover.wait(() => 5000);
    expect(time.nowMs).toBe(63_000);
  });

  test('sends no request once the machine has left', async () => {
    const { handover, register } = setUp('left');
    handover.request(() => true);
    await handover.wait(() => 5000);
    register.mockClear();
    await handover.wait(() => 5000);
    expect(register).not.toHaveBeenCalled();
  });

  test('times out while a held lock delays it, and the process starts leaving after the release', async () => {
    const { handover } = setUp('staying');
    let isBusy = true;
    handover.request(() => !isBusy);
    await handover.wait(() => 3000);
    expect([handover.isLeaving(), handover.isFinished]).toEqual([false, false]);
    isBusy = false;
    expect(handover.isLeaving()).toBe(true);
  });
});
