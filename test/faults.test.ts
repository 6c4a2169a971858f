/**
 * Bugs reported in the literature and in the issue trackers of other Raft implementations. "Known bug N" in comments
 * and test titles refers to this list.
 */
import { expect, test } from 'vitest';
import { readRepository } from './architecture/repository.ts';

interface Fault {
  readonly row: number;
  readonly what: string;
  /** The test that covers the bug, if no test title mentions its number. */
  readonly shownBy?: readonly [file: string, name: string];
}

const LEASES = 'packages/lockd/test/leases/lease-manager.test.ts';
const STORAGE = 'packages/raft/test/log/faults.test.ts';

const FAULTS: readonly Fault[] = [
  { row: 1, what: 'a vote is answered before it is durable' },
  { row: 2, what: 'a candidate does not persist its own vote' },
  { row: 3, what: 'the vote is reset within a term' },
  { row: 4, what: 'a repeated vote counts twice' },
  { row: 5, what: 'adopting a later term counts as having voted in it' },
  { row: 6, what: 'a node that was cut off deposes the leader when it returns' },
  { row: 7, what: 'a node with a later term and a shorter log can never join again' },
  { row: 8, what: 'pre-votes deadlock: a long log in a low term, a short one in a high term' },
  { row: 9, what: "an old leader's heartbeats keep a connected quorum from electing" },
  { row: 10, what: 'no steady leader while some links are down' },
  { row: 11, what: 'a link that works in one direction only' },
  { row: 12, what: 'a follower that is catching up times out on its leader' },
  { row: 13, what: 'a vote takes longer than the election time-out' },
  { row: 14, what: 'a learner has to vote, because it is a voter in a configuration that it has not applied' },
  { row: 15, what: 'entries of earlier terms commit by counting replicas (figure 8)' },
  { row: 16, what: 'a late append truncates acknowledged entries' },
  { row: 17, what: 'a conflict is replaced, and what follows it stays' },
  { row: 18, what: 'the commit index goes beyond what was verified' },
  { row: 19, what: 'a compacted entry is treated as a conflict' },
  { row: 20, what: 'an entry commits without a quorum' },
  { row: 21, what: 'leader and follower never agree on where their logs diverge' },
  { row: 22, what: 'a late acknowledgement counts for an entry that was replaced' },
  {
    row: 23,
    what: 'the vote is written after the log (here both are one write)',
    shownBy: [
      STORAGE,
      'a database that lost its vote in the current term is refused, because the node could vote twice',
    ],
  },
  { row: 24, what: 'a follower has lost its log' },
  { row: 25, what: 'two leaders change one member each, at the same time' },
  { row: 26, what: 'a snapshot keeps a superseded configuration' },
  {
    row: 27,
    what: 'a member comes back under its name with an empty disk',
    shownBy: [
      'packages/raft/test/node/driver.test.ts',
      'just after bootstrap, a node refuses a member that reconnects with a different data directory',
    ],
  },
  { row: 28, what: 'a removed leader is still needed, or a removed node disturbs the others' },
  { row: 29, what: 'a gap between snapshot and log at the start' },
  { row: 30, what: 'the log is compacted while entries are applied' },
  { row: 31, what: 'reads before the first commit of the term' },
  { row: 32, what: 'a late answer confirms another round of reads' },
  { row: 33, what: 'reads or transfers that depend on clocks' },
  {
    row: 34,
    what: 'a leader that was paused ends live leases',
    shownBy: [
      LEASES,
      'a deposed leader proposes no expiry, acknowledges no renewal, and discards its heartbeat rounds',
    ],
  },
  {
    row: 35,
    what: 'leases get shorter when the leader changes',
    shownBy: [
      LEASES,
      'at cluster feature level 1, a new leader restarts minHold, waits and leases at their full length',
    ],
  },
  {
    row: 36,
    what: 'a client treats an expired lock as held',
    shownBy: [
      'packages/client/test/session/lease.test.ts',
      'after a process pause beyond the session TTL, a lock shows as lost on first access, before any timer has run',
    ],
  },
  {
    row: 37,
    what: 'a request that is sent again takes effect again',
    shownBy: [
      'packages/lockd/test/lock-table/apply/sessions.test.ts',
      'a resent operation gets the stored response of the original, and is not applied again',
    ],
  },
  { row: 38, what: 'a transfer of leadership blocks proposals' },
  { row: 39, what: 'an entry is acknowledged before its sync, and all machines lose power' },
  { row: 40, what: 'a sync fails, and the next one reports success' },
  { row: 41, what: 'a full disk, a torn record' },
  {
    row: 42,
    what: 'bit rot',
    shownBy: [
      STORAGE,
      'a data directory is refused if any database record has a flipped bit, or a needed record or file is missing',
    ],
  },
  { row: 43, what: 'a disk stalls while heartbeats go on' },
];

const tests: ReadonlyMap<string, string> = new Map(
  [...readRepository()].filter(([path]) => /^(?:packages\/[^/]+|jepsen-style-tests)\/test\//.test(path)),
);

test('the list of known bugs from other Raft implementations is numbered consecutively from 1', () => {
  expect(FAULTS.map(({ row }) => row)).toEqual(FAULTS.map((_, position) => position + 1));
});

test.each(FAULTS)(
  'a test covers bug $row from the list of known Raft implementation bugs ($what)',
  ({ row, shownBy }) => {
    if (shownBy !== undefined) {
      const [file, name] = shownBy;
      expect(tests.get(file)).toContain(name);
      return;
    }
    const mention = new RegExp(`\\bknown bugs? (?:\\d+(?:, | and ))*${row}\\b`);
    expect([...tests.values()].some((text) => mention.test(text))).toBe(true);
  },
);
