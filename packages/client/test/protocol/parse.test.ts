import {
  isErrorCode,
  jsonCodec,
  ProtocolError,
  parseClientMessage,
  parseHello,
  parseServerMessage,
  type RawMessage,
  REQUEST,
} from '@lockd/client/protocol';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { toleratesProtocolError } from './tolerates.ts';

const anything = fc.anything({ withNullPrototype: true });

describe('what a server accepts', () => {
  test('the server accepts a `hello` handshake with only a version, and fills in defaults', () => {
    expect(parseHello({ version: 1 })).toEqual({
      version: 1,
      client: 'unknown',
      credentials: null,
      clusterId: null,
      sessions: [],
      onlyLeader: false,
    });
  });

  test('the server accepts a `hello` handshake with all fields, and drops unknown keys', () => {
    const hello = {
      version: 1,
      client: 'x/1',
      life: '42 darwin web-1',
      credentials: 'c',
      clusterId: 'k',
      sessions: [[7, 'n', 2]],
      onlyLeader: true,
    };
    expect(parseHello({ ...hello, later: 1 })).toEqual(hello);
  });

  test.each([
    null,
    [],
    'x',
    {},
    { version: -1 },
    { version: 1.5 },
    { version: '1' },
    { version: 1, sessions: [[1]] },
    { version: 1, sessions: 3 },
    { version: 1, onlyLeader: 'yes' },
    { version: 1, life: 42 },
    { version: 1, life: 'x'.repeat(513) },
  ])('the server rejects the malformed `hello` handshake %j', (hello) => {
    expect(() => parseHello(hello)).toThrow(ProtocolError);
  });

  test('parseHello() throws only ProtocolError for arbitrary fields', async () => {
    const field = fc.constantFrom('client', 'identity', 'life', 'credentials', 'clusterId', 'sessions', 'onlyLeader');
    await fc.assert(
      fc.property(field, anything, (name, value) => {
        toleratesProtocolError(() => parseHello({ version: 1, [name]: value }));
      }),
    );
  });

  test('the server reads missing trailing fields of a client message as null', () => {
    expect(parseClientMessage(['acquire', 9, 1, 0, 'a', 0])).toEqual(['acquire', 9, 1, 0, 'a', 0, null, null]);
    expect(parseClientMessage(['list', 1, 'p', 10])).toEqual(['list', 1, 'p', 10, null]);
  });

  test('the server drops unknown and null options of an acquire message', () => {
    const parsed = parseClientMessage(['acquire', 9, 1, 0, 'a', 0, null, { mode: 'shared', later: true, steal: null }]);
    expect(parsed?.[7 as never]).toEqual({ mode: 'shared' });
  });

  test.each([
    ['acquire', 9, 0, 0, 'a', 0],
    ['acquire', 9, 1, 1, 'a', 0],
    ['acquire', 9, 1, 0, 7, 0],
    ['acquire', 9, 1, 0, 'a', -1],
    ['acquire', 9, 2 ** 53, 0, 'a', 0],
    ['acquire', 9, 1, 0, 'a', 0, null, { mode: 'maybe' }],
    ['acquire', 9, 1, 0, 'a', 0, null, { metadata: { a: 1 } }],
    ['acquire', 9, Number.MAX_SAFE_INTEGER, 0, 'a', 0],
    ['release', 9, Number.MAX_SAFE_INTEGER - 1024, 0, 1],
    ['attach', 1, 9, 'n', Number.MAX_SAFE_INTEGER],
    ['acquire-all', 9, 1, 0, [], 0],
    ['acquire-all', 9, 1, 0, new Array(1001).fill('a'), 0],
    ['release', 9, 1, 0],
    ['ask', 9, [1, 'x']],
    ['attach', 1, 9, 'n'],
  ])('the server rejects the malformed client message %j', (...raw) => {
    expect(() => parseClientMessage(raw as RawMessage)).toThrow(ProtocolError);
  });

  test('the server keeps metadata keys such as __proto__ as plain strings when it parses an acquire', () => {
    const metadata = '{"__proto__":"a","constructor":"b","toJSON":"c","hasOwnProperty":"d","then":"e"}';
    const [acquire] = jsonCodec.decode(`[["acquire",9,1,0,"a",0,null,{"metadata":${metadata}}]]`);
    const options = parseClientMessage(acquire as RawMessage)?.[7 as never] as { readonly metadata: object };
    expect(JSON.stringify(options.metadata)).toBe(metadata);
  });

  test.each(['frobnicate', 'acquirx', 'constructor', ''])(
    'parseClientMessage() returns undefined for the unknown message type %j',
    (type) => {
      expect(parseClientMessage([type, 1])).toBeUndefined();
    },
  );

  test('parseClientMessage() throws only ProtocolError for arbitrary input', async () => {
    const names = fc.constantFrom(...Object.keys(REQUEST));
    await fc.assert(
      fc.property(names, fc.array(fc.oneof(fc.nat(), anything), { maxLength: 9 }), (name, rest) => {
        toleratesProtocolError(() => parseClientMessage([name, ...rest]));
      }),
    );
  });
});

describe('what a client accepts', () => {
  test("the client uses the default limits if the server's `welcome` handshake lists none", () => {
    const welcome = {
      version: 1,
      clusterId: 'c',
      node: 'n1',
      leader: null,
      isLeader: false,
      members: [{ name: 'n1', client: null, role: 'voter' }],
      index: 3,
      attaching: false,
    };
    expect(parseServerMessage(['welcome', welcome])).toMatchObject([
      'welcome',
      { ...welcome, limits: { window: 1024 } },
    ]);
  });

  test('the client ignores an unknown server message, and accepts an unknown error code', () => {
    expect(parseServerMessage(['news', 1])).toBeUndefined();
    expect(parseServerMessage(['error', 0, 1, 'LOCKD_LATER', 'm', 'unknown', true, null])).toBeDefined();
    expect(isErrorCode('LOCKD_LATER')).toBe(false);
    expect(isErrorCode('LOCKD_BUSY')).toBe(true);
  });

  test.each([
    ['granted', 1, 2],
    ['granted', 1, 2, 3, { leaseMs: 'x' }],
    ['requests', 1, [[1, 'gone']]],
    ['error', 0, 0, 'LOCKD_BUSY', 'm', 'perhaps', true],
    ['welcome', {}],
    ['leader', 3],
    ['members', [{ name: 'a', role: 'king' }]],
  ])('the client rejects the malformed server message %j', (...raw) => {
    expect(() => parseServerMessage(raw as RawMessage)).toThrow(ProtocolError);
  });

  test('parseServerMessage() throws only ProtocolError for arbitrary input', async () => {
    const names = fc.constantFrom(
      'welcome',
      'opened',
      'attached',
      'renewed',
      'ok',
      'granted',
      'waiting',
      'ended',
      'requests',
      'session-ended',
      'reattach',
      'leader',
      'members',
      'result',
      'error',
      'goodbye',
    );
    await fc.assert(
      fc.property(names, fc.array(fc.oneof(fc.nat(), anything), { maxLength: 9 }), (name, rest) => {
        toleratesProtocolError(() => parseServerMessage([name, ...rest]));
      }),
    );
  });
});
