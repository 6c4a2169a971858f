/**
 * A peer may run another version or be corrupt, so no message may crash the node. `FC_RUNS` sets the number of runs.
 */
import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import type { Configuration } from '../../../src/core/configuration.ts';
import { configurationEntry, decodeConfiguration, encodeConfiguration } from '../../../src/core/configuration-codec.ts';
import { ENTRY_KIND, runOf } from '../../../src/core/entry-run.ts';
import { COUNTER_MAX, type NodeId, term } from '../../../src/core/ids.ts';
import type { Message } from '../../../src/core/message.ts';
import { Subject } from '../paper/helpers.ts';

const numRuns = Number(process.env['FC_RUNS'] ?? sampleSize(1500));
vi.setConfig({ testTimeout: 0 });

const NAMES = ['a', 'b', 'c'] as NodeId[];
const id = fc.constantFrom(...NAMES, 'z', '__proto__') as fc.Arbitrary<NodeId>;
/** Mostly small values near the node's own terms and indexes, which reach the most branches. */
const counter = fc.oneof(
  { weight: 12, arbitrary: fc.nat(8) },
  fc.constantFrom(COUNTER_MAX, COUNTER_MAX + 1, Number.MAX_SAFE_INTEGER),
);
const configuration = fc.record({
  voters: fc.subarray(NAMES),
  outgoing: fc.subarray(NAMES),
  learners: fc.array(id, { maxLength: 2 }),
  learnersNext: fc.array(id, { maxLength: 1 }),
  autoLeave: fc.boolean(),
}) as fc.Arbitrary<Configuration>;
const entry = fc.oneof(
  fc
    .tuple(fc.constantFrom(...Object.values(ENTRY_KIND), 9), fc.uint8Array({ maxLength: 4 }))
    .map(([kind, body]) => Uint8Array.from([kind, ...body])),
  configuration.map(configurationEntry),
);
/** Generates batches of entries with arbitrary terms. Their indexes are consecutive, as the peer codec guarantees. */
const runs = fc.array(fc.tuple(counter, fc.array(entry, { minLength: 1, maxLength: 3 })), { maxLength: 3 });

const envelope = { from: id, to: fc.constant('a'), term: counter };
const message = fc.oneof(
  {
    weight: 5,
    arbitrary: fc
      .tuple(fc.record({ ...envelope, previousIndex: fc.nat(8), previousTerm: counter, commitIndex: counter }), runs)
      .map(([fields, given]) => {
        let next = fields.previousIndex + 1;
        const made = given.map(([runTerm, entries]) => {
          const run = runOf(next, term(runTerm), entries);
          next += entries.length;
          return run;
        });
        return { type: 'append-request', ...fields, runs: made };
      }),
  },
  fc.record({
    type: fc.constant('vote-request'),
    ...envelope,
    ...{ preVote: fc.boolean(), lastLogIndex: counter, lastLogTerm: counter, transfer: fc.boolean() },
  }),
  fc.record({ type: fc.constant('vote-response'), ...envelope, preVote: fc.boolean(), granted: fc.boolean() }),
  fc.record({
    type: fc.constant('append-response'),
    ...envelope,
    ...{ success: fc.boolean(), matchIndex: counter, hintIndex: counter, hintTerm: counter },
  }),
  fc.record({ type: fc.constant('heartbeat'), ...envelope, commitIndex: counter, round: counter }),
  fc.record({ type: fc.constant('heartbeat-response'), ...envelope, round: counter }),
  fc.record({ type: fc.constant('timeout-now'), ...envelope }),
  fc.record({
    type: fc.constant('snapshot-request'),
    ...envelope,
    metadata: fc.record({ index: counter, term: counter, configuration }),
  }),
) as unknown as fc.Arbitrary<Message>;

describe('odd input', () => {
  test('no peer message makes the Raft core throw, in any role', async () => {
    const role = fc.constantFrom('follower', 'candidate', 'leader');
    const logTerms = fc.constantFrom([], [1], [1, 1, 2], [2, 2, 3, 3]);
    const step = fc.oneof({ weight: 8, arbitrary: message }, fc.constant('time' as const));
    await fc.assert(
      fc.property(role, logTerms, fc.array(step, { maxLength: 12 }), (first, terms, steps) => {
        const subject = new Subject(NAMES, terms);
        if (first === 'candidate') subject.becomeCandidate();
        if (first === 'leader') subject.becomeLeader();
        for (const next of steps) {
          if (next === 'time') subject.timeOut();
          else subject.receive(next);
        }
        expect(subject.status.term).toBeLessThan(Number.MAX_SAFE_INTEGER - 1000);
      }),
      { numRuns },
    );
  });

  test('a corrupted Raft configuration is rejected, or decodes to a value that encodes to the same bytes', async () => {
    await fc.assert(
      fc.property(configuration, fc.nat(), fc.nat(255), (given, place, byte) => {
        const bytes = encodeConfiguration(given);
        expect(decodeConfiguration(bytes)).toEqual(given);
        bytes[place % bytes.length] = byte;
        const read = decodeConfiguration(bytes);
        if (read !== undefined) expect(encodeConfiguration(read)).toEqual(bytes);
      }),
      { numRuns },
    );
  });
});
