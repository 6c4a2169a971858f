import { EventEmitter } from 'node:events';
import { expect, test, vi } from 'vitest';
import { PeerPortChecks } from '../../../src/embed/discovery/peer-port-checks.ts';
import type { FrameSocket } from '../../../src/support/frame-socket.ts';
import { FakeClock } from '../../support/fake-clock.ts';

function fixture() {
  const clock = new FakeClock(1000);
  const sockets: (EventEmitter & { terminate: () => void })[] = [];
  const checks = new PeerPortChecks(clock, () => {
    sockets.push(Object.assign(new EventEmitter(), { terminate: vi.fn<() => void>() }));
    return sockets.at(-1) as unknown as FrameSocket;
  });
  return { clock, sockets, checks };
}

test("the leader treats a joining instance's peer port as reachable after one successful connection, until that result expires", () => {
  const { clock, sockets, checks } = fixture();
  expect([checks.check('a:1'), checks.check('a:1')]).toEqual([{ isReached: false }, { isReached: false }]);
  sockets[0]?.emit('open');
  sockets[0]?.emit('close');
  clock.advance(500);
  expect(clock.timers.size).toBe(0);
  expect(checks.check('a:1')).toEqual({ isReached: true });
  expect(sockets).toHaveLength(1);
  expect(sockets[0]?.terminate).toHaveBeenCalled();
  clock.advance(1500);
  expect(checks.check('a:1')).toEqual({ isReached: false });
});

test('the leader keeps reporting the last error for an unreachable peer port while it dials that port again', () => {
  const { clock, sockets, checks } = fixture();
  checks.check('a:1');
  clock.advance(2000);
  clock.advance(500);
  expect(checks.check('a:1')).toEqual({ isReached: false, portProblem: 'no response' });
  sockets[1]?.emit('error', new Error('refused'));
  expect(checks.check('a:1')).toEqual({ isReached: false, portProblem: 'refused' });
  expect(sockets).toHaveLength(2);
});

test('the leader dials the peer ports of joining instances one after another', () => {
  const { sockets, checks } = fixture();
  const checkAll = () => ['a:1', 'b:1', 'c:1'].map((address) => checks.check(address).isReached);
  checkAll();
  expect(sockets).toHaveLength(1);
  sockets[0]?.emit('open');
  expect(checkAll()).toEqual([true, false, false]);
  expect(sockets).toHaveLength(2);
});

test('a blocked peer port delays the check of another instance by at most 500 ms, and its retries delay none', () => {
  const { clock, sockets, checks } = fixture();
  checks.check('blocked:1');
  clock.advance(499);
  checks.check('a:1');
  expect(sockets).toHaveLength(1);
  clock.advance(1);
  checks.check('a:1');
  sockets[1]?.emit('open');
  expect(checks.check('a:1')).toEqual({ isReached: true });
  clock.advance(1500);
  clock.advance(500);
  checks.check('blocked:1');
  checks.check('b:1');
  expect(sockets).toHaveLength(4);
});

test('the leader keeps the peer port checks of at most 256 joining instances', () => {
  const { sockets, checks } = fixture();
  for (let port = 0; port < 1000; port++) {
    checks.check(`a:${port}`);
    sockets.at(-1)?.emit('open');
  }
  expect(sockets).toHaveLength(256);
});

test('a peer port is not reachable if its connection closes before it opens, or if it cannot be dialed', () => {
  const { clock, sockets, checks } = fixture();
  const both = [checks, new PeerPortChecks(clock, () => expect.unreachable('invalid address'))];
  for (const each of both) each.check('a:1');
  sockets[0]?.emit('close');
  expect(both.map((each) => each.check('a:1').portProblem).join()).toMatch(/was closed.*invalid address/);
});
