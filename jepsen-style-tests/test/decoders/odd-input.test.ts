/**
 * Fuzzes every decoder with valid and corrupted messages. A decoder must return a value or throw its own error class.
 * Its result must equal that of release 0.1.0, because both versions run side by side during an upgrade. `FC_RUNS` sets
 * the number of runs (docs/internals/fault-injection.md).
 */

import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as Protocol from '@lockd/client/protocol';
import { Release, sampleSize } from '@lockd/testkit';
import fc from 'fast-check';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { command, type Edits, edited, edits, message, peerItem } from './inputs.ts';

const numRuns = Number(process.env['FC_RUNS'] ?? sampleSize(600));
vi.setConfig({ testTimeout: 0 });

/** The modules of one version that contain decoders. */
interface Decoders {
  readonly protocol: typeof Protocol;
  readonly commands: {
    encodeCommand(tuple: readonly unknown[]): Uint8Array;
    decodeCommand(bytes: Uint8Array): unknown;
  };
  readonly peers: {
    packFrame(items: readonly (readonly unknown[])[]): Uint8Array;
    unpackFrame(bytes: Uint8Array, from: string, to: string): unknown;
  };
  readonly tables: { readonly LockTable: new () => Table };
  readonly sinks: { readonly SILENT_SINK: object };
}

interface Table {
  applyEntry(bytes: Uint8Array, index: number, term: number, sink: object): void;
  beginSnapshot(): { next(): Uint8Array | undefined };
  beginRestore(): { write(chunk: Uint8Array): void; finish(): void };
  stateHash(): string;
}

async function decodersOf(load: (path: string) => Promise<unknown>, isReleased: boolean): Promise<Decoders> {
  const [commands, state] = isReleased ? ['command', 'state'] : ['commands/command', 'state/state'];
  return {
    protocol: (await load('@lockd/client/dist/protocol/index.js')) as Decoders['protocol'],
    commands: (await load(`lockd/dist/lock-table/${commands}.js`)) as Decoders['commands'],
    peers: (await load('lockd/dist/peers/peer-codec.js')) as Decoders['peers'],
    tables: (await load('lockd/dist/lock-table/lock-table.js')) as Decoders['tables'],
    sinks: (await load(`lockd/dist/lock-table/${state}.js`)) as Decoders['sinks'],
  };
}

const first = new Release('0.1.0');
afterAll(() => first.remove());
const modules = fileURLToPath(new URL('../../node_modules/', import.meta.url));
const today = await decodersOf((path) => import(/* @vite-ignore */ pathToFileURL(modules + path).href), false);
const released = await decodersOf((path) => first.load(path), true);

type Outcome = { readonly value: unknown } | { readonly error: Error };

function outcomeOf(decode: () => unknown): Outcome {
  try {
    return { value: decode() };
  } catch (error) {
    return { error: error as Error };
  }
}

function textOf(outcome: Outcome): string {
  return 'error' in outcome ? outcome.error.message : (JSON.stringify(outcome.value) ?? '');
}

/**
 * Removes the `lastIndex` property from decoded batches of log entries, so that both versions compare equal. It is a
 * derived value, and was a getter in 0.1.0.
 */
function withoutLastIndex(items: unknown): unknown {
  for (const { message } of items as { readonly message?: { readonly runs?: readonly { lastIndex?: number }[] } }[])
    for (const run of message?.runs ?? []) delete run.lastIndex;
  return items;
}

/**
 * Asserts that the current decoder and that of 0.1.0 give the same result, and that the current decoder throws only
 * `ownError`. `isMeant` receives both outcomes as text, and returns true if a difference is intended.
 */
function compare(decode: (version: Decoders) => unknown, ownError: string, isMeant: (text: string) => boolean): void {
  const now = outcomeOf(() => decode(today));
  if ('error' in now) expect(`${now.error.name}: ${now.error.message}`).toMatch(new RegExp(`^${ownError}: `));
  const then = outcomeOf(() => decode(released));
  // Skip the comparison if the difference is intended, or if the input crashes the 0.1.0 decoder.
  if (isMeant(textOf(now) + textOf(then)) || ('error' in then && then.error.name !== ownError)) return;
  if ('error' in then) expect(now).toHaveProperty('error');
  else expect(now).toEqual(then);
}

/** Whether the bytes may contain a MessagePack extension type. No version writes those, but 0.1.0 accepts them. */
function hasExtension(bytes: Uint8Array): boolean {
  return bytes.some((byte) => byte === 0xc1 || (byte >= 0xc7 && byte <= 0xc9) || (byte >= 0xd4 && byte <= 0xd8));
}

/**
 * Whether the decoded text has a peer message that may differ from 0.1.0: a newer type, which is never sent to 0.1.0,
 * or a ping, whose fields 0.1.0 ignores.
 */
function isNewItem(text: string): boolean {
  return /"type":"(state-sum|state-differs|history|history-answer)"|"kind":"ping"/.test(text);
}

const frame = fc.array(message, { minLength: 1, maxLength: 3 });

function parseAll(version: Decoders, bytes: Uint8Array | string): unknown {
  const { jsonCodec, msgpackCodec } = version.protocol;
  const codec = typeof bytes === 'string' ? jsonCodec : msgpackCodec;
  const raw = (): Protocol.RawMessage[] => codec.decode(bytes);
  // Each parse decodes the bytes again with `raw()`, because the parsers mutate the messages.
  return (['parseClientMessage', 'parseServerMessage'] as const).map((parser) =>
    raw().map((_, place) => {
      const parsedBy = ({ protocol }: Decoders): unknown =>
        nameOnly(outcomeOf(() => protocol[parser](raw()[place] as Protocol.RawMessage)));
      const parsed = parsedBy(version);
      // 0.1.0 ignores message types that were added later, and the later fields of `list`. The current parser may
      // accept or reject them, but must not crash.
      const [type, ...fields] = raw()[place] as Protocol.RawMessage;
      const isLater = parsedBy(released) === undefined || (type === 'list' && fields.length > 4);
      return isLater && (typeof parsed !== 'string' || parsed === 'ProtocolError') ? undefined : parsed;
    }),
  );
}

function nameOnly(outcome: Outcome): unknown {
  return 'error' in outcome ? outcome.error.name : outcome.value;
}

/**
 * Whether the input hits a rule that changed after 0.1.0: sequence numbers and epochs near 2^53 are now rejected, and
 * `__proto__` is now a valid metadata key.
 */
function isNewRule(text: string): boolean {
  return text.includes('__proto__') || /90071992\d{8}/.test(text);
}

describe('odd input', () => {
  test('valid and corrupted Raft log commands decode to the same result as in release 0.1.0', () => {
    fc.assert(
      fc.property(command, edits, (tuple, changes) => {
        const bytes = edited(released.commands.encodeCommand(tuple), changes);
        const isMeant = (): boolean => hasExtension(bytes);
        compare(({ commands }) => commands.decodeCommand(bytes), 'none', isMeant);
        if (changes.length === 0) expect(today.commands.encodeCommand(tuple)).toEqual(bytes);
      }),
      { numRuns: numRuns * 4 },
    );
  });

  test('valid and corrupted node-to-node frames decode to the same result as in release 0.1.0', () => {
    fc.assert(
      fc.property(fc.array(peerItem, { maxLength: 3 }), edits, (items, changes) => {
        const bytes = edited(released.peers.packFrame(items), changes);
        compare(
          ({ peers }) => withoutLastIndex(peers.unpackFrame(bytes, 'n1', 'n2')),
          'MalformedFrame',
          (text) => hasExtension(bytes) || isNewItem(text),
        );
      }),
      { numRuns: numRuns * 4 },
    );
  });

  test('the peer protocol decoder of release 0.1.0 accepts a ping with additional fields', () => {
    expect(released.peers.unpackFrame(today.peers.packFrame([[30, 1, 2, 3]]), 'n1', 'n2')).toEqual([{ kind: 'ping' }]);
  });

  test('valid and corrupted MessagePack protocol messages parse as in 0.1.0', () => {
    fc.assert(
      fc.property(frame, edits, (messages, changes) => {
        const bytes = edited(today.protocol.msgpackCodec.encode(messages) as Uint8Array, changes);
        compare((version) => parseAll(version, bytes), 'ProtocolError', isNewRule);
      }),
      { numRuns: numRuns * 2 },
    );
  });

  test('valid and corrupted JSON protocol messages parse as in 0.1.0', () => {
    const change = (text: string, changes: Edits): string =>
      changes.length === 0 ? text : new TextDecoder().decode(edited(new TextEncoder().encode(text), changes));
    fc.assert(
      fc.property(frame, edits, (messages, changes) => {
        const text = change(JSON.stringify(messages), changes);
        compare((version) => parseAll(version, text), 'ProtocolError', isNewRule);
      }),
      { numRuns: numRuns * 2 },
    );
  });

  const opened = [1, 2, 3].map((session) => [20, `nonce ${session}`, 15_000, 0, 0, []]);
  const countable = command.filter((tuple) => typeof tuple[3] !== 'number' || tuple[3] < 2 ** 52);

  test('applying a Raft log gives the same state hash as in release 0.1.0, and each version restores the other’s snapshots', () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(countable, edits), { maxLength: 30 }), (entries) => {
        const log = [...opened, ...entries.map(([tuple]) => tuple)].map((tuple, place) =>
          edited(released.commands.encodeCommand(tuple), entries[place - opened.length]?.[1] ?? []),
        );
        fc.pre(!log.some(hasExtension));
        const tables = [today, released].map(({ tables: { LockTable }, sinks }) => {
          const table = new LockTable();
          log.forEach((bytes, place) => table.applyEntry(bytes, place + 1, 1, sinks.SILENT_SINK));
          return table;
        }) as [Table, Table];
        const hash = tables[1].stateHash();
        expect(tables[0].stateHash()).toBe(hash);
        expect(copied(tables[0], new released.tables.LockTable()).stateHash()).toBe(hash);
        expect(copied(tables[1], new today.tables.LockTable()).stateHash()).toBe(hash);
      }),
      { numRuns: numRuns / 2 },
    );
  });
});

function copied(from: Table, to: Table): Table {
  const reader = from.beginSnapshot();
  const writer = to.beginRestore();
  for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) writer.write(chunk);
  writer.finish();
  return to;
}
