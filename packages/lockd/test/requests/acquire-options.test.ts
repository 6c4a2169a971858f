import { ACQUIRE_OPTIONS, type AcquireOptions, parseAcquireOptions } from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';
import { decodeCommand, encodeCommand } from '../../src/lock-table/commands/command.ts';
import { type Command, OP, OPTION } from '../../src/lock-table/commands/definitions.ts';
import { optionsOf } from '../../src/requests/validation.ts';

const SEQ = 9;

/** A request with each option, and its tuple. Old logs contain these tuples, so they never change. */
const EXAMPLES: Record<keyof AcquireOptions, [AcquireOptions, unknown[]]> = {
  mode: [{ mode: 'shared' }, [1, 0, 0, 0, 0, [], [], [], 0, '']],
  permits: [{ permits: 7 }, [2, 7, 0, 0, 0, [], [], [], 0, '']],
  maxHoldMs: [{ maxHoldMs: 7 }, [0, 0, 7, 0, 0, [], [], [], 0, '']],
  minHoldMs: [{ minHoldMs: 7 }, [0, 0, 0, 7, 0, [], [], [], 0, '']],
  lockDelayMs: [{ lockDelayMs: 7 }, [0, 0, 0, 0, 7, [], [], [], 0, '']],
  metadata: [{ metadata: { a: 'b' } }, [0, 0, 0, 0, 0, ['a', 'b'], [], [], 0, '']],
  reenter: [{ reenter: [7] }, [0, 0, 0, 0, 0, [], [7], [], 0, '']],
  holding: [{ holding: [7] }, [0, 0, 0, 0, 0, [], [], [7], 0, '']],
  steal: [{ steal: true }, [0, 0, 0, 0, 0, [], [], [], 1, '']],
  onceKey: [{ onceKey: 'k' }, [0, 0, 0, 0, 0, [], [], [], 0, 'k']],
  confirms: [{ confirms: true }, [0, 0, 0, 0, 0, [], [], [], 0, '', 1, 1, 0]],
  count: [{ permits: 7, count: 3 }, [2, 7, 0, 0, 0, [], [], [], 0, '', 0, 3, 0]],
  latch: [{ latch: 7, holding: [1], metadata: { a: 'b' } }, [3, 7, 0, 0, 0, ['a', 'b'], [], [], 0, '', 0, 1, 0]],
  stealAfterMs: [{ steal: true, stealAfterMs: 7 }, [0, 0, 0, 0, 0, [], [], [], 1, '', 0, 1, 7]],
  skipIfRunning: [{ onceKey: 'k', skipIfRunning: true }, [0, 0, 0, 0, 0, [], [], [], 0, 'k', 0, 1, 0, 1]],
};

test('the positions of the options have no gap and no duplicate', () => {
  const positions = Object.values(OPTION);
  expect(positions).toEqual([...positions.keys()]);
});

describe.each(Object.entries(ACQUIRE_OPTIONS))('the acquire option %s', (name, option) => {
  const [given, tuple] = EXAMPLES[name as keyof AcquireOptions];

  test('reaches the log in a command of its own cluster level', () => {
    const options = optionsOf(parseAcquireOptions(given), SEQ);
    const command: Command = [OP.acquire, 1, 1, SEQ, 0, 'a', 0, 0, options];
    const bytes = encodeCommand(command);
    expect([options, bytes[0], decodeCommand(bytes)]).toEqual([tuple, option.level, command]);
  });
});
