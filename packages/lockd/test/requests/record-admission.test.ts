/** How a node counts the records that are not in its lock table yet. */
import { expect, test, vi } from 'vitest';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { RecordAdmission, type RecordAdmissionDependencies } from '../../src/requests/record-admission.ts';
import type { Credential } from '../../src/security/credential.ts';
import { FakeClock } from '../support/fake-clock.ts';

const [MAIL, SHOP] = ['mail', 'shop'].map((name) => ({ name, usePrefixes: [`${name}/`] })) as unknown as [
  Credential,
  Credential,
];

/** A single node with room for 90 records and 900,000 bytes of them. */
function setUp() {
  const clock = new FakeClock();
  const [warn, wake] = [vi.fn<() => void>(), vi.fn<() => void>()];
  const memory = { tableBytes: 0, recordBytes: 0, rateBytes: 0, inFlightBytes: 0, budgetBytes: 1_000_000 };
  const counts = { stored: 0, reserved: 0, limit: 90 };
  /** The stored records are under names of no credential, and the reserved ones are of `mail`. */
  const recordsOf = (account: number): number => (account === 0 ? counts.stored : 0);
  const tally = { isComplete: true, step() {}, recordsOf, bytesOf: (account: number) => 10 * recordsOf(account) };
  const admission = new RecordAdmission({
    ...{ self: 'n1', route: { leader: 'n1' }, clock, log: { warn }, turns: { wake } },
    accessFile: { credentials: [MAIL, SHOP] },
    memory: { use: () => memory, memberCount: 1 },
    table: {
      ...{ recordCounts: () => counts, recordTally: () => tally, namesUsedBy: () => 5, keyedNamesUsedBy: () => 2 },
      recordsReservedBy: (name: string) => (name === 'mail' ? counts.reserved : 0),
    },
  } as unknown as RecordAdmissionDependencies);
  const refusal = (credential: Credential, records = 1, bytes = 100) =>
    admission.refusal([OP.countDown, 1, 1, 1, 0, `${credential.name}/a`, 'key', 1000], { records, bytes }, credential);
  return { admission, refusal, clock, warn, wake, memory, counts, tally };
}

test.each([
  ['count', 80, 100],
  ['memory', 65, 100_000],
])(
  'records in flight use up the share (%s) of their credential only, until they are applied',
  (cause, count, bytes) => {
    const { admission, refusal } = setUp();
    let isPending = true;
    admission.notePending(MAIL, count - 1, () => isPending);
    expect(refusal(MAIL, 1, bytes)).toBeUndefined();
    admission.notePending(MAIL, 1, () => isPending);
    expect([refusal(MAIL, 1, bytes), refusal(SHOP, 1, bytes)]).toMatchObject([{ cause, isShare: true }, undefined]);
    isPending = false;
    admission.onApplied();
    expect(refusal(MAIL, 1, bytes)).toBeUndefined();
  },
);

test('bytes in flight and the request’s own bytes count toward the memory limit', () => {
  const { refusal, memory } = setUp();
  memory.inFlightBytes = 899_900;
  expect([refusal(MAIL, 1, 100), refusal(MAIL, 1, 101)?.cause]).toEqual([undefined, 'memory']);
});

test('over the record limit, an existing latch still counts down, and refusals are logged once a minute', () => {
  const { refusal, counts, clock, warn } = setUp();
  counts.reserved = 91;
  expect(refusal(MAIL, 0)).toBeUndefined();
  const logged = [0, 59_999, 1, 1].map((ms) => (clock.advance(ms), refusal(MAIL), warn.mock.calls.length));
  expect(logged).toEqual([1, 1, 2, 2]);
});

test.each([
  ['reserved', 'credential "mail"'],
  ['stored', 'names that no credential may use'],
] as const)('%s records that use up a share raise a condition for %s', (kind, owner) => {
  const { admission, counts } = setUp();
  counts[kind] = 85;
  expect(admission.conditions()).toMatchObject([
    { message: expect.stringContaining(`${owner}, because it is near its limit of completions`) },
  ]);
});

test('the usage has record counts once the tally is complete, which needs no further request', () => {
  const { admission, counts, tally, wake } = setUp();
  counts.stored = 4;
  for (const [isComplete, recordBytes] of [
    [false, null],
    [true, 40],
  ] as const) {
    tally.isComplete = isComplete;
    admission.onApplied();
    expect(admission.usage()).toMatchObject([
      { sessionLocks: 3, keyedLocks: 2 },
      {},
      { credential: null, recordBytes },
    ]);
    expect(wake).toHaveBeenCalledOnce();
  }
});
