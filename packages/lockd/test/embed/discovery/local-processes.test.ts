import { describe, expect, test } from 'vitest';
import { LocalProcesses } from '../../../src/embed/discovery/local-processes.ts';
import { FakeClock } from '../../support/fake-clock.ts';

function setUp(isMember = false) {
  const clock = new FakeClock();
  const controller = {
    isLeaving: false,
    hasLeft: false,
    setLeaving(isLeaving: boolean) {
      controller.isLeaving = isLeaving;
      controller.hasLeft &&= isLeaving;
    },
  };
  const processes = new LocalProcesses({ clock, directoryId: 'id', isMember, controller });
  const register = (connection: object, isLeaving: boolean, directoryId = 'id') =>
    processes.answer({ directoryId, isLeaving }, connection);
  return { clock, controller, processes, register };
}

describe('the instance of several local processes', () => {
  const guest = {};

  test('an embedded instance leaves the cluster only when all processes that share it are leaving, and rejoins when a new one starts', () => {
    const { controller, processes, register } = setUp();
    register(guest, false);
    expect(processes.registerHost(true)).toEqual({ phase: 'staying', processes: 2 });
    expect(controller.isLeaving).toBe(false);
    expect(register(guest, true)).toMatchObject({ phase: 'leaving' });
    expect(controller.isLeaving).toBe(true);
    controller.hasLeft = true;
    expect(register(guest, true)).toMatchObject({ phase: 'left' });
    expect(register({}, false)).toMatchObject({ phase: 'staying', processes: 3 });
    expect(controller.isLeaving).toBe(false);
  });

  test('an embedded instance leaves the cluster if one of its two processes has called leave(), and the other is killed', () => {
    const { controller, processes, register } = setUp();
    register(guest, false);
    processes.registerHost(true);
    processes.onClosed(guest);
    expect(controller.isLeaving).toBe(true);
  });

  test('an embedded instance stays for its host when its only guest leaves, and forgets a guest whose directory changes', () => {
    const { controller, processes, register } = setUp();
    expect([register(guest, true), controller.isLeaving]).toMatchObject([{ phase: 'staying' }, false]);
    register(guest, true, 'other');
    expect(processes.count).toBe(1);
  });

  test('an embedded instance refuses to register a process that has a different data directory', () => {
    const { processes, register } = setUp();
    expect(register(guest, false, 'other')).toMatchObject({ ok: false });
    expect(processes.registerHost(true)).toEqual({ phase: 'leaving', processes: 1 });
  });

  test.each([true, false])(
    'an embedded instance that a stopping process has taken over leaves the cluster only if no other local process reconnects (one reconnects: %s)',
    (returns) => {
      const { clock, controller, processes, register } = setUp(true);
      expect(processes.registerHost(true).phase).toBe('leaving');
      clock.advance(1200);
      expect(controller.isLeaving).toBe(false);
      if (returns) register(guest, false);
      clock.advance(1000);
      expect(controller.isLeaving).toBe(!returns);
    },
  );
});
