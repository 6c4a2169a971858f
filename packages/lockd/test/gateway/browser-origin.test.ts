import { once } from 'node:events';
import { until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { afterEach, describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { hostProblem, originProblem } from '../../src/gateway/browser-origin.ts';
import type { NodeConfiguration } from '../../src/index.ts';
import { TestNodes } from '../support/nodes.ts';

const members = [
  // Invalid addresses that a stored log may have.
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

describe('the origin check of a node without auth tokens', () => {
  test.each([
    ['the page of a node', 'http://n1.internal:7101'],
    ['the page of another node', 'https://[fd00::2]:7101'],
    ['the page of a node whose name ends in a dot', 'http://n3.internal:7101'],
    ['a page of this machine', 'http://localhost:3000'],
    ['a page that the operator allows', 'https://admin.example'],
  ])('a node without auth tokens accepts a browser connection from a trusted origin (%s)', (_, origin) => {
    expect(mayUse(origin)).toBe(true);
  });

  test.each([
    ['a web site', 'https://evil.example'],
    ['a site whose name starts with that of a node', 'https://n1.internal.evil.example'],
    ['an allowed site with another scheme', 'http://admin.example'],
    ['the null origin of a sandboxed page', 'null'],
    ['an empty origin', ''],
    ['an origin with an invalid host', 'http://node.1:7101'],
    ['an origin that is not a URL', 'no url at all'],
    ['a file', 'file://'],
  ])('a node without auth tokens refuses a browser connection from an untrusted origin (%s)', (_, origin) => {
    expect(mayUse(origin)).toBe(false);
  });

  test('a node without auth tokens accepts a same-origin page at an IP address, but not at an unknown host name, to prevent DNS rebinding', () => {
    expect(mayUse('http://10.0.0.5:7101', '10.0.0.5:7101')).toBe(true);
    expect(mayUse('http://10.0.0.6:7101', '10.0.0.5:7101')).toBe(false);
    expect(mayUse('http://rebound.example:7101', 'rebound.example:7101')).toBe(false);
  });

  test('the error for a refused browser origin suggests using the node’s IP address only if the page came from that node', () => {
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
    const page = await RawClient.dial(clientUrl, { origin });
    page.send(['hello', { version: 1, client: 'page', credentials: 'secret' }]);
    return await until('an answer', () => page.received[0]);
  }

  test('a node refuses a WebSocket from a page of another origin, with an error that suggests --allow-origin', async () => {
    const [kind, , , code, message] = await answerTo('https://evil.example', {});
    expect([kind, code]).toEqual(['error', 'LOCKD_UNAUTHORIZED']);
    expect(message).toContain('--allow-origin https://evil.example');
  });

  test('a node accepts a WebSocket from a page of any origin that sends the auth token', async () => {
    expect((await answerTo('https://any.example', { clientToken: 'secret' }))[0]).toBe('welcome');
  });

  test('a node refuses a WebSocket from a browser on its peer port', async () => {
    cluster = await TestNodes.start(1);
    const { peerAddress } = await cluster.leader();
    const page = new WebSocket(`ws://${peerAddress}`, { origin: 'http://localhost:3000' });
    const [code] = await once(page, 'close');
    expect(code).toBe(1002);
  });

  test('a node accepts a WebSocket from a page whose origin is in `allowOrigins`', async () => {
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
  ])('the DNS rebinding check accepts an HTTP read with the Host header %s', (host) =>
    expect(problem(host)).toBeUndefined(),
  );

  test.each(['rebound.example:7101', 'n1.internal.rebound.example', '127.0.0.1.rebound.example', 'a b', ''])(
    'the DNS rebinding check refuses an HTTP read with the Host header %j',
    (host) => expect(problem(host)).toContain('--allow-origin'),
  );
});
