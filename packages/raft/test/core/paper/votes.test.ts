/** A node has one vote in a term (§5.2), and gives it only to an up-to-date log (§5.4.1), however it is asked. */
import { expect, test } from 'vitest';
import type { Message, VoteRequest } from '../../../src/core/message.ts';
import { appendRequest, grant, Subject, term, voteRequest } from './helpers.ts';

const votes = (messages: readonly Message[]): boolean[] =>
  messages.flatMap((message) => (message.type === 'vote-response' ? [message.granted] : []));

test('a candidate that starts another pre-vote gives no second vote in its term (guarantee 1)', () => {
  const subject = new Subject();
  subject.becomeCandidate();
  subject.timeOut();
  expect(subject.status).toMatchObject({ role: 'pre-candidate', term: 1, votedFor: 'a' });
  expect(votes(subject.receive(voteRequest('b', 1, [0, 0])))).toEqual([false]);
});

test('a vote in a term that the node has already stored survives a crash (guarantee 1)', () => {
  const subject = new Subject(['a', 'b', 'c'], [1], 2);
  expect(votes(subject.receive(voteRequest('b', 2, [1, 1])))).toEqual([true]);
  subject.member.crash();
  subject.member.start(0);
  expect(votes(subject.receive(voteRequest('c', 2, [1, 1])))).toEqual([false]);
});

test('a repeated vote request gets no response before the vote is durable (guarantee 1)', () => {
  const subject = new Subject();
  for (let request = 0; request < 2; request++) {
    subject.member.step({ type: 'receive', message: voteRequest('b', 1, [0, 0]) }, 0);
    expect(subject.takeUnsettled()).toEqual([]);
  }
  expect(votes(subject.settle())).toEqual([true, true]);
});

test('a candidate with a shorter log gets no vote in a leadership transfer (guarantee 9)', () => {
  const subject = new Subject(['a', 'b', 'c'], [1, 1]);
  expect(votes(subject.receive(voteRequest('b', 2, [1, 1], { transfer: true })))).toEqual([false]);
});

test('a voter compares a candidate’s log with its whole log, including the entries that it is still writing', () => {
  const subject = new Subject(['a', 'b', 'c'], [1]);
  subject.member.step({ type: 'receive', message: appendRequest('b', 1, [1, 1], [1]) }, 0);
  expect(votes(subject.receive(voteRequest('c', 2, [1, 1], { transfer: true })))).toEqual([false]);
});

test('a candidate counts neither a pre-vote nor a vote of an earlier term (guarantee 1)', () => {
  const subject = new Subject();
  const [earlier] = subject.becomeCandidate() as [VoteRequest];
  const [current] = subject.becomeCandidate() as [VoteRequest];
  subject.receive(grant(earlier));
  for (const asked of [2, 3]) subject.receive(grant({ ...current, preVote: true, term: term(asked) }));
  expect(subject.status).toMatchObject({ role: 'candidate', term: 2 });
  subject.receive(grant(current));
  expect(subject.status.role).toBe('leader');
});
