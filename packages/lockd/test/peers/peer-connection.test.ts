import { expect, test } from 'vitest';
import { PEER_LIMITS } from '../../src/peers/limits.ts';
import { PeerConnection } from '../../src/peers/peer-connection.ts';
import { FakeClock } from '../support/fake-clock.ts';

test('a peer that is reachable but never dials this node is reported as using a wrong address, unless a handshake was refused', () => {
  const logged: unknown[] = [];
  const clock = new FakeClock();
  const options = { name: 'n2', clock };
  const log = { logOnce: (...words: unknown[]) => logged.push(words) };
  const peer = new PeerConnection(
    ...(['n1', [], { options, log }] as unknown as ConstructorParameters<typeof PeerConnection>),
  );
  const answerOften = (): void => {
    clock.advance(PEER_LIMITS.warnAfterMs);
    for (let answers = 0; answers < PEER_LIMITS.answersWithoutLink; answers++) peer.hasOnlyAnswered('10.0.0.2:7201');
  };
  peer.refused();
  answerOften();
  expect([peer.dialsWrongAddress, logged]).toEqual([false, []]);
  peer.accepted();
  answerOften();
  expect(peer.dialsWrongAddress).toBe(true);
  expect(logged).toEqual([
    ['n1', 'warn', 'cannot reach a peer', expect.objectContaining({ reason: expect.any(String) })],
  ]);
});
