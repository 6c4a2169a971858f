/** Generators of decoder input: valid messages, and edits that corrupt their bytes. */
import * as fc from 'fast-check';

const MOST = Number.MAX_SAFE_INTEGER;
const uint = fc.oneof(
  { weight: 8, arbitrary: fc.nat(6) },
  fc.nat(),
  fc.constantFrom(MOST - 1, MOST, 2 ** 32, 255, 65_536),
);
/** Strings that have a special meaning in JavaScript or in a library. */
const special = fc.constantFrom(
  ...['__proto__', 'constructor', 'toJSON', 'then', 'hasOwnProperty', 'at', 'length', '0', '\ufeffmark', '\ufdd0d800'],
);
const text = fc.oneof(fc.constantFrom('a', 'b'), special, fc.string({ unit: 'grapheme', maxLength: 70 }));
const few = <T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(arbitrary, { maxLength: 3 });
const bytes = fc.uint8Array({ maxLength: 12 });

// Generates the header of a session's command. The tests open three sessions first, so session IDs are 1 to 3.
const operation = [fc.integer({ min: 1, max: 3 }), fc.constant(1), uint, fc.nat(3)] as const;
const options = fc.tuple(
  ...[fc.nat(2), fc.nat(3), fc.nat(9), fc.nat(9), fc.nat(9), few(text)],
  ...[few(fc.nat(6)), few(fc.nat(6)), fc.nat(1), fc.constantFrom('', 'once')],
);

/** Generates the commands that are stored in the Raft log, as tuples that begin with an opcode. */
export const command: fc.Arbitrary<readonly unknown[]> = fc.oneof(
  { weight: 6, arbitrary: fc.tuple(fc.constant(1), ...operation, text, fc.nat(9)) },
  { weight: 3, arbitrary: fc.tuple(fc.constant(1), ...operation, text, fc.nat(9), fc.nat(9), options) },
  fc.tuple(fc.constant(2), ...operation, few(text), fc.nat(9), fc.nat(9), options),
  { weight: 3, arbitrary: fc.tuple(fc.constantFrom(3, 4, 6, 7), ...operation, fc.nat(6)) },
  fc.tuple(fc.constant(5), ...operation, fc.nat(6), fc.nat(9)),
  fc.tuple(fc.constant(8), ...operation, text, fc.nat(4)),
  fc.tuple(fc.constant(9), ...operation, fc.nat(6), text, uint),
  fc.tuple(fc.constant(10), ...operation),
  fc.tuple(fc.constant(20), text, uint, fc.nat(3), fc.nat(3), few(text)),
  fc.tuple(fc.constant(21), fc.integer({ min: 1, max: 3 }), text, fc.nat(3)),
  fc.tuple(fc.constantFrom(22, 34), fc.integer({ min: 1, max: 3 }), uint),
  fc.tuple(fc.constantFrom(30, 32, 33), fc.integer({ min: 1, max: 3 }), fc.nat(6), uint),
  fc.tuple(fc.constant(31), fc.integer({ min: 1, max: 3 }), fc.nat(6), fc.nat(3), fc.nat(3)),
  fc.tuple(fc.constant(35), text, uint, uint),
  fc.constantFrom([36], [37]),
);

const offsets = fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 3 }).map((sizes) => {
  let end = 0;
  const ends = Uint32Array.from(sizes, (size) => (end += size));
  return [new Uint8Array(ends.buffer), new Uint8Array(end).fill(1)] as const;
});
const configuration = fc.tuple(few(text), few(text), few(text), few(text), fc.boolean());

/** Generates the messages that nodes send each other, as tuples that begin with a type code. */
export const peerItem: fc.Arbitrary<readonly unknown[]> = fc.oneof(
  fc.tuple(fc.constant(1), uint, fc.boolean(), uint, uint, fc.boolean()),
  fc.tuple(fc.constant(2), uint, fc.boolean(), fc.boolean()),
  fc.tuple(fc.nat(9), uint, uint, uint, offsets).map(([at, inTerm, before, commit, run]) => {
    return [3, inTerm, at, before, commit, at + 1, inTerm, ...run];
  }),
  fc.tuple(fc.constant(4), uint, fc.boolean(), uint, uint, uint),
  fc.tuple(fc.constantFrom(5, 6, 7, 24, 30), uint, uint, uint),
  fc.tuple(fc.constant(8), uint, uint, uint, configuration),
  fc.tuple(fc.constant(9), uint, uint, uint, bytes, uint, uint, bytes, uint, text),
  fc.tuple(fc.constant(10), uint, uint, uint, fc.boolean()),
  fc.tuple(
    fc.constant(11),
    fc.constantFrom('join-request', 'join-answer'),
    text,
    uint,
    fc.option(text),
    fc.constant('empty'),
    fc.option(text),
    fc.constant('admitted'),
    fc.option(text),
  ),
  fc.tuple(fc.constant(20), uint, offsets).map(([kind, batch, run]) => [kind, batch, ...run]),
  fc.tuple(fc.constant(21), uint, text),
  fc.tuple(
    fc.constantFrom(22, 23),
    few(uint).map((list) => [...list, ...list]),
  ),
  fc.tuple(fc.constant(25), uint, fc.option(uint)),
  fc.tuple(fc.constantFrom(26, 27), uint, bytes),
);

const metadata = fc.dictionary(text, text, { maxKeys: 3, noNullPrototype: true });
const acquireOptions = fc.option(
  fc.record({ mode: fc.constantFrom('exclusive', 'shared'), metadata, holding: few(uint) }, { requiredKeys: [] }),
);

/** Generates client protocol messages, both requests and responses. */
export const message: fc.Arbitrary<readonly unknown[]> = fc.oneof(
  fc.tuple(fc.constant('acquire'), uint, uint, uint, text, uint, fc.option(uint), acquireOptions),
  fc.tuple(fc.constant('acquire-all'), uint, uint, uint, few(text), uint, fc.option(uint), acquireOptions),
  fc.tuple(fc.constantFrom('release', 'cancel', 'extend', 'set-limit', 'close'), uint, uint, uint, uint, uint),
  fc.tuple(fc.constant('open'), uint, text, uint, uint, fc.option(fc.record({ metadata }))),
  fc.tuple(fc.constant('attach'), uint, uint, text, uint),
  fc.tuple(fc.constant('hello'), fc.record({ version: uint, client: text, sessions: few(fc.tuple(uint, text, uint)) })),
  fc.tuple(fc.constantFrom('watch', 'unwatch'), uint, text, fc.option(text), fc.constantFrom('all', 'holder', null)),
  fc.tuple(fc.constantFrom('inspect', 'list', 'admin'), uint, text, uint, fc.option(text)),
  fc.tuple(
    fc.constant('list'),
    uint,
    text,
    uint,
    fc.option(text),
    fc.constant(null),
    fc.record({
      limit: uint,
      order: fc.constantFrom('name', 'state'),
      contains: text,
      state: fc.constantFrom('failed', null),
    }),
  ),
  fc.tuple(fc.constantFrom('sessions', 'end-session'), uint, uint, fc.option(metadata)),
  fc.tuple(fc.constant('top'), uint, text, fc.constantFrom('wait', 'grants'), uint),
  fc.tuple(
    fc.constant('search-history'),
    uint,
    text,
    fc.option(uint),
    fc.option(uint),
    uint,
    fc.boolean(),
    fc.boolean(),
  ),
  fc.tuple(fc.constant('history'), uint, text, fc.option(uint), fc.option(uint), uint),
  fc.tuple(fc.constant('granted'), uint, uint, uint, fc.option(fc.record({ slot: uint }))),
  fc.tuple(fc.constantFrom('ok', 'waiting', 'renewed', 'opened', 'attached'), uint, uint, uint, uint),
  fc.tuple(
    fc.constant('error'),
    uint,
    uint,
    text,
    text,
    fc.constant('unknown'),
    fc.boolean(),
    fc.option(fc.record({ holder: fc.record({ metadata }) })),
  ),
  fc.tuple(fc.constant('requests'), uint, few(fc.tuple(uint, fc.constantFrom('granted', 'ended'), uint))),
  fc.tuple(fc.constant('leader'), fc.option(fc.record({ name: text, client: fc.option(text) }))),
);

/** MessagePack type bytes, which change how all following bytes are parsed. */
const LEADS = [
  0x80, 0x81, 0x90, 0x91, 0xa1, 0xc0, 0xc2, 0xc4, 0xca, 0xcb, 0xcc, 0xcf, 0xd0, 0xd3, 0xd9, 0xdb, 0xdc, 0xdd, 0xdf,
  0xe0,
];
const edit = fc.tuple(
  fc.constantFrom('set', 'insert', 'remove', 'end'),
  fc.nat(),
  fc.oneof(fc.nat(255), fc.constantFrom(...LEADS)),
);
export type Edits = readonly (readonly [kind: string, place: number, byte: number])[];

/** Generates byte edits that corrupt a message: none in half of all cases, and otherwise one to three. */
export const edits: fc.Arbitrary<Edits> = fc.oneof(fc.constant([]), fc.array(edit, { minLength: 1, maxLength: 3 }));

export function edited(given: Uint8Array, changes: Edits): Uint8Array {
  const list = [...given];
  for (const [kind, at, byte] of changes) {
    const place = at % (list.length + 1);
    if (kind === 'set') list[place] = byte;
    else if (kind === 'insert') list.splice(place, 0, byte);
    else if (kind === 'remove') list.splice(place, 1);
    else list.length = place;
  }
  return Uint8Array.from(list);
}
