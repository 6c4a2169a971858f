import { EventEmitter } from 'node:events';
import { expect, test, vi } from 'vitest';
import { ControlConnection } from '../../src/embed/discovery/control-connection.ts';
import { MALFORMED } from '../../src/embed/discovery/control-table.ts';
import type { FrameSocket } from '../../src/support/frame-socket.ts';
import { FakeClock } from './fake-clock.ts';

function setUp() {
  const sent: unknown[] = [];
  const socket = Object.assign(new EventEmitter(), {
    send: (frame: string) => sent.push(...(JSON.parse(frame) as unknown[])),
    terminate: () => socket.emit('close'),
  });
  const [clock, onLost] = [new FakeClock(), vi.fn<() => void>()];
  const connection = new ControlConnection('wss://a', { clock, dial: () => socket as unknown as FrameSocket }, onLost);
  const reply = (...messages: unknown[]): boolean =>
    socket.emit('message', Buffer.from(JSON.stringify(messages)), false);
  return { socket, sent, clock, onLost, connection, reply };
}

test('a connection to an embedded instance queues requests until its handshake is sent, and matches out-of-order responses by ID', async () => {
  const { socket, sent, connection, reply } = setUp();
  const answers = Promise.all([connection.request('report', {}), connection.request('reserve', {})]);
  expect([sent, connection.hasOpened]).toEqual([[], false]);
  socket.emit('open');
  expect(sent).toMatchObject([
    ['hello', { version: 1 }],
    ['admin', 1, 'report', {}],
    ['admin', 2, 'reserve', {}],
  ]);
  reply(['result', 2, { ok: false }], ['result', 1, { ok: true, id: 7 }]);
  expect(await answers).toEqual([MALFORMED, { ok: false }]);
});

test('on a connection to an embedded instance, a request error rejects only that request, and a connection error rejects all', async () => {
  const { socket, connection, reply } = setUp();
  socket.emit('open');
  const [first, second] = [connection.request('report', {}), connection.request('report', {})];
  reply(['error', 0, 1, 'LOCKD_UNAUTHORIZED', 'no right']);
  await expect(first).rejects.toMatchObject({
    message: 'no right',
    details: { code: 'LOCKD_UNAUTHORIZED', isForRequest: true },
  });
  expect(connection.isClosed).toBe(false);
  reply(['error', 0, 0, 'LOCKD_UNAUTHORIZED', 'no token']);
  const failure = { message: 'no token', details: { code: 'LOCKD_UNAUTHORIZED', isForRequest: false } };
  await expect(second).rejects.toMatchObject(failure);
  await expect(connection.request('report', {})).rejects.toMatchObject(failure);
});

test('a request timeout closes the connection to an embedded instance without reporting the connection as lost', async () => {
  const { socket, clock, onLost, connection } = setUp();
  socket.emit('open');
  const answers = Promise.allSettled([connection.request('report', {}, 100), connection.request('report', {}, 900)]);
  clock.advance(100);
  const timedOut = { reason: { message: 'no response within 100 ms' } };
  expect(await answers).toMatchObject([timedOut, timedOut]);
  expect([connection.isClosed, onLost.mock.calls]).toEqual([true, []]);
});

test.each([true, false])(
  'a socket error reports the connection to an embedded instance as lost only if it had opened (opened: %s)',
  (isOpen) => {
    const { socket, onLost } = setUp();
    if (isOpen) socket.emit('open');
    socket.emit('error', new Error('reset'));
    expect(onLost).toHaveBeenCalledTimes(isOpen ? 1 : 0);
  },
);
