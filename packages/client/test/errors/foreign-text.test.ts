import type { AddressInfo } from 'node:net';
import { connect, LockdError, LockLost } from '@lockd/client';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { checkOptions, warnOfCloseOptions } from '../../src/api/options/known-options.ts';
import { parseHello } from '../../src/protocol/index.ts';
import { connected } from '../support/setup.ts';

const servers: WebSocketServer[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** Starts a server that rejects every client with this message. Returns its address. */
async function strangerWho(says: string): Promise<string> {
  const server = new WebSocketServer({ port: 0, host: '127.0.0.1', handleProtocols: () => 'lockd.v1.json' });
  servers.push(server);
  server.on('connection', (socket) => {
    socket.send(JSON.stringify([['error', 0, 0, 'LOCKD_UNAUTHORIZED', says, 'not-applied', false, null]]));
  });
  await new Promise((resolve) => server.once('listening', resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function failureAt(...endpoints: string[]): Promise<LockdError> {
  const failure = await connect({ endpoints }).catch((error: unknown) => error);
  expect(failure).toBeInstanceOf(LockdError);
  return failure as LockdError;
}

describe('an error of the SDK', () => {
  test('an SDK error escapes line breaks and terminal control codes in the message of a server', async () => {
    const { message } = await failureAt(`ws://${await strangerWho('\u001b]0;owned\u0007\nFORGED \u009b31m')}`);
    expect(message).toContain('\\u001b]0;owned\\u0007\\u000aFORGED \\u009b31m');
  });

  test('errors and warnings escape terminal control codes in the name of an unknown option', () => {
    const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    warnOfCloseOptions({ '\u009b31m': 1 });
    expect(() => checkOptions('connect', { '\u009b31m': 1 })).toThrow('no option `\\u009b31m`');
    expect(warnings.mock.calls).toMatchObject([[expect.stringContaining('no option `\\u009b31m`'), {}]]);
    warnings.mockRestore();
  });

  test('the LockLost message escapes invisible characters in the lock name', () => {
    expect(new LockLost('stolen', 'zero\u200bwidth', 7).message).toContain('"zero\\u200bwidth"');
  });

  test.each(['ws://user:SECRET@', 'ws://user:SECRET/SECRET@'])(
    'the error of connect() shows the address but not the password of an endpoint that begins with the prefix %s',
    async (login) => {
      const address = await strangerWho('no');
      const { message } = await failureAt(`${login}${address}`);
      expect(message).toContain(address);
      expect(message).not.toContain('SECRET');
    },
  );
});

test('the error for an invalid URL omits its password', async () => {
  const { message } = await failureAt('ws://user:SECRET@127.0.0.1:99999');
  expect(message).toContain('ws://127.0.0.1:99999');
  expect(message).not.toContain('SECRET');
});

test('an overlong or malformed `clientName` still produces a valid handshake message', async () => {
  for (const clientName of ['x'.repeat(300), 'half an emoji \ud83d', 7 as never]) {
    const { cluster } = await connected({ clientName });
    const [message] = cluster.sent('hello');
    expect(() => parseHello(message?.[1])).not.toThrow();
    expect(message?.[1].client).not.toMatch(/[\ud800-\udfff]/u);
  }
});
