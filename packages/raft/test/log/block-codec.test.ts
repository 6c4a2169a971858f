import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type EntryRun, joinRuns, runOf } from '../../src/core/entry-run.ts';
import { term } from '../../src/core/ids.ts';
import { blockOverheadBytes, cutIntoBlocks, decodeBlock, encodeBlock } from '../../src/log/block-codec.ts';
import { seal } from '../../src/log/digest.ts';
import { decodeIdentity, encodeIdentity } from '../../src/log/log-records.ts';
import { decodeMarkerFile, initialMarkerFile } from '../../src/log/marker.ts';

const NUMBER = fc.oneof(fc.integer({ min: 1, max: 2 ** 33 }), fc.constantFrom(2 ** 32, 2 ** 53 - 100));
const ENTRY = fc.uint8Array({ maxLength: 40 });
const DIGEST = fc.uint8Array({ minLength: 8, maxLength: 8 });

/** Generates consecutive batches of entries. Each batch has one term, which may be the same as the previous batch's. */
const RUNS = fc
  .tuple(
    NUMBER,
    fc.array(fc.tuple(fc.boolean(), fc.array(ENTRY, { minLength: 1, maxLength: 8 })), { minLength: 1, maxLength: 6 }),
  )
  .map(([first, pieces]) => {
    let index = first;
    let runTerm = 3;
    return pieces.map(([isNewTerm, entries]) => {
      if (isNewTerm) runTerm += 1;
      const run = runOf(index, term(runTerm), entries);
      index += entries.length;
      return run;
    });
  });

function contentOf(runs: readonly EntryRun[]): string[] {
  return runs.flatMap((run) =>
    Array.from({ length: run.count }, (_, at) => {
      const index = (run.firstIndex + at) as EntryRun['firstIndex'];
      return `${index} ${run.term} ${Buffer.from(run.entry(index)).toString('hex')}`;
    }),
  );
}

describe('log blocks', () => {
  test('a block of log entries encodes to the bytes of format 1', () => {
    const run = runOf(7, term(3), [Uint8Array.of(1, 2, 3), Uint8Array.of(1, 9)]);
    const { record, digest } = encodeBlock([run], term(2), Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8));
    const hex = [
      '6c42010002000000',
      '0700000000000000',
      '0300000000000000',
      '0200000000000000',
      '0102030405060708',
      '05000000',
      '0300000005000000',
      '0102030109',
      'e91abf37c2ceab95',
    ];
    expect(Buffer.from(record).toString('hex')).toBe(hex.join(''));
    expect(digest.toString('hex')).toBe('e91abf37c2ceab95');
  });

  test('log entries are unchanged after being split into storage blocks, encoded and decoded', async () => {
    await fc.assert(
      fc.property(RUNS, DIGEST, fc.integer({ min: 60, max: 400 }), (runs, digest, maxBytes) => {
        const blocks = cutIntoBlocks(runs, maxBytes);
        const decoded = blocks.map((block) => {
          const { record } = encodeBlock(block, term(2), digest);
          const count = block.reduce((sum, run) => sum + run.count, 0);
          expect(record.length <= maxBytes || count === 1).toBe(true);
          expect(record.length).toBe(blockOverheadBytes(count) + block.reduce((sum, run) => sum + run.byteLength, 0));
          const back = decodeBlock(record, block[0]!.firstIndex);
          if (typeof back === 'string') throw new Error(back);
          expect(Buffer.from(back.previousDigest)).toEqual(Buffer.from(digest));
          return back.run;
        });
        expect(contentOf(decoded)).toEqual(contentOf(runs));
      }),
    );
  });

  test('decodeBlock() rejects a block of log entries that has a changed byte, is truncated, or is under the wrong key', async () => {
    await fc.assert(
      fc.property(RUNS, DIGEST, fc.nat(), fc.integer({ min: 1, max: 255 }), (runs, digest, at, change) => {
        const block = runs.filter((run) => run.term === runs[0]?.term);
        const { record } = encodeBlock([joinRuns(block)], term(2), digest);
        const first = block[0]!.firstIndex;
        const position = at % record.length;
        const changed = Uint8Array.from(record);
        changed[position] = (changed[position] as number) ^ change;
        expect(decodeBlock(changed, first)).toBeTypeOf('string');
        expect(decodeBlock(record.subarray(0, position), first)).toBeTypeOf('string');
        expect(decodeBlock(record, first + 1)).toBeTypeOf('string');
      }),
    );
  });
});

test('the file that records the last synced write is still decoded in its older format 1', () => {
  const sealed = seal(Buffer.from(JSON.stringify([1, 5, 7, 40, 9, 11, 'n2', 30])));
  const slot = Buffer.alloc(4096);
  slot.writeUInt16LE(sealed.length, 0);
  slot.set(sealed, 2);
  expect(decodeMarkerFile(slot)).toEqual({
    sequence: 5,
    marker: {
      incarnation: 7,
      starts: [],
      lastIndex: 40,
      lastTerm: 9,
      hardState: { term: 11, votedFor: 'n2', commitIndex: 30 },
    },
  });
});

test.each([
  ['an unknown version number', JSON.stringify([3, 6, 'whatever'])],
  ['a JSON object', '{"format":3}'],
  ['content that is not JSON', 'format three'],
])(
  'the file that records the last synced write is reported as from a later version if it has a valid checksum but an unknown format (%s)',
  (_how, content) => {
    const sealed = seal(Buffer.from(content));
    const file = Buffer.alloc(8192);
    file.writeUInt16LE(sealed.length, 4096);
    file.set(sealed, 4098);
    expect(() => decodeMarkerFile(file)).toThrow(/^the data directory is from a later version: its marker has /);
  },
);

test('a data directory’s identity file from a later version is distinguished from a corrupt one', () => {
  const ours = Buffer.from(encodeIdentity('some', 2)).toString();
  expect(decodeIdentity(Buffer.from(ours), 2)).toEqual({ type: 'known', instanceId: 'some', format: 2 });
  expect(decodeIdentity(Buffer.from(ours.replace('format 2', 'format 3')), 2)).toEqual({ type: 'bad' });
  expect(decodeIdentity(Buffer.from(ours.replace('some', 'same')), 2)).toEqual({ type: 'bad' });
  const later = Buffer.from('lockd raft data, format 12\nin quite another form');
  expect(decodeIdentity(later, 2)).toEqual({ type: 'newer', format: 12 });
});

test('the file that records the last synced write decodes to the same content after any one byte is corrupted', () => {
  const marker = {
    incarnation: 7,
    starts: ['seventh', 'sixth'],
    lastIndex: (2 ** 40) as EntryRun['firstIndex'],
    lastTerm: term(9),
    hardState: { term: term(11), votedFor: undefined, commitIndex: 5 as EntryRun['firstIndex'] },
  };
  const file = initialMarkerFile(marker);
  for (let position = 0; position < file.length; position += 3) {
    const changed = Uint8Array.from(file);
    changed[position] = (changed[position] as number) ^ 0x10;
    expect(decodeMarkerFile(changed)?.marker, `byte ${position}`).toEqual(marker);
  }
});
