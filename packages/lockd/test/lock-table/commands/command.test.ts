import { canonicalName } from '@lockd/client/protocol';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { decodeCommand, encodeCommand } from '../../../src/lock-table/commands/command.ts';
import { type Command, OP } from '../../../src/lock-table/commands/definitions.ts';
import { LockTable } from '../../../src/lock-table/lock-table.ts';
import { SILENT_SINK } from '../../../src/lock-table/state/state.ts';
import { isProblem } from '../../../src/requests/validation.ts';
import { toCommand } from '../../support/to-command.ts';

// The property tests run thousands of cases, possibly on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

const integer = fc.oneof(fc.nat(300), fc.maxSafeNat());
/** Any UTF-16 string, including lone surrogates, byte-order marks and the escape character, in canonical form. */
const text = fc
  .array(fc.oneof(fc.integer({ min: 0, max: 0xffff }), fc.constantFrom(0xd800, 0xd801, 0xdc00, 0xfeff, 0xfdd0, 0x41)), {
    maxLength: 150,
  })
  .map((units) => canonicalName(String.fromCharCode(...units)));
const texts = fc.array(text, { maxLength: 4 });
const integers = fc.array(integer, { maxLength: 4 });
const options = fc.tuple(
  fc.constantFrom(0, 1, 2),
  integer,
  integer,
  integer,
  integer,
  texts,
  integers,
  integers,
  fc.constantFrom(0, 1),
  text,
);
const operation = [integer, integer, integer, integer] as const;

const command: fc.Arbitrary<Command> = fc.oneof(
  fc.tuple(fc.constant(OP.acquire), ...operation, text, integer),
  fc.tuple(fc.constant(OP.acquire), ...operation, text, integer, integer, options),
  fc.tuple(fc.constant(OP.acquireAll), ...operation, texts, integer, integer, options),
  fc.tuple(fc.constantFrom(OP.release, OP.cancel, OP.downgrade, OP.upgrade), ...operation, integer),
  fc.tuple(fc.constant(OP.extend), ...operation, integer, integer),
  fc.tuple(fc.constant(OP.setLimit), ...operation, text, integer),
  fc.tuple(fc.constant(OP.complete), ...operation, integer, text, integer),
  fc.tuple(fc.constant(OP.close), ...operation),
  fc.tuple(fc.constant(OP.open), text, integer, integer, integer, texts),
  fc.tuple(fc.constant(OP.attach), integer, text, integer),
  fc.tuple(fc.constant(OP.detach), integer, integer),
  fc.tuple(fc.constant(OP.endSession), integer, integer, integer),
  fc.tuple(fc.constant(OP.endGrant), integer, integer, integer, integer),
  fc.tuple(fc.constantFrom(OP.endWait, OP.endMaxHold), integer, integer, integer),
  fc.tuple(fc.constant(OP.endReserve), integer, integer),
  fc.tuple(fc.constant(OP.endOnce), text, integer, integer),
  fc.constant([OP.continueWork] as const),
  fc.constant([OP.countMinute] as const),
) as fc.Arbitrary<Command>;

describe('the encoding of commands', () => {
  test('decoding an encoded log command returns the original command', async () => {
    await fc.assert(
      fc.property(command, (given) => {
        expect(decodeCommand(encodeCommand(given))).toEqual(given);
      }),
      { numRuns: 1000 },
    );
  });

  test('the lock table never throws when it applies a log entry of arbitrary bytes', async () => {
    const table = new LockTable();
    let index = 0;
    const bytes = fc.oneof(
      fc.uint8Array({ maxLength: 60 }),
      fc.uint8Array({ maxLength: 60 }).map((tail) => Uint8Array.from([1, ...tail])),
      fc.tuple(command, fc.nat(), fc.nat(255)).map(([given, place, byte]) => {
        const encoded = encodeCommand(given);
        encoded[place % encoded.length] = byte;
        return encoded;
      }),
    );
    await fc.assert(
      fc.property(bytes, (given) => {
        table.applyEntry(given, ++index, 1, SILENT_SINK);
      }),
      { numRuns: 1500 },
    );
    expect(table.index).toBe(index);
    expect(table.counters().unreadableCommands).toBeGreaterThan(0);
  });

  test('a log command with an unknown version has no effect, and is counted as unreadable', () => {
    const table = new LockTable();
    const bytes = encodeCommand([OP.open, 'n', 15_000, 0, 0, []]);
    bytes[0] = 2;
    table.applyEntry(bytes, 1, 1, SILENT_SINK);
    expect(table.counters()).toMatchObject({ sessions: 0, unreadableCommands: 1 });
  });

  test('log commands round-trip MAX_SAFE_INTEGER, and fail to decode with larger, negative or fractional numbers', () => {
    const most: Command = [OP.detach, Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER];
    expect(decodeCommand(encodeCommand(most))).toEqual(most);
    for (const wrong of [Number.MAX_SAFE_INTEGER + 1, -1, 0.5, Number.NaN]) {
      expect(decodeCommand(encodeCommand([OP.detach, wrong, 1]))).toBeUndefined();
    }
  });
});

describe('requests from the wire', () => {
  const problem = (message: readonly unknown[]) => {
    const result = toCommand(message, 1, 1);
    return isProblem(result) ? `${result.code}: ${result.message}` : 'accepted';
  };

  test('acquire, release and open requests from clients are converted to the expected log commands', () => {
    expect(toCommand(['acquire', 7, 3, 1, 'a', 500, null, null], 4, 1)).toEqual([OP.acquire, 7, 4, 3, 1, 'a', 500]);
    expect(toCommand(['release', 7, 3, 1, 2], 4, 1)).toEqual([OP.release, 7, 4, 3, 1, 2]);
    expect(
      toCommand(['open', 1, 'n', 15_000, 9, { releaseOnDisconnect: true, metadata: { host: 'h' } }], 0, 1),
    ).toEqual([OP.open, 'n', 15_000, 9, 3, ['host', 'h']]);
    const options = { permits: 3, minHoldMs: 5, holding: [1], onceKey: 'k', confirms: true };
    const message = ['acquire', 7, 3, 1, 'a', 0, 250, options];
    const first = [2, 3, 0, 5, 0, [], [], [1], 0, 'k'];
    expect(toCommand(message, 4, 2)).toEqual([OP.acquire, 7, 4, 3, 1, 'a', 0, 250, [...first, 1, 1, 0]]);
  });

  test.each<[readonly unknown[], readonly unknown[], readonly unknown[]]>([
    [['complete', 7, 3, 1, 2, 'k', 50, true], [OP.complete, 7, 4, 3, 1, 2, 'k', 50], [1]],
    [['release', 7, 3, 1, 2, [[2, 'max-hold']]], [OP.release, 7, 4, 3, 1, 2], [1]],
    [
      ['close', 7, 3, 1, [[1, 'lease-expired'], 'junk', [2, 'other'], [2, 'session-expired']]],
      [OP.close, 7, 4, 3, 1],
      [[1, 2, 2, 3]],
    ],
  ])('%j has its last field in the log only from cluster level 4 on', (message, plain, more) => {
    const commands = [3, 4].map((level) => toCommand(message, 4, level) as Command);
    expect(commands).toEqual([plain, [...plain, ...more]]);
    expect(commands.map((command) => encodeCommand(command)[0])).toEqual([1, 4]);
    expect(commands.map((command) => decodeCommand(encodeCommand(command)))).toEqual(commands);
  });

  test('an ordinary release has no further byte at cluster level 4', () => {
    const [before, after] = [3, 4].map((level) =>
      encodeCommand(toCommand(['release', 7, 3, 1, 2], 4, level) as Command),
    );
    expect(after).toEqual(before);
  });

  test('lock names and metadata with lone surrogates round-trip through the log, and stay distinct', () => {
    const made = toCommand(
      ['acquire', 7, 3, 1, 'x\ud800', 500, null, { metadata: { '\udc00': '\ud801' } }],
      1,
      1,
    ) as Command;
    expect(decodeCommand(encodeCommand(made))).toEqual(made);
    const other = toCommand(['acquire', 7, 3, 1, 'x\ud801', 500, null, null], 1, 1) as Command;
    expect(other[5]).not.toBe(made[5]);
  });

  test.each<[string, readonly unknown[], string]>([
    ['no name', ['acquire', 1, 1, 0, '', 0], 'LOCKD_INVALID: a name must not be empty'],
    ['an overlong name', ['acquire', 1, 1, 0, 'é'.repeat(300), 0], 'LOCKD_INVALID: a name must be at most 512'],
    ['a name that is not a string', ['acquire', 1, 1, 0, 5, 0], 'LOCKD_PROTOCOL: name is not a string'],
    ['a negative wait', ['acquire', 1, 1, 0, 'a', -1], 'LOCKD_PROTOCOL: wait is not'],
    ['a wait of -0', ['acquire', 1, 1, 0, 'a', -0], 'LOCKD_INVALID: wait must be a non-negative'],
    ['an acknowledgement of -0', ['release', 1, 3, -0, 1], 'LOCKD_INVALID: an operation must begin'],
    ['an empty nonce', ['open', 1, '', 15_000, 0], 'LOCKD_INVALID: a nonce'],
    ['an overlong nonce', ['open', 1, 'n'.repeat(65), 15_000, 0], 'LOCKD_PROTOCOL: nonce is longer than 64'],
    ['an overlong wait', ['acquire', 1, 1, 0, 'a', 1e12], 'LOCKD_INVALID: wait must be at most'],
    ['a lease of 0', ['acquire', 1, 1, 0, 'a', 0, 0], 'LOCKD_INVALID: lease must be at least 1 ms'],
    ['the sequence number 0', ['acquire', 1, 0, 0, 'a', 0], 'LOCKD_PROTOCOL: seq must be at least 1'],
    [
      'an acknowledgement of its own sequence number',
      ['release', 1, 3, 3, 1],
      'LOCKD_PROTOCOL: acked must be below seq',
    ],
    [
      'a reference to a request that is not earlier',
      ['cancel', 1, 3, 0, 3],
      'LOCKD_INVALID: a handle must be the seq of an earlier',
    ],
    ['a fractional session ID', ['acquire', 1.5, 1, 0, 'a', 0], 'LOCKD_PROTOCOL: session is not'],
    ['an unknown mode', ['acquire', 1, 1, 0, 'a', 0, null, { mode: 'x' }], 'LOCKD_PROTOCOL: options.mode is not'],
    [
      'shared permits',
      ['acquire', 1, 1, 0, 'a', 0, null, { mode: 'shared', permits: 2 }],
      'LOCKD_INVALID: a semaphore permit',
    ],
    [
      'too many permits',
      ['acquire', 1, 1, 0, 'a', 0, null, { permits: 1e6 }],
      'LOCKD_INVALID: a semaphore has at most',
    ],
    [
      'a shared steal',
      ['acquire', 1, 1, 0, 'a', 0, null, { mode: 'shared', steal: true }],
      'LOCKD_INVALID: only an exclusive',
    ],
    [
      'overlong metadata',
      ['acquire', 1, 1, 0, 'a', 0, null, { metadata: { a: 'x'.repeat(5000) } }],
      'LOCKD_PROTOCOL: options.metadata.a is longer than 4096',
    ],
    [
      'a number as a metadata value',
      ['acquire', 1, 1, 0, 'a', 0, null, { metadata: { a: 5 } }],
      'LOCKD_PROTOCOL: options.metadata.a is not a string',
    ],
    [
      'the same name twice',
      ['acquire-all', 1, 1, 0, ['a', 'a'], 0],
      'LOCKD_INVALID: the names of an acquire-all must be distinct',
    ],
    [
      'too many names',
      ['acquire-all', 1, 1, 0, Array.from({ length: 1001 }, (_, i) => `n${i}`), 0],
      'LOCKD_PROTOCOL: names has more than 1000',
    ],
    ['an overlong job key', ['complete', 1, 2, 0, 1, 'k'.repeat(513), 1], 'LOCKD_INVALID: the key of a once job'],
    ['an overlong `keep`', ['complete', 1, 2, 0, 1, 'k', 367 * 86_400_000], 'LOCKD_INVALID: a completion record'],
    [
      'too many declared held locks',
      ['acquire', 1, 2000, 0, 'a', 0, null, { holding: Array.from({ length: 1025 }, () => 1) }],
      'LOCKD_PROTOCOL: options.holding has more than 1024',
    ],
    [
      'an overlong maxHold',
      ['acquire', 1, 1, 0, 'a', 0, null, { maxHoldMs: 1e12 }],
      'LOCKD_INVALID: maxHoldMs must be at most',
    ],
    ['a TTL below the minimum', ['open', 1, 'n', 10, 0, null], "LOCKD_INVALID: a session's ttl"],
    [
      'more permits than the limit',
      ['acquire', 1, 1, 0, 'a', 0, null, { permits: 3, count: 4 }],
      'LOCKD_INVALID: cannot acquire 4 permits of a semaphore with a limit of 3',
    ],
  ])('request validation rejects an invalid request (one with %s), and names the problem', (_, message, expected) => {
    expect(problem(message)).toContain(expected);
  });

  test('a client request with arbitrary fields yields either an error or a command that round-trips through the log', async () => {
    const name = fc.constantFrom(
      'acquire',
      'acquire-all',
      'release',
      'extend',
      'open',
      'attach',
      'complete',
      'set-limit',
      'close',
      'confirm',
      'unreserve',
    );
    await fc.assert(
      fc.property(name, fc.array(fc.oneof(fc.nat(20), text, fc.anything()), { maxLength: 8 }), (first, rest) => {
        const result = toCommand([first, ...rest], 1, 2);
        if (!isProblem(result)) expect(decodeCommand(encodeCommand(result))).toEqual(result);
      }),
      { numRuns: 1000 },
    );
  });
});
