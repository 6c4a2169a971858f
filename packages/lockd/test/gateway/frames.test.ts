import { jsonCodec, LIMITS, msgpackCodec, type RawMessage, type ServerMessage } from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';
import { Connection } from '../../src/gateway/connection.ts';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import type { FrameSocket } from '../../src/support/frame-socket.ts';

describe.each([msgpackCodec, jsonCodec])('frames to a client in $subprotocol', (codec) => {
  function connected(bufferedAmount = 0) {
    const sent: RawMessage[][] = [];
    let wasCut = false;
    const socket: FrameSocket = {
      readyState: 1,
      bufferedAmount,
      // Decoding enforces the client's limit on the frame size.
      send: (frame) => void sent.push(codec.decode(frame)),
      close: () => {},
      terminate: () => {
        wasCut = true;
      },
      on: () => socket,
    };
    const events = { onFrame: () => {}, onOutgoing: () => {}, onClosed: () => {} };
    const connection = new Connection(socket, codec, () => {}, events);
    connection.open();
    return { connection, sent, wasCut: () => wasCut };
  }
  const answer = (id: number, length: number): ServerMessage =>
    ['result', id, 'x'.repeat(length)] as unknown as ServerMessage;

  test('responses that do not fit in one frame are sent in several, in order', () => {
    const { connection, sent } = connected();
    const ids = [1, 2, 3, 4, 5, 6, 7];
    for (const id of ids) connection.send(answer(id, LIMITS.maxFrameBytes / 3));
    connection.flush();
    expect(sent.length).toBeGreaterThan(1);
    expect(sent.flat().map((message) => message[1])).toEqual(ids);
  });

  test('a response that exceeds the frame limit is replaced by LOCKD_LIMIT, and the other responses are delivered', () => {
    const { connection, sent } = connected();
    for (const [id, length] of [
      [1, 10],
      [2, LIMITS.maxFrameBytes],
      [3, 10],
    ] as const)
      connection.send(answer(id, length));
    connection.flush();
    expect(sent.flat().map((message) => [message[0], message[0] === 'error' ? message[2] : message[1]])).toEqual([
      ['result', 1],
      ['error', 2],
      ['result', 3],
    ]);
    expect(sent.flat()[1]?.[3]).toBe('LOCKD_LIMIT');
  });

  test('a client that does not read is disconnected when its buffered responses exceed the limit', () => {
    const { maxBufferedBytes } = GATEWAY_LIMITS;
    const [slow, stuck] = [connected(maxBufferedBytes), connected(maxBufferedBytes + 1)];
    for (const { connection } of [slow, stuck]) {
      connection.send(answer(1, 10));
      connection.flush();
    }
    expect([slow.wasCut(), stuck.wasCut()]).toEqual([false, true]);
  });

  test('a node closes the connection, and does not crash, if a notification to a client exceeds the frame limit', () => {
    const { connection, wasCut } = connected();
    connection.send(['goodbye', 'x'.repeat(LIMITS.maxFrameBytes)]);
    connection.flush();
    expect(wasCut()).toBe(true);
    expect(connection.state).toBe('closed');
  });
});
