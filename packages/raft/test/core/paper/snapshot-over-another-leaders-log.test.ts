import { expect, test } from 'vitest';
import { configurationOf } from '../../../src/core/membership.ts';
import { logIndex, nodeId, Subject, term } from './helpers.ts';

test('a snapshot replaces a follower’s longer log if that log has another term at the snapshot’s index', () => {
  const subject = new Subject(['a', 'b', 'c'], [1, 1, 1, 1, 1], 1);
  const configuration = configurationOf(['a', 'b', 'c'].map(nodeId));
  const metadata = { index: logIndex(3), term: term(2), configuration };
  const message = { type: 'snapshot-request', from: nodeId('b'), to: nodeId('a'), term: term(3), metadata } as const;
  subject.member.step({ type: 'receive', message }, 0);
  expect(subject.member.node.termAt(logIndex(3))).toBe(2);
  expect(subject.status.lastIndex).toBe(3);
});
