import type { Connection, ConnectionHandler, Transport } from '@lockd/client';
import { jsonCodec, type ServerMessage } from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';
import { TransportTap } from '../src/workload/transport-tap.ts';

describe('TransportTap, which observes the SDK’s connections', () => {
  test('the harness’s connection observer counts a disconnect once, as soon as close() is called', () => {
    const { tap, connection, handler } = tapped();
    connection.close();
    expect(tap.disconnects).toBe(1);
    handler.onClose('given up');
    expect(tap.disconnects).toBe(1);
  });

  test('the harness records a client as certainly connected only up to the time at which it sent its last answered request', () => {
    const { tap, connection, handler, time } = tapped();
    const release = (seq: number): void => {
      connection.send(jsonCodec.encode([['release', 7, seq, 0, 1]]));
    };
    expect(tap.connectedUntilNs).toBe(-Infinity);
    time.ns = 10;
    release(2);
    time.ns = 20;
    release(3);
    time.ns = 900;
    handler.onFrame(answered(2));
    expect(tap.connectedUntilNs).toBe(10);
    handler.onFrame(answered(3));
    handler.onFrame(answered(2));
    expect(tap.connectedUntilNs).toBe(20);
  });

  test('the harness’s connection observer tracks session expiry separately for two clients that open sessions with the same request ID', () => {
    const { tap, open, time } = tapped();
    const [first, second] = [open(), open()];
    time.ns = 10;
    first.connection.send(jsonCodec.encode([['open', 1, 'a'.repeat(32), 2000, 0, null]]));
    time.ns = 500;
    second.connection.send(jsonCodec.encode([['open', 1, 'b'.repeat(32), 2000, 0, null]]));
    first.handler.onFrame(jsonCodec.encode([['opened', 1, 7, 2000]]));
    second.handler.onFrame(jsonCodec.encode([['opened', 1, 8, 2000]]));
    expect(tap.sessionMayEndNs(7)).toBe(2_000_000_010);
    expect(tap.sessionMayEndNs(8)).toBe(2_000_000_500);
  });
});

function answered(seq: number): ReturnType<typeof jsonCodec.encode> {
  const message: ServerMessage = ['ok', 7, seq, null];
  return jsonCodec.encode([message]);
}

interface Tapped {
  readonly connection: Connection;
  readonly handler: ConnectionHandler;
}

function tapped(): Tapped & {
  readonly tap: TransportTap;
  readonly open: () => Tapped;
  readonly time: { ns: number };
} {
  const time = { ns: 0 };
  let inner: ConnectionHandler | undefined;
  const transport: Transport = {
    open: (_endpoint, handler) => {
      inner = handler;
      return { send: () => undefined, close: () => undefined };
    },
  };
  const tap = new TransportTap(transport, {}, { nowNs: () => time.ns });
  const open = (): Tapped => {
    const connection = tap.open('ws://one', {
      onOpen: () => undefined,
      onFrame: () => undefined,
      onClose: () => undefined,
    });
    if (inner === undefined) throw new Error('nothing was opened');
    inner.onOpen(jsonCodec.subprotocol);
    return { connection, handler: inner };
  };
  return { tap, open, time, ...open() };
}
