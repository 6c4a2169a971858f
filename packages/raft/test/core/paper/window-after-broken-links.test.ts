import { expect, test } from 'vitest';
import { accepted, nodeId, Subject } from './helpers.ts';

test('a follower keeps receiving entries although its connection repeatedly breaks with appends in flight', () => {
  const subject = new Subject(undefined, undefined, undefined, { maxInflightBytes: 100 });
  subject.becomeLeader();
  for (const peer of ['b', 'c']) subject.receive(accepted(peer, 1, 1));
  for (let round = 0; round < 5; round += 1) {
    subject.member.propose(['x'.repeat(49)], 0);
    expect(
      subject.settle().filter((m) => m.type === 'append-request' && m.to === 'b' && m.runs.length > 0),
    ).toHaveLength(1);
    // The connection breaks before the response. Afterwards the follower acknowledges the entries that it received.
    subject.member.step({ type: 'unreachable', peer: nodeId('b') }, 0);
    subject.settle();
    subject.receive(accepted('b', 1, round + 2));
  }
});
