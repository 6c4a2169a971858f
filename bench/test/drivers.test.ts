import { describe, expect, test } from 'vitest';
import { ProtobufWriter, readProtobuf } from '../src/drivers/protobuf.ts';
import { encodeCommand, parseReply } from '../src/drivers/redis-connection.ts';
import { connectFrame, createFrame, JuteReader, readConnectResponse } from '../src/drivers/zookeeper-wire.ts';

describe('protocol buffers', () => {
  test('the protobuf codec round-trips integers of up to 63 bits, bytes and nested messages', () => {
    const inner = new ProtobufWriter().integer(1, 300).finish();
    const fields = readProtobuf(
      new ProtobufWriter()
        .integer(2, 2n ** 62n)
        .bytes(3, 'key')
        .bytes(4, inner)
        .finish(),
    );
    expect(fields.get(2)).toBe(2n ** 62n);
    expect(String(fields.get(3))).toBe('key');
    expect(readProtobuf(fields.get(4) as Buffer).get(1)).toBe(300n);
  });

  test('the protobuf writer produces the bytes of the specification’s examples', () => {
    expect(new ProtobufWriter().integer(1, 150).finish().toString('hex')).toBe('089601');
    expect(new ProtobufWriter().bytes(2, 'testing').finish().toString('hex')).toBe('120774657374696e67');
  });

  test('the protobuf reader rejects a truncated varint and an unsupported wire type', () => {
    expect(() => readProtobuf(Buffer.from([0x08, 0x80]))).toThrow('varint');
    expect(() => readProtobuf(Buffer.from([0x0b]))).toThrow('wire type');
  });
});

describe('RESP', () => {
  test('a Redis command is encoded as an array of bulk strings with lengths in bytes', () => {
    expect(encodeCommand(['SET', 'ä'])).toBe('*2\r\n$3\r\nSET\r\n$2\r\nä\r\n');
  });

  test.each([
    ['+OK\r\n', 'OK'],
    [':7\r\n', 7],
    ['$-1\r\n', null],
    ['$2\r\nab\r\n', 'ab'],
  ])('the Redis reply parser decodes the reply %j to its value and end offset', (text, value) => {
    expect(parseReply(`xx${text}`, 2)).toEqual({ value, end: text.length + 2 });
  });

  test('the Redis reply parser returns an Error for an error reply, returns undefined for a partial reply, and throws for an array', () => {
    expect(parseReply('-ERR no\r\n', 0)?.value).toEqual(new Error('redis: ERR no'));
    expect(parseReply('$5\r\nabc', 0)).toBeUndefined();
    expect(parseReply('+OK', 0)).toBeUndefined();
    expect(() => parseReply('*1\r\n', 0)).toThrow('cannot read');
  });
});

describe('the ZooKeeper wire format', () => {
  test('a ZooKeeper frame begins with the length of its body', () => {
    const frame = createFrame(7, '/a', 1);
    expect(frame.readInt32BE()).toBe(frame.length - 4);
    const reader = new JuteReader(frame.subarray(4));
    expect([reader.int(), reader.int(), reader.string()]).toEqual([7, 1, '/a']);
  });

  test('the ZooKeeper driver decodes the session ID, timeout and password from a connect response', () => {
    // Build a response by removing the `lastZxidSeen` field from a request. The other fields are the same.
    const frame = connectFrame({ timeoutMs: 15_000, session: 0x1234n, password: Buffer.from('secret') });
    const response = Buffer.concat([frame.subarray(4, 8), frame.subarray(16)]);
    expect(readConnectResponse(response)).toEqual({
      timeoutMs: 15_000,
      session: 0x1234n,
      password: Buffer.from('secret'),
    });
  });
});
