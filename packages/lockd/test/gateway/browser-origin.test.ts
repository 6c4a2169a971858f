import { once } from 'node:events';
import { afterEach, describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { hostProblem, originProblem } from '../../src/gateway/browser-origin.ts';
import type { NodeConfiguration } from '../../src/index.ts';
import { TestNodes } from '../support/nodes.ts';
import { RawClient } from '../support/raw-client.ts';
import { until } from '../support/until.ts';

const members = [
  // Told by a node or an operator of an earlier version.
  { client: 'ws://node.1:7101' },
  { client: 'no url at all' },
  { client: '' },
  { client: 'ws://n1.internal:7101' },
  { client: 'wss://[fd00::2]:7101' },
  { client: 'ws://n3.internal.:7101' },
  { client: null },
];

function mayUse(origin: string, host = 'n1.internal:7101'): boolean {
  return originProblem(origin, { host, members, allowed: ['https://admin.example'] }) === undefined;
}

describe('where no token is asked for', () => {
  test.each([
    ['the page of a node', 'http://n1.internal:7101'],
    ['the page of another node', 'https://[fd00::2]:7101'],
    ['the page of a node whose name ends in a dot', 'http://n3.internal:7101'],
    ['a page of this machine', 'http://localhost:3000'],
    ['a page that the operator allows', 'https://admin.example'],
  ])('%s may take locks', (_, origin) => {
    expect(mayUse(origin)).toBe(true);
  });

  test.each([
    ['a web site', 'https://evil.example'],
    ['one whose name begins like that of a node', 'https://n1.internal.evil.example'],
    ['one that the operator allows by another scheme', 'http://admin.example'],
    ['a page without an origin, in a sandbox say', 'null'],
    ['an empty one', ''],
    ['one of a host that no URL can have', 'http://node.1:7101'],
    ['what is no URL', 'no url at all'],
    ['a file', 'file://'],
  ])('%s may not', (_, origin) => {
    expect(mayUse(origin)).toBe(false);
  });

  test('a page may use the node that it came from by its number, but not by a name that somebody else may have made', () => {
    expect(mayUse('http://10.0.0.5:7101', '10.0.0.5:7101')).toBe(true);
    expect(mayUse('http://10.0.0.6:7101', '10.0.0.5:7101')).toBe(false);
    expect(mayUse('http://rebound.example:7101', 'rebound.example:7101')).toBe(false);
  });

  test('only the status page of the node gets the hint to use the IP address', () => {
    const problem = (origin: string): string | undefined =>
      originProblem(origin, { host: 'lockd.example:7101', members, allowed: [] });
    expect(problem('http://lockd.example:7101')).toContain("open the page by the node's IP address");
    expect(problem('https://evil.example')).not.toContain('IP address');
  });
});

describe('a node', () => {
  let cluster: TestNodes | undefined;
  afterEach(async () => {
    await cluster?.stop();
    cluster = undefined;
  });

  async function answerTo(origin: string, configuration: Partial<NodeConfiguration>): Promise<readonly unknown[]> {
    cluster = await TestNodes.start(1, configuration);
    const { clientUrl } = await cluster.leader();
    const page = await RawClient.dial(clientUrl, undefined, origin);
    page.send(['hello', { version: 1, client: 'page', credentials: 'secret' }]);
    return await until('an answer', () => page.received[0]);
  }

  test('gives a page of another web site the reason for its refusal, and the remedy', async () => {
    const [kind, , , code, message] = await answerTo('https://evil.example', {});
    expect([kind, code]).toEqual(['error', 'LOCKD_UNAUTHORIZED']);
    expect(message).toContain('--allow-origin https://evil.example');
  });

  test('serves one that shows the token, wherever it is from', async () => {
    expect((await answerTo('https://any.example', { clientToken: 'secret' }))[0]).toBe('welcome');
  });

  test('takes no page for another node', async () => {
    cluster = await TestNodes.start(1);
    const { peerAddress } = await cluster.leader();
    const page = new WebSocket(`ws://${peerAddress}`, { origin: 'http://localhost:3000' });
    const [code] = await once(page, 'close');
    expect(code).toBe(1002);
  });

  test('serves one that the operator allows', async () => {
    expect((await answerTo('https://admin.example', { allowOrigins: ['https://Admin.Example/'] }))[0]).toBe('welcome');
  });
});

describe('a read without an origin', () => {
  const problem = (host: string | undefined) => hostProblem({ host, members, allowed: ['https://admin.example'] });

  test.each([
    '10.0.0.5:7101',
    '[fd00::9]',
    'LOCALHOST:7101',
    'n1.internal:80',
    'n3.internal',
    'admin.example',
    undefined,
  ])('may use the host %s', (host) => expect(problem(host)).toBeUndefined());

  test.each(['rebound.example:7101', 'n1.internal.rebound.example', '127.0.0.1.rebound.example', 'a b', ''])(
    'may not use the host %j',
    (host) => expect(problem(host)).toContain('--allow-origin'),
  );
});
