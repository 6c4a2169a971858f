import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { tokensIn } from '@lockd/client/portable';
import { until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import type { TokenSettings } from '../../src/config/config.ts';
import type { NodeConfiguration } from '../../src/config/settings.ts';
import { ClientTokens } from '../../src/gateway/credentials.ts';
import { createNode } from '../../src/index.ts';
import { createLogger } from '../../src/support/log.ts';
import { configurations } from '../support/embedded.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { TestNodes } from '../support/nodes.ts';
import { runMain } from '../support/run-main.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-tokens-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

function write(name: string, content: string | Uint8Array): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
}

function tokensOf(settings: TokenSettings): { tokens: ClientTokens; clock: FakeClock; lines: string[] } {
  const clock = new FakeClock();
  const lines: string[] = [];
  const log = createLogger({ level: 'info', format: 'human', write: (line) => lines.push(line), clock });
  return { tokens: ClientTokens.of(settings, clock, log) as ClientTokens, clock, lines };
}

function accepts(tokens: ClientTokens, given: string): boolean {
  return tokens.nameOf(given) !== undefined;
}

describe('the auth tokens of a node', () => {
  test('a node identifies each auth token by its setting or its position in a file, which is safe to log', () => {
    const file = write('tokens', 'fourth\n\nfifth\n');
    const { tokens } = tokensOf({
      clientToken: 'first',
      clientTokens: ['second', 'third'],
      clientTokenFiles: [file],
    });
    expect(['first', 'second', 'third', 'fourth', 'fifth', 'other'].map((token) => tokens.nameOf(token))).toEqual([
      'client-token',
      'second-client-token',
      'client-token 3',
      `${file}, token 1`,
      `${file}, token 2`,
      undefined,
    ]);
  });

  test('a node accepts the auth tokens of all settings and files, including tokens that contain a comma', () => {
    const clientTokenFiles = [write('a', 'from a file\n'), write('b', '\uFEFFold\r\n\r\nnew, with a comma\r\n')];
    const { tokens } = tokensOf({ clientToken: 'one,two', clientTokens: ['three'], clientTokenFiles });
    for (const right of ['one,two', 'three', 'from a file', 'old', 'new, with a comma'])
      expect([right, accepts(tokens, right)]).toEqual([right, true]);
    for (const wrong of ['', 'one', 'two', 'ol', '\n', 'undefined'])
      expect([wrong, accepts(tokens, wrong)]).toEqual([wrong, false]);
  });

  test('a node ignores whitespace and quotes around an auth token, both in its settings and from clients', () => {
    const clientTokenFiles = [write('padded', '# of the team\r\n#\nthree \r\n\tfour\n#five\n"#six"\n')];
    const { tokens } = tokensOf({ clientToken: 'one\n', clientTokens: ['two\r\n'], clientTokenFiles });
    for (const right of [
      'one',
      'one\n',
      ' one',
      '"one"\n',
      'two',
      'two\r\n',
      'two\n',
      'three',
      'three ',
      'four',
      '#six',
    ])
      expect([right, accepts(tokens, right)]).toEqual([right, true]);
    for (const wrong of ['', '\n', ' ', '""', 'o ne', 'one"', '# of the team', '#', '#five', 'five', 'one\ntwo'])
      expect([wrong, accepts(tokens, wrong)]).toEqual([wrong, false]);
  });

  test.each([
    '#k9$Lq2!vX7@pW4z',
    '#t7GmQ2xRbN8cLw4Z.sYh0PdK5uVe3JaF6',
    '#payments',
    '##########',
    '#-----BEGIN-TOKENS-----',
    '#https://wiki.example/x/a8Bc9Qz7',
    '#支付团队生产环境令牌请勿删除',
    '# 9f86d081884c7d659a2feaa0c55ad015',
  ])('the line %s of a token file is a comment for a node and for a client', (comment) => {
    const { tokens } = tokensOf({ clientTokenFiles: [write('tokens', `${comment}\nright\n`)] });
    const shown = [comment, comment.slice(1), 'right'];
    expect(shown.map((token) => accepts(tokens, token))).toEqual([false, false, true]);
    expect(tokensIn(`${comment}\nright\n`)).toEqual(['right']);
    expect(() => tokensOf({ clientTokenFiles: [write('tokens', comment)] })).toThrow(/there is no auth token/);
    expect(() => tokensIn(comment)).toThrow(/only comments.*double quotes/);
  });

  test('any auth token that is commented out opens nothing, and no client sends it', async () => {
    const texts = fc.noBias(fc.stringMatching(/^[!-~]{4,64}$/, { size: 'max' }));
    const forms = fc.constantFrom('#T', '##T', ' #T \r', '#"T"', "#'T'", '#"#T"', '#T # until March');
    await fc.assert(
      fc.property(texts, forms, (token, form) => {
        const line = form.replace('T', () => token);
        const { tokens } = tokensOf({ clientTokenFiles: [write('tokens', `${line}\nnew\n`)] });
        expect([line, token, `#${token}`, 'new'].filter((each) => accepts(tokens, each))).toEqual(['new']);
        expect(tokensIn(`${line}\nnew\n`)).toEqual(['new']);
        expect(() => tokensIn(line)).toThrow(/only comments/);
      }),
    );
  });

  test('an auth token that begins with # works in double quotes, in the files of a node and a client', async () => {
    const file = write('tokens', '"#k9$Lq2!vX7@pW4z"\n');
    const cluster = await TestNodes.start(1, { clientTokenFiles: [file] });
    onTestFinished(() => cluster.stop());
    const { clientUrl } = await cluster.leader();
    const status = (path: string) => runMain('status', '--endpoints', clientUrl, '--credentials-file', path);
    expect(await status(file)).toMatchObject({ code: 0, stderr: '' });
    expect((await status(write('bare', '#k9$Lq2!vX7@pW4z\n'))).stderr).toMatch(/only comments.*double quotes/);
  });

  test('a node revokes an auth token that is commented out, with a warning', () => {
    const line = '#k9$Lq2!vX7@pW4z';
    const clientTokenFiles = [write('tokens', `"${line}"`)];
    const { tokens, lines } = tokensOf({ clientTokenFiles });
    expect(accepts(tokens, line)).toBe(true);
    write('tokens', line);
    tokens.check();
    expect(accepts(tokens, line)).toBe(false);
    expect(lines[0]).toMatch(/WARN .*line 1: is ignored as a comment.*double quotes/);
    expect(() => tokensOf({ clientTokenFiles })).toThrow(/there is no auth token.*double quotes/);
  });

  test('a trailing # comment in a token file is not part of the auth token, unless the remaining token would be too short', () => {
    const file = write('tokens', '# bare CR\rlong-enough # until March\rmy # passphrase\r');
    const { tokens, lines } = tokensOf({ clientTokenFiles: [file] });
    const shown = ['long-enough', 'long-enough # until March', 'my # passphrase', 'my', '# until March'];
    expect(shown.map((token) => accepts(tokens, token))).toEqual([true, true, true, false, false]);
    expect(lines).toEqual([expect.stringMatching(/line 3: the # and the text after it are part of the auth token/)]);
  });

  test('a node keeps the auth tokens of a file that is deleted, and still reloads its other token files', () => {
    const clientTokenFiles = [write('a', 'kept'), write('b', 'revoked'), write('c', 'commented')];
    const { tokens, clock, lines } = tokensOf({ clientTokenFiles });
    tokens.keepFresh();
    rmSync(join(directory, 'a'));
    write('b', 'new');
    write('c', '# commented');
    clock.advance(180_000);
    const shown = ['kept', 'revoked', 'new', 'commented'];
    expect(shown.map((token) => accepts(tokens, token))).toEqual([true, false, true, false]);
    expect(lines.filter((line) => line.includes('ERROR'))).toHaveLength(1);
  });

  test.each(['', '\n \r\n'])('the file %j has no auth tokens', (content) => {
    const clientTokenFiles = [write('a', 'revoked')];
    const { tokens } = tokensOf({ clientTokenFiles });
    write('a', content);
    tokens.check();
    expect([accepts(tokens, 'revoked'), accepts(tokens, ''), tokens.isInvalid]).toEqual([false, false, true]);
    expect(() => tokensOf({ clientTokenFiles })).toThrow(/there is no auth token/);
    expect(accepts(tokensOf({ clientTokenFiles, clientToken: 'other' }).tokens, 'other')).toBe(true);
  });

  test('an auth token that moves to a later file is never reported as revoked', () => {
    const { tokens } = tokensOf({ clientTokenFiles: [write('a', 'moved'), write('b', 'other')] });
    const isRevoked = tokens.revocationOf('moved');
    const seen: unknown[] = [];
    tokens.subscribe(() => seen.push(isRevoked?.()));
    write('a', 'other');
    write('b', 'moved');
    tokens.check();
    write('b', '');
    tokens.check();
    expect(seen).toEqual([false, true]);
  });

  test('a reload ends the connections and waiting HTTP requests of a revoked auth token, and no others', async () => {
    const cluster = await TestNodes.start(1, { clientTokenFiles: [write('tokens', 'revoked\nkept\n')] });
    onTestFinished(() => cluster.stop());
    const { clientUrl } = await cluster.leader();
    const greet = async (credentials: string): Promise<RawClient> => {
      const raw = await RawClient.dial(clientUrl);
      onTestFinished(() => raw.close());
      raw.send(['hello', { version: 1, client: 'test', credentials }]);
      await until('an answer', () => raw.received[0]);
      return raw;
    };
    const [revoked, kept] = [await greet('revoked'), await connect({ endpoints: [clientUrl], credentials: 'kept' })];
    const events: string[] = [];
    kept.on('disconnected', () => events.push('disconnected'));
    const lock = await kept.acquire('a');
    const waiting = fetch(`${clientUrl.replace('ws:', 'http:')}/v1/acquire`, {
      method: 'POST',
      headers: { authorization: 'Bearer revoked', 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'a', key: 'k'.repeat(16), leaseMs: 60_000, waitMs: 60_000 }),
    });
    await until('the waiter', async () => (await kept.inspect('a')).waiters.length === 1);
    write('tokens', 'kept\n');
    // An unknown auth token makes the node reload.
    const isRefused = (): boolean => JSON.stringify(revoked.received).includes('LOCKD_UNAUTHORIZED');
    await until('the revocation', async () => (await greet('unknown')) && isRefused());
    expect(JSON.stringify(revoked.received.at(-1))).toMatch(/LOCKD_UNAUTHORIZED.*was removed/);
    expect((await waiting).status).toBe(401);
    await lock.release();
    expect(events).toEqual([]);
    await kept.close();
  });

  test('a node warns if an auth token is the path of an existing file', () => {
    const clientToken = write('secret', 'hunter2');
    expect(tokensOf({ clientToken }).lines).toEqual([expect.stringMatching(/WARN .*use --client-token-file/)]);
    expect(tokensOf({ clientToken: `${clientToken}x` }).lines).toEqual([]);
  });

  test('a node reloads a changed token file within a minute, or immediately if a client sends an unknown token', () => {
    const file = write('token', 'old\n');
    const { tokens, clock, lines } = tokensOf({ clientTokenFiles: [file] });
    const end = tokens.keepFresh();
    clock.advance(1000);
    write('token', 'old\nnew\n');
    expect([accepts(tokens, 'new'), accepts(tokens, 'old')]).toEqual([true, true]);
    write('token', 'new');
    expect(accepts(tokens, 'old')).toBe(true);
    clock.advance(60_000);
    expect([accepts(tokens, 'new'), accepts(tokens, 'old')]).toEqual([true, false]);
    expect(lines).toEqual([
      expect.stringMatching(/reloaded the auth tokens/),
      expect.stringMatching(/reloaded the auth tokens/),
    ]);
    end();
    write('token', 'newest');
    clock.advance(600_000);
    expect(accepts(tokens, 'new')).toBe(true);
  });

  test.each([
    ['is missing', undefined, /ENOENT/],
    ['holds only quotes', '""\n', /only quotes/],
    ['holds random bytes', Uint8Array.of(0x41, 0x0a, 0xff, 0x80), /binary data/],
    ['holds an overlong line', 'x'.repeat(8193), /8192 characters/],
    ['holds too many tokens', Array.from({ length: 101 }, (_, i) => `token ${i}`).join('\n'), /at most 100/],
  ])(
    'an unusable auth token file (one that %s) is refused at startup, and ignored at a reload',
    (_what, content, problem) => {
      const file = join(directory, 'token');
      const spoil = (): void => (content === undefined ? rmSync(file, { force: true }) : writeFileSync(file, content));
      spoil();
      expect(() => tokensOf({ clientTokenFiles: [file] })).toThrow(problem);
      expect(() => tokensOf({ clientTokenFiles: [file] })).toThrow(`--client-token-file`);

      writeFileSync(file, 'good');
      const { tokens, clock, lines } = tokensOf({ clientTokenFiles: [file] });
      tokens.keepFresh();
      spoil();
      clock.advance(180_000);
      expect([accepts(tokens, 'good'), accepts(tokens, '')]).toEqual([true, false]);
      expect(lines).toEqual([expect.stringMatching(problem)]);
    },
  );
});

describe('the auth token of a cluster', () => {
  test('the auth token of a cluster can be rotated without a restart and without losing a lock', {
    tags: 'thorough',
  }, async () => {
    const nodes = write('nodes', 'old\n');
    const clients = write('clients', 'old\n');
    const cluster = await TestNodes.start(3, { clientTokenFiles: [nodes], peerSecret: 'p'.repeat(32) });
    try {
      const endpoints = [...cluster.nodes.values()].map((node) => node.clientUrl);
      const client = await connect({ endpoints, credentialsFile: clients });
      const lock = await client.acquire('payroll');
      write('nodes', 'new\nold\n');
      write('clients', 'new\n');
      // Each node reloads its file when the first client sends the new token.
      for (const url of endpoints) {
        await until('the new token to be accepted', async () => {
          const other = await RawClient.dial(url);
          other.send(['hello', { version: 1, client: 'test', credentials: 'new' }]);
          const answer = await until('an answer', () => other.received[0]);
          other.close();
          return answer[0] === 'welcome';
        });
      }
      const moved = new Promise((resolve) => client.on('connected', resolve));
      await cluster.stopNode((await cluster.leader()).name);
      await moved;
      expect(lock.held).toBe(true);
      await lock.release();
      await client.close();
    } finally {
      await cluster.stop();
    }
  });

  test('a client on node.localTransport() authenticates with the node’s token file', async () => {
    const { members, remove } = await configurations(1, { clientTokenFiles: [write('token', 'in a file\n')] });
    const node = await createNode(members[0] as NodeConfiguration, { thread: 'caller' });
    try {
      const client = await connect({ transport: node.localTransport() });
      await client.close();
    } finally {
      await node.stop();
      remove();
    }
  });
});

test('connect() rejects with different messages for a missing and a wrong auth token', async () => {
  const cluster = await TestNodes.start(1, { clientToken: 'right' });
  try {
    const endpoints = [(await cluster.leader()).clientUrl];
    const refused = (message: RegExp): object => ({
      code: 'LOCKD_UNAUTHORIZED',
      message: expect.stringMatching(message) as string,
    });
    await expect(connect({ endpoints })).rejects.toMatchObject(refused(/requires an auth token, and none was given/));
    await expect(connect({ endpoints, credentials: 'wrong' })).rejects.toMatchObject(
      refused(/does not accept the given auth token/),
    );
  } finally {
    await cluster.stop();
  }
});
