import { type ClientMessage, LIMITS, msgpackCodec, PROTOCOL_VERSION } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { Link } from '../../src/connection/link.ts';

const names = Array.from({ length: LIMITS.maxNamesPerAcquire }, (_, index) => String(index).padEnd(500, 'n'));
const metadata = { note: 'ü'.repeat(4000) };

/** Returns the frames that a connection sends for `messages`. */
function framesOf(messages: readonly ClientMessage[]): readonly (Uint8Array | string)[] {
  const frames: (Uint8Array | string)[] = [];
  const ignore = (): void => {};
  const connection = { send: (frame: Uint8Array | string) => void frames.push(frame), close: ignore };
  const owner = {
    helloOf: () => ({ version: PROTOCOL_VERSION, client: 'test' }),
    onWelcome: ignore,
    onFrameBegin: ignore,
    onMessage: ignore,
    onFrameEnd: ignore,
    onLinkClosed: ignore,
  };
  const link = new Link({ open: () => connection }, 'fake://n1', owner, 0);
  link.onOpen(msgpackCodec.subprotocol);
  link.send(messages);
  // The first frame is the hello.
  return frames.slice(1);
}

test.each<{ readonly count: number; readonly message: ClientMessage }>([
  { count: 10, message: ['redis-acquire', 1, 1, 0, names, 'value', null] },
  { count: 10, message: ['redis-delete', 1, 1, 0, names] },
  { count: 600, message: ['keyed-acquire', 1, ['doc'], 'k'.repeat(16), 0, 1000, { metadata }] },
  { count: 600, message: ['reset-latch', 1, 1, 0, 'import', metadata] },
])(
  'a client splits a burst of large messages of the type $message.0 into frames within the size limit',
  ({ count, message }) => {
    const frames = framesOf(Array.from({ length: count }, () => message));
    expect(Math.max(...frames.map(({ length }) => length))).toBeLessThanOrEqual(LIMITS.maxFrameBytes);
    expect(frames.flatMap((frame) => msgpackCodec.decode(frame))).toHaveLength(count);
  },
);
