/**
 * One test per claim about the log: replication (§5.3), commitment (§5.4.2), persistence (§5, figure 2; thesis
 * §10.2.1), reads (§8, thesis §6.4).
 */
import { describe, expect, test } from 'vitest';
import { ENTRY_KIND, runOf } from '../../../src/core/entry-run.ts';
import type { Message } from '../../../src/core/message.ts';
import { accepted, appendRequest, heartbeat, logIndex, nodeId, refused, Subject, term } from './helpers.ts';

const appends = (messages: readonly Message[], to?: string) =>
  messages.flatMap((message) =>
    message.type === 'append-request' && (to === undefined || message.to === to) ? [message] : [],
  );
const answers = (messages: readonly Message[]) =>
  messages.flatMap((message) => (message.type === 'append-response' ? [message] : []));

/** Returns a leader whose first entry `b` and `c` have acknowledged. */
function leader(names?: readonly string[], logTerms?: readonly number[], inTerm?: number, raft = {}): Subject {
  const subject = new Subject(names, logTerms, inTerm, raft);
  subject.becomeLeader();
  const { term: current, lastIndex } = subject.status;
  for (const peer of ['b', 'c']) subject.receive(accepted(peer, current, lastIndex));
  return subject;
}

function receiveHeartbeatResponse(subject: Subject, from: string, round = 0): Message[] {
  return subject.receive({
    type: 'heartbeat-response',
    from: nodeId(from),
    to: nodeId('a'),
    term: subject.status.term,
    round: round as never,
  });
}

describe('§5.3 log replication', () => {
  test('a new leader appends an entry at the start of its term (§8)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1], 1, {
      termStartPayload: (lastIndex) => Uint8Array.of(lastIndex, 7),
    });
    subject.becomeLeader();
    expect(subject.member.node.entriesBetween(logIndex(2), logIndex(2))[0]?.payload()).toEqual(
      Uint8Array.of(ENTRY_KIND.termStart, 1, 7),
    );
  });

  test('the leader sends all pending proposals as one batch, in one message per peer', () => {
    const subject = leader();
    expect(subject.member.propose(['x', 'y'], 0)).toEqual({ type: 'accepted', firstIndex: 2, term: 1 });
    expect(subject.member.propose(['z'], 0)).toEqual({ type: 'accepted', firstIndex: 4, term: 1 });
    const sent = appends(subject.takeUnsettled());
    expect(
      sent.map(({ to, previousIndex, previousTerm, runs }) => [
        to,
        previousIndex,
        previousTerm,
        runs.length,
        runs[0]?.count,
      ]),
    ).toEqual([
      ['b', 1, 1, 1, 3],
      ['c', 1, 1, 1, 3],
    ]);
  });

  test('an entry is committed once a majority has it, and followers learn that with the next append', () => {
    const subject = leader();
    subject.member.propose(['x'], 0);
    subject.settle();
    subject.receive(accepted('b', 1, 2));
    expect(subject.status).toMatchObject({ commitIndex: 2, appliedIndex: 2 });
    subject.member.propose(['y'], 0);
    expect(appends(subject.settle())).toMatchObject([
      { to: 'b', commitIndex: 2 },
      { to: 'c', commitIndex: 2 },
    ]);
  });

  test('a follower that forwarded a proposal is sent the new commit index at once, and only once', () => {
    const subject = leader();
    subject.member.propose(['x'], 0, nodeId('b'));
    subject.settle();
    expect(appends(subject.receive(accepted('c', 1, 2)))).toMatchObject([
      { to: 'b', runs: [], previousIndex: 2, commitIndex: 2 },
    ]);
    expect(appends(subject.receive(accepted('b', 1, 2)))).toEqual([]);
    subject.member.propose(['y'], 0);
    subject.settle();
    expect(appends(subject.receive(accepted('c', 1, 3)))).toEqual([]);
  });

  test('the leader piggybacks a new commit index on pending entries, instead of sending a waiting follower an extra append', () => {
    const subject = leader();
    subject.member.propose(['x'], 0, nodeId('b'));
    subject.settle();
    subject.member.step({ type: 'receive', message: accepted('c', 1, 2) }, 0);
    subject.member.propose(['y'], 0);
    expect(appends(subject.settle(), 'b')).toMatchObject([{ runs: [{ firstIndex: 3 }], commitIndex: 2 }]);
  });

  test('an idle leader sends the new commit index to its followers within 5 ms, and only once', () => {
    const subject = leader();
    subject.nowMs += 10;
    subject.member.step({ type: 'tick' }, subject.nowMs);
    subject.member.propose(['x'], subject.nowMs);
    subject.settle();
    subject.receive(accepted('b', 1, 2));
    expect(subject.member.node.nextDeadlineMs()).toBe(subject.nowMs + 5);
    expect(appends(subject.timeOut())).toMatchObject([
      { to: 'b', runs: [], previousIndex: 2, commitIndex: 2 },
      { to: 'c', runs: [], previousIndex: 2, commitIndex: 2 },
    ]);
    expect(subject.member.node.nextDeadlineMs()).toBeGreaterThan(subject.nowMs + 5);
  });

  test('a follower accepts entries whose previous entry matches its log, and responds once they are durable', () => {
    const subject = new Subject(['a', 'b', 'c'], [1, 2]);
    subject.member.step({ type: 'receive', message: appendRequest('b', 2, [2, 2], [2, 2]) }, 0);
    expect(subject.takeUnsettled()).toEqual([]);
    expect(subject.status).toMatchObject({ lastIndex: 4, stableIndex: 2 });
    expect(answers(subject.settle())).toMatchObject([{ success: true, matchIndex: 4 }]);
    expect(subject.status.stableIndex).toBe(4);
  });

  // In each case, the follower has entries 1 and 2 in term 1, and entries 3 and 4 in term 2.
  test.each([
    ['a gap', [5, 2], { matchIndex: 5, hintIndex: 4, hintTerm: 2 }],
    ['a term mismatch at the previous index', [4, 3], { matchIndex: 4, hintIndex: 4, hintTerm: 2 }],
    ['an entry of an older term than its own', [4, 1], { matchIndex: 4, hintIndex: 2, hintTerm: 1 }],
  ] as const)(
    'a follower rejects an append that does not match its log (the append follows %s), and hints at the last entry that may match',
    (_, previous, expected) => {
      const subject = new Subject(['a', 'b', 'c'], [1, 1, 2, 2], 5);
      expect(answers(subject.receive(appendRequest('b', 5, previous, [5])))).toMatchObject([
        { success: false, ...expected },
      ]);
      expect(subject.status.lastIndex).toBe(4);
    },
  );

  // The logs in figure 7 of the Raft paper, as the term of each entry. The followers' logs are its cases (a) to (f).
  const LEADER = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
  test.each([
    ['(a) one entry missing', [1, 1, 1, 4, 4, 5, 5, 6, 6]],
    ['(b) many entries missing', [1, 1, 1, 4]],
    ['(c) one entry too many', [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6]],
    ['(d) two entries of a later term', [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7]],
    ['(e) extra entries of an old term', [1, 1, 1, 4, 4, 4, 4]],
    ['(f) entries of two terms that the leader lacks', [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3]],
  ])(
    'a leader repairs a follower’s diverging log within three rejections (Raft paper, figure 7, case %s)',
    (_, followerTerms) => {
      const lead = new Subject(['a', 'b', 'c'], LEADER, 7);
      const follow = new Subject(['a', 'b', 'c'], followerTerms, 7);
      const toFollower = (message: Message): Message[] =>
        follow.receive({ ...message, to: nodeId('a'), from: nodeId('b') });
      const toLeader = (message: Message): Message[] =>
        lead.receive({ ...message, to: nodeId('a'), from: nodeId('b') });
      let inFlight = appends(lead.becomeLeader(), 'b');
      let refusals = 0;
      for (let turn = 0; turn < 20 && inFlight.length > 0; turn += 1) {
        const answered = inFlight.flatMap((message) => answers(toFollower(message)));
        refusals += answered.filter(({ success }) => !success).length;
        inFlight = answered.flatMap((message) => appends(toLeader(message), 'b'));
      }
      expect(
        follow.member
          .logText()
          .split(' ')
          .map((entry) => Number(entry[0])),
      ).toEqual([...LEADER, 8]);
      expect(refusals).toBeLessThanOrEqual(3);
    },
  );

  test('a follower deletes a conflicting entry and all entries after it (known bug 17)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1, 1, 2, 2, 2], 3);
    subject.receive(appendRequest('b', 3, [2, 1], [3], 0, 'n'));
    expect(subject.member.logText()).toBe('1:1 1:2 3:n3');
    expect(subject.member.disk.entries).toHaveLength(3);
  });

  test('a delayed append that ends before the follower’s last entry truncates nothing (known bug 16)', () => {
    const subject = new Subject();
    subject.receive(appendRequest('b', 1, [0, 0], [1, 1, 1]));
    const [answer] = answers(subject.receive(appendRequest('b', 1, [0, 0], [1])));
    expect(answer).toMatchObject({ success: true, matchIndex: 1 });
    expect(subject.status.lastIndex).toBe(3);
  });

  test('an append that starts below the commit index is accepted, even if that entry is compacted (known bug 19)', () => {
    const subject = new Subject();
    subject.receive(appendRequest('b', 1, [0, 0], [1, 1, 1, 1], 4));
    subject.member.createSnapshot(subject.nowMs);
    expect(subject.member.node.baseIndex).toBe(4);
    const [answer] = answers(subject.receive(appendRequest('b', 1, [1, 1], [1, 1])));
    expect(answer).toMatchObject({ success: true, matchIndex: 4 });
    subject.receive(appendRequest('b', 1, [2, 1], [1, 1, 1]));
    expect(subject.status.lastIndex).toBe(5);
  });

  test('a follower advances its commit index only up to the last entry known to match the leader’s log (known bug 18)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1, 1, 1, 1], 2);
    // The logs match up to index 2. Entries 3 and 4 may be from another leader.
    subject.receive(appendRequest('b', 2, [2, 1], [], 9));
    expect(subject.status.commitIndex).toBe(2);
    subject.receive(appendRequest('b', 2, [2, 1], [2], 9));
    expect(subject.status).toMatchObject({ commitIndex: 3, lastIndex: 3 });
  });

  test('a heartbeat carries the leader’s commit index, capped at the follower’s match index (known bug 18)', () => {
    const subject = leader(['a', 'b', 'c', 'd', 'e']);
    const beats = subject
      .timeOut()
      .concat(subject.timeOut())
      .filter((message) => message.type === 'heartbeat');
    expect(beats.slice(-4).map((beat) => [beat.to, beat.commitIndex])).toEqual([
      ['b', 1],
      ['c', 1],
      ['d', 0],
      ['e', 0],
    ]);
  });

  test('a follower ignores an append whose entries have a gap, decreasing terms, or a term above the leader’s', () => {
    const subject = new Subject(['a', 'b', 'c'], [1], 2);
    const gap = { ...appendRequest('b', 2, [1, 1], [2]), previousIndex: logIndex(0), previousTerm: term(0) };
    const fallingTerm = appendRequest('b', 2, [1, 1], [2, 1]);
    const futureTerm = appendRequest('b', 2, [1, 1], [3]);
    for (const message of [gap, fallingTerm, futureTerm]) expect(subject.receive(message)).toEqual([]);
    expect(subject.status.lastIndex).toBe(1);
  });

  test('a follower ignores an append with a term of 2^53 - 1, or with an undecodable configuration entry', () => {
    const subject = new Subject(['a', 'b', 'c'], [2, 2], 3);
    subject.receive(appendRequest('b', 3, [2, 2], [], 2));
    const unreadable = {
      ...appendRequest('b', 3, [2, 2], []),
      runs: [runOf(3, term(3), [Uint8Array.of(ENTRY_KIND.configuration, 9)])],
    };
    const lastTerm = { ...appendRequest('b', 3, [2, 2], [3]), term: term(Number.MAX_SAFE_INTEGER) };
    for (const message of [unreadable, lastTerm]) expect(subject.receive(message)).toEqual([]);
    expect(subject.status).toMatchObject({ lastIndex: 2, term: 3 });
    expect(subject.receive(appendRequest('b', 3, [2, 2], [3]))).toMatchObject([{ success: true, matchIndex: 3 }]);
  });

  test('a leader ignores acknowledgements of entries that it never sent, and those from non-members', () => {
    const subject = leader();
    subject.receive(accepted('b', 1, 999));
    subject.receive(accepted('z', 1, 1));
    expect(subject.status.commitIndex).toBe(1);
  });
});

describe('progress of a follower', () => {
  test('a leader probes a follower with one append at a time, and sends the next after a response', () => {
    const subject = new Subject();
    subject.becomeLeader();
    subject.member.propose(['x'], 0);
    expect(appends(subject.settle())).toEqual([]);
    expect(appends(receiveHeartbeatResponse(subject, 'b'), 'b')).toMatchObject([{ previousIndex: 0 }]);
    expect(appends(subject.receive(accepted('b', 1, 2)), 'b')).toEqual([]);
    subject.member.propose(['y'], 0);
    expect(appends(subject.settle(), 'b')).toMatchObject([{ previousIndex: 2 }]);
  });

  test('a leader pipelines appends up to maxInflightMessages', () => {
    const subject = leader(undefined, undefined, undefined, { maxInflightMessages: 3 });
    const sent: Message[] = [];
    for (let count = 0; count < 5; count += 1) {
      subject.member.propose(['x'], 0);
      sent.push(...appends(subject.settle(), 'b'));
    }
    expect(sent).toMatchObject([{ previousIndex: 1 }, { previousIndex: 2 }, { previousIndex: 3 }]);
    // Two appends are acknowledged, so the remaining entries are sent in one message.
    const next = appends(subject.receive(accepted('b', 1, 3)), 'b');
    expect(next).toHaveLength(1);
    expect(next[0]?.runs.map((run) => run.count)).toEqual([1, 1]);
  });

  test('a leader pipelines appends up to maxInflightBytes, each of at most maxAppendBytes', () => {
    const subject = leader(undefined, undefined, undefined, { maxInflightBytes: 100, maxAppendBytes: 40 });
    subject.member.propose(
      Array.from({ length: 10 }, () => 'x'.repeat(19)),
      0,
    );
    const sent = appends(subject.settle(), 'b');
    expect(sent.map(({ runs }) => runs.reduce((sum, run) => sum + run.byteLength, 0))).toEqual([40, 40, 20]);
  });

  test('an entry larger than maxAppendBytes is sent in a message of its own', () => {
    const subject = leader(undefined, undefined, undefined, { maxAppendBytes: 10 });
    subject.member.propose(['x'.repeat(50), 'y'], 0);
    expect(appends(subject.settle(), 'b').map(({ runs }) => runs[0]?.count)).toEqual([1, 1]);
  });

  test('after a rejection, the leader resends from the hinted index, but never below the match index (known bug 21)', () => {
    const subject = leader(['a', 'b', 'c'], [1, 1, 1, 1], 1);
    subject.member.propose(['x', 'y', 'z'], 0);
    subject.settle();
    // The entries after 6 were lost in transit. The follower has acknowledged up to 5.
    expect(appends(subject.receive(refused('b', 2, 8, [6, 2])), 'b')).toMatchObject([{ previousIndex: 6 }]);
    expect(appends(subject.receive(refused('b', 2, 6, [0, 0])), 'b')).toMatchObject([{ previousIndex: 5 }]);
    // A delayed rejection of entries that the follower has acknowledged since causes no resend.
    expect(appends(subject.receive(refused('b', 2, 4, [1, 1])), 'b')).toEqual([]);
  });

  test('after a rejection with a hint below the match index, the leader resends from the match index (known bug 21)', () => {
    const subject = leader(['a', 'b', 'c'], [1, 1, 1, 1], 1);
    subject.member.propose(['x', 'y'], 0);
    subject.settle();
    expect(appends(subject.receive(refused('b', 2, 7, [2, 1])), 'b')).toMatchObject([{ previousIndex: 5 }]);
  });

  test('the leader probes a follower from its match index after the transport reports it as unreachable', () => {
    const subject = leader();
    subject.member.propose(['x'], 0);
    subject.settle();
    subject.member.step({ type: 'unreachable', peer: nodeId('b') }, 0);
    expect(appends(subject.settle(), 'b')).toMatchObject([{ previousIndex: 1 }]);
    subject.member.propose(['y'], 0);
    expect(appends(subject.settle(), 'b')).toEqual([]);
  });

  test('appends lost on a broken connection no longer count toward the leader’s in-flight limit', () => {
    const subject = leader(undefined, undefined, undefined, { maxInflightMessages: 2, maxAppendBytes: 1 });
    subject.member.propose(['x', 'y', 'z'], 0);
    expect(appends(subject.settle(), 'b')).toMatchObject([{ previousIndex: 1 }, { previousIndex: 2 }]);
    subject.member.step({ type: 'unreachable', peer: nodeId('b') }, 0);
    expect(appends(subject.settle(), 'b')).toMatchObject([{ previousIndex: 1 }]);
    const rest = appends(subject.receive(accepted('b', 1, 2)), 'b');
    expect(rest).toMatchObject([{ previousIndex: 2 }, { previousIndex: 3 }]);
  });

  test('a silently lost append is detected after a heartbeat response, and resent', () => {
    const subject = leader();
    subject.member.propose(['x'], 0);
    subject.settle();
    subject.nowMs += 200;
    expect(appends(receiveHeartbeatResponse(subject, 'b'), 'b')).toMatchObject([{ previousIndex: 2, runs: [] }]);
    expect(appends(subject.receive(refused('b', 1, 2, [1, 1])), 'b')).toMatchObject([
      { previousIndex: 1, runs: [{ count: 1 }] },
    ]);
  });

  test('a follower that needs a compacted entry gets the snapshot, and then the entries after it', () => {
    const subject = leader(['a', 'b', 'c', 'd']);
    subject.member.propose(['x', 'y'], 0);
    subject.settle();
    for (const peer of ['b', 'c']) subject.receive(accepted(peer, 1, 3));
    subject.member.createSnapshot(0);
    receiveHeartbeatResponse(subject, 'd');
    expect(appends(subject.receive(refused('d', 1, 0, [0, 0])), 'd')).toEqual([]);
    expect(subject.member.snapshotsToSend).toEqual([{ to: 'd', atLeast: 3 }]);
    // No append is sent until the snapshot has arrived.
    expect(appends(receiveHeartbeatResponse(subject, 'd'), 'd')).toEqual([]);
    subject.member.step({ type: 'snapshot-sent', peer: nodeId('d'), index: logIndex(3), ok: true }, 0);
    expect(appends(receiveHeartbeatResponse(subject, 'd'), 'd')).toMatchObject([{ previousIndex: 3 }]);
  });

  test('a failed snapshot transfer is retried after the follower’s next heartbeat response', () => {
    const subject = leader(['a', 'b', 'c', 'd']);
    subject.member.createSnapshot(0);
    receiveHeartbeatResponse(subject, 'd');
    expect(subject.member.snapshotsToSend.splice(0)).toHaveLength(1);
    subject.member.step({ type: 'snapshot-sent', peer: nodeId('d'), index: logIndex(1), ok: false }, 0);
    subject.settle();
    expect(subject.member.snapshotsToSend).toEqual([]);
    receiveHeartbeatResponse(subject, 'd');
    expect(subject.member.snapshotsToSend).toHaveLength(1);
  });
});

describe('§5.4.2 committing entries from earlier terms', () => {
  test('a leader does not commit an older entry by counting replicas (known bug 15)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1, 2], 2);
    subject.becomeLeader();
    expect(subject.status).toMatchObject({ term: 3, lastIndex: 3 });
    subject.receive(accepted('b', 3, 2));
    subject.receive(accepted('c', 3, 2));
    expect(subject.status.commitIndex).toBe(0);
    subject.receive(accepted('b', 3, 3));
    expect(subject.status.commitIndex).toBe(3);
  });
});

describe('§5 persistence, thesis §10.2.1', () => {
  test('a leader replicates entries while it writes them, and counts itself toward the quorum only once they are durable', () => {
    const subject = leader();
    subject.member.propose(['x'], 0);
    expect(appends(subject.takeUnsettled())).toHaveLength(2);
    subject.member.step({ type: 'receive', message: accepted('b', 1, 2) }, 0);
    expect(subject.status.commitIndex).toBe(1);
    subject.settle();
    expect(subject.status.commitIndex).toBe(2);
  });

  test('an entry is committed before the leader has written it if the followers that have it form a quorum', () => {
    const subject = leader();
    subject.member.propose(['x'], 0);
    subject.takeUnsettled();
    for (const peer of ['b', 'c']) subject.member.step({ type: 'receive', message: accepted(peer, 1, 2) }, 0);
    expect(subject.status).toMatchObject({ commitIndex: 2, stableIndex: 1 });
  });

  test('only one disk write is in flight, and entries proposed meanwhile go into the next', () => {
    const subject = leader();
    subject.member.propose(['x'], 0);
    subject.takeUnsettled();
    const first = subject.member.write;
    subject.member.propose(['y'], 0);
    subject.takeUnsettled();
    subject.member.propose(['z'], 0);
    subject.takeUnsettled();
    expect(subject.member.write).toBe(first);
    subject.member.completeWrite(0);
    subject.takeUnsettled();
    expect(subject.member.write).toMatchObject({ write: first!.write + 1, lastIndex: 4, hardState: undefined });
    expect(subject.member.write?.runs.map((run) => run.count)).toEqual([1, 1]);
  });

  test('a Raft node ignores a write completion that does not belong to the write in flight', () => {
    const subject = leader();
    subject.member.propose(['x'], 0);
    subject.takeUnsettled();
    const { write, lastIndex, term: lastTerm } = subject.member.write!;
    for (const other of [write - 1, write + 1])
      subject.member.step({ type: 'persisted', write: other, term: lastTerm, lastIndex }, 0);
    expect(subject.status.stableIndex).toBe(1);
  });

  test('a follower does not acknowledge written entries that a new leader replaced during the write (known bug 22)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1], 2);
    subject.receive(heartbeat('b', 2));
    subject.member.step({ type: 'receive', message: appendRequest('b', 2, [1, 1], [2, 2], 0, 'old') }, 0);
    subject.takeUnsettled();
    subject.member.step({ type: 'receive', message: appendRequest('b', 2, [3, 2], [2], 0, 'old') }, 0);
    subject.member.step({ type: 'receive', message: appendRequest('c', 3, [1, 1], [3, 3, 3], 0, 'new') }, 0);
    // The write of the old entries 2 and 3 completes. The new entries are not durable yet, and the old leader gets no
    // response.
    subject.member.completeWrite(0);
    expect(answers(subject.takeUnsettled())).toEqual([]);
    expect(subject.status).toMatchObject({ lastIndex: 4, stableIndex: 1 });
    expect(answers(subject.settle())).toMatchObject([{ to: 'c', term: 3, success: true, matchIndex: 4 }]);
    expect(subject.status.stableIndex).toBe(4);
    expect(subject.member.logText()).toBe('1:1 3:new2 3:new3 3:new4');
  });

  describe('a follower whose write has stalled for 1,000 appends', () => {
    function stalled() {
      const subject = new Subject();
      const receive = (message: Message): void => {
        subject.member.step({ type: 'receive', message }, 0);
        expect(subject.takeUnsettled()).toEqual([]);
      };
      for (let count = 0; count < 1000; count++) receive(appendRequest('b', 1, [0, 0], [1]));
      return { subject, receive };
    }

    test('holds a bounded number of acknowledgements, with the highest one for each write', () => {
      const { subject, receive } = stalled();
      for (const previous of [1, 2, 1]) receive(appendRequest('b', 1, [previous, 1], [1]));
      subject.member.completeWrite(0);
      expect(answers(subject.takeUnsettled()).map(({ matchIndex }) => matchIndex)).toEqual(Array(64).fill(1));
      expect(answers(subject.settle())).toMatchObject([{ matchIndex: 3 }]);
    });

    test('acknowledges the shorter log of a new leader', () => {
      const { subject, receive } = stalled();
      receive(appendRequest('b', 1, [1, 1], [1, 1]));
      receive(appendRequest('c', 2, [1, 1], [2]));
      expect(answers(subject.settle())).toMatchObject([{ to: 'c', term: 2, matchIndex: 2 }]);
    });
  });

  test('entries that overwrite durable entries count as durable only after their own write', () => {
    const subject = new Subject(['a', 'b', 'c'], [1, 1, 1], 1);
    subject.member.step({ type: 'receive', message: appendRequest('b', 2, [1, 1], [2, 2]) }, 0);
    subject.takeUnsettled();
    expect(subject.status).toMatchObject({ lastIndex: 3, stableIndex: 1 });
    subject.settle();
    expect(subject.status.stableIndex).toBe(3);
  });

  test('a snapshot installation and the entries after it are written and acknowledged in order', () => {
    const subject = new Subject(['a', 'b', 'c'], [1], 1);
    subject.member.step({ type: 'receive', message: appendRequest('b', 1, [1, 1], [1]) }, 0);
    subject.takeUnsettled();
    // While that write is in flight, a snapshot arrives, followed by an entry.
    const { configuration } = subject.status;
    const metadata = { index: logIndex(9), term: term(1), configuration };
    const [from, to] = [nodeId('b'), nodeId('a')];
    subject.member.step(
      { type: 'receive', message: { type: 'snapshot-request', from, to, term: term(1), metadata } },
      0,
    );
    subject.member.step({ type: 'receive', message: appendRequest('b', 1, [9, 1], [1]) }, 0);
    expect(subject.takeUnsettled()).toEqual([]);
    expect(subject.member.install).toBeUndefined();
    subject.member.completeWrite(0);
    expect(answers(subject.takeUnsettled())).toMatchObject([{ matchIndex: 2 }]);
    expect(subject.member.install).toEqual(metadata);
    subject.member.receivedSnapshot = {
      metadata,
      state: Array.from({ length: 9 }, () => ({ term: term(1), bytes: Uint8Array.of(1) })),
    };
    subject.member.completeInstall(0);
    expect(answers(subject.takeUnsettled())).toMatchObject([{ matchIndex: 9 }]);
    subject.member.completeWrite(0);
    expect(answers(subject.takeUnsettled())).toMatchObject([{ matchIndex: 10 }]);
  });

  test('a follower ignores a second snapshot that arrives while it installs the first', () => {
    const subject = new Subject(['a', 'b', 'c'], [1], 1);
    const { configuration } = subject.status;
    const [from, to] = [nodeId('b'), nodeId('a')];
    for (const index of [9, 12]) {
      const metadata = { index: logIndex(index), term: term(1), configuration };
      const message = { type: 'snapshot-request', from, to, term: term(1), metadata } as const;
      subject.member.step({ type: 'receive', message }, 0);
      expect(subject.takeUnsettled()).toEqual([]);
    }
    expect(subject.member.install?.index).toBe(9);
    expect(subject.status.lastIndex).toBe(9);
  });

  test('a node writes its hard state together with new entries, and only if its term or vote changed', () => {
    const subject = new Subject();
    subject.member.step({ type: 'receive', message: appendRequest('b', 1, [0, 0], [1]) }, 0);
    subject.takeUnsettled();
    expect(subject.member.write).toMatchObject({ hardState: { term: 1 }, lastIndex: 1 });
    subject.settle();
    subject.member.step({ type: 'receive', message: appendRequest('b', 1, [1, 1], [1], 2) }, 0);
    subject.takeUnsettled();
    expect(subject.member.write).toMatchObject({ hardState: undefined, lastIndex: 2 });
  });

  test('committed entries are passed on for applying once and in order, even before they are durable locally', () => {
    const subject = new Subject();
    subject.member.step({ type: 'receive', message: appendRequest('b', 1, [0, 0], [1, 1], 1) }, 0);
    subject.takeUnsettled();
    expect(subject.member.toApply.map((run) => [run.firstIndex, run.lastIndex])).toEqual([[1, 1]]);
    subject.member.step({ type: 'receive', message: appendRequest('b', 1, [2, 1], [], 2) }, 0);
    subject.takeUnsettled();
    expect(subject.member.toApply.map((run) => [run.firstIndex, run.lastIndex])).toEqual([
      [1, 1],
      [2, 2],
    ]);
  });

  test('a node that has lost acknowledged entries reports the loss and stops sending (known bug 24)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1], 1);
    expect(subject.receive(heartbeat('b', 1, 5))).toEqual([]);
    expect(subject.member.forgotten).toEqual({ leader: 'b', acknowledgedIndex: 5, lastIndex: 1 });
    expect(subject.timeOut()).toEqual([]);
    expect(subject.receive(appendRequest('b', 1, [1, 1], [1]))).toEqual([]);
  });

  test.each([
    ['the previous index of an append', [2, 2], []],
    ['the first entry of an append', [1, 1], [2, 2]],
    ['the follower’s commit index', [1, 1], [1, 2]],
  ])(
    'a follower stops responding if the leader contradicts a committed entry (position: %s)',
    (_where, previous, terms) => {
      const subject = new Subject(['a', 'b', 'c'], [1, 1, 1], 3);
      subject.receive(heartbeat('b', 3, 0));
      subject.receive(appendRequest('b', 3, [3, 1], [], 3));
      expect(subject.status.commitIndex).toBe(3);
      expect(subject.receive(appendRequest('b', 3, previous as [number, number], terms))).toEqual([]);
      expect(subject.member.forgotten?.conflict).toMatchObject({ term: 1, leaderTerm: 2 });
      expect(subject.timeOut()).toEqual([]);
    },
  );

  test('a node that detects that it has lost acknowledged entries also drops responses that were waiting for a disk write', () => {
    const subject = new Subject(['a', 'b', 'c'], [1], 1);
    subject.member.step({ type: 'receive', message: appendRequest('b', 1, [1, 1], [1]) }, 0);
    subject.takeUnsettled();
    subject.member.step({ type: 'receive', message: heartbeat('b', 1, 5) }, 0);
    expect(subject.settle()).toEqual([]);
    expect(subject.status.stableIndex).toBe(2);
  });
});

describe('proposals', () => {
  test('a follower refuses proposals and reads, and names its leader', () => {
    const subject = new Subject();
    subject.receive(heartbeat('b', 1));
    const refusal = { type: 'refused', reason: 'not-leader', leader: 'b' };
    expect(subject.member.propose(['x'], 0)).toEqual(refusal);
    expect(subject.member.node.requestRead(0)).toEqual(refusal);
    expect(subject.member.node.proposeConfiguration([], 0)).toEqual(refusal);
  });

  test('proposals beyond maxUncommittedBytes are refused until entries commit', () => {
    const subject = leader(undefined, undefined, undefined, { maxUncommittedBytes: 20 });
    expect(subject.member.propose(['x'.repeat(14)], 0).type).toBe('accepted');
    expect(subject.member.propose(['x'.repeat(9)], 0)).toMatchObject({ reason: 'overloaded' });
    expect(subject.member.propose(['x'.repeat(30)], 0)).toMatchObject({ reason: 'invalid' });
    subject.settle();
    subject.receive(accepted('b', 1, 2));
    expect(subject.member.propose(['x'.repeat(9)], 0).type).toBe('accepted');
  });

  test('proposals that are empty or are not commands are refused', () => {
    const subject = leader();
    for (const kind of [ENTRY_KIND.termStart, ENTRY_KIND.configuration, 9]) {
      expect(subject.member.node.propose(Uint8Array.of(kind, 1), 0, Uint32Array.of(2), 0)).toMatchObject({
        reason: 'invalid',
      });
    }
    expect(subject.member.node.propose(Uint8Array.of(1), 0, Uint32Array.of(), 0)).toMatchObject({ reason: 'invalid' });
    expect(subject.member.node.propose(Uint8Array.of(1), 0, Uint32Array.of(1, 1), 0)).toMatchObject({
      reason: 'invalid',
    });
  });
});

describe('thesis §6.4 ReadIndex', () => {
  test('a heartbeat round confirms the reads requested before it, and later reads wait for the next round', () => {
    const subject = leader();
    const { node, reads } = subject.member;
    expect([node.requestRead(0), node.requestRead(0)]).toMatchObject([{ round: 1 }, { round: 1 }]);
    expect(subject.settle()).toMatchObject([
      { type: 'heartbeat', to: 'b', round: 1 },
      { type: 'heartbeat', to: 'c', round: 1 },
    ]);
    expect(node.requestRead(0)).toMatchObject({ round: 2 });
    expect(subject.settle()).toEqual([]);
    const next = receiveHeartbeatResponse(subject, 'b', 1);
    expect(reads).toEqual([{ round: 1, index: 1 }]);
    expect(next).toMatchObject([
      { type: 'heartbeat', to: 'b', round: 2 },
      { type: 'heartbeat', to: 'c', round: 2 },
    ]);
  });

  test('a heartbeat response confirms no read if it is for another ReadIndex round or from a non-member (known bug 32)', () => {
    const subject = leader();
    subject.member.node.requestRead(0);
    subject.settle();
    receiveHeartbeatResponse(subject, 'b', 0);
    receiveHeartbeatResponse(subject, 'z', 1);
    receiveHeartbeatResponse(subject, 'b', 7);
    expect(subject.member.reads).toEqual([]);
  });

  test('a leader does not reuse ReadIndex round numbers when it is elected again in a later term', () => {
    const subject = leader();
    subject.member.node.requestRead(0);
    subject.settle();
    expect(subject.member.node.requestRead(0)).toMatchObject({ round: 2 });
    subject.receive(heartbeat('b', 5));
    subject.becomeLeader();
    subject.receive(accepted('b', 6, subject.status.lastIndex));
    expect(subject.member.node.requestRead(subject.nowMs)).toMatchObject({ round: 3 });
    subject.settle();
    receiveHeartbeatResponse(subject, 'b', 3);
    expect(subject.member.reads).toMatchObject([{ round: 3 }]);
  });

  test('no read is confirmed before the first entry of the term is committed (§8, known bug 31)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1], 1);
    subject.becomeLeader();
    subject.member.node.requestRead(0);
    subject.settle();
    receiveHeartbeatResponse(subject, 'b', 1);
    expect(subject.member.reads).toEqual([]);
    subject.receive(accepted('b', 2, 2));
    expect(subject.member.reads).toEqual([{ round: 1, index: 2 }]);
  });

  test('a read’s index is the commit index at the start of its heartbeat round, not at the end', () => {
    const subject = leader();
    subject.member.propose(['x'], 0);
    subject.member.node.requestRead(0);
    subject.settle();
    subject.receive(accepted('b', 1, 2));
    receiveHeartbeatResponse(subject, 'c', 1);
    expect(subject.member.reads).toEqual([{ round: 1, index: 1 }]);
  });
});

describe('batchesForLearners', () => {
  function withLearner(batchesForLearners: boolean): Subject {
    const subject = leader(undefined, undefined, undefined, { batchesForLearners });
    subject.member.node.proposeConfiguration([{ type: 'add-learner', node: nodeId('d') }], 0);
    subject.settle();
    for (const peer of 'bcdbcd') subject.receive(accepted(peer, 1, subject.status.lastIndex));
    return subject;
  }
  const sizes = (messages: Message[], to: string): number[] =>
    appends(messages, to).map(({ runs }) => runs.reduce((sum, run) => sum + run.count, 0));
  function propose(subject: Subject, count: number): Message[] {
    subject.member.propose(
      Array.from({ length: count }, () => 'x'),
      subject.nowMs,
    );
    return subject.settle();
  }

  test.each([
    [true, [3]],
    [false, [1, 2]],
  ])('if it is %s, a learner has got appends of %j entries by the next heartbeat', (isSet, expected) => {
    const subject = withLearner(isSet);
    const sent = [...propose(subject, 1), ...propose(subject, 2)];
    expect(sizes(sent, 'b')).toEqual([1, 2]);
    while (!sent.some(({ type }) => type === 'heartbeat')) sent.push(...subject.timeOut());
    expect(sizes(sent, 'd')).toEqual(expected);
  });

  test('a read sends a learner nothing, unless that learner serves it', () => {
    const subject = withLearner(true);
    propose(subject, 2);
    subject.member.node.requestRead(subject.nowMs);
    expect(subject.settle().map(({ to }) => to)).toEqual(['b', 'c']);
    subject.member.node.requestRead(subject.nowMs, nodeId('d'));
    expect(sizes(subject.settle(), 'd')).toEqual([2]);
  });

  test('a large batch does not wait', () => {
    expect(sizes(propose(withLearner(true), 600), 'd')).toEqual([600]);
  });

  test('a learner that proposes for a client gets the entry at once', () => {
    const subject = withLearner(true);
    subject.member.node.propose(Uint8Array.of(ENTRY_KIND.command), 0, Uint32Array.of(1), 0, nodeId('d'));
    expect(sizes(subject.settle(), 'd')).toEqual([1]);
  });
});
