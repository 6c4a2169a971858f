import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect } from '@lockd/client';
import { jsonCodec } from '@lockd/client/protocol';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { accessOf } from '../../src/cli/client/access.ts';
import { clusterStatus } from '../../src/cli/client/cluster-status.ts';
import { givenEndpoints } from '../../src/cli/client/target.ts';
import { history } from '../../src/cli/commands/history.ts';
import { inspect, list } from '../../src/cli/commands/inspect.ts';
import { addMember, listMembers } from '../../src/cli/commands/member.ts';
import { release } from '../../src/cli/commands/release.ts';
import { listSessions } from '../../src/cli/commands/sessions.ts';
import { describeStatus } from '../../src/cli/commands/status.ts';
import { top } from '../../src/cli/commands/top.ts';
import { why } from '../../src/cli/commands/why.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import { realClock } from '../../src/support/clock.ts';
import { TestNodes } from '../support/nodes.ts';
import { skipStalls } from '../support/stoppable-clock.ts';

beforeEach(skipStalls);

let written = '';
let cluster: TestNodes | undefined;
let server: WebSocketServer | undefined;
beforeEach(() => {
  written = '';
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => {
    written += String(text);
    return true;
  });
});
afterEach(async () => {
  vi.restoreAllMocks();
  server?.close();
  await cluster?.stop();
  cluster = undefined;
});

/** Starts a server that answers every client with these messages. Resolves to its `HOST:PORT`. */
async function stranger(...messages: readonly (readonly unknown[])[]): Promise<string> {
  server = new WebSocketServer({ host: '127.0.0.1', port: 0, handleProtocols: () => jsonCodec.subprotocol });
  server.on('connection', (socket) => socket.send(JSON.stringify(messages)));
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function statusOf(settings: Settings): Promise<string> {
  return describeStatus(await clusterStatus(givenEndpoints(settings), accessOf(settings), realClock));
}

test('CLI commands escape control characters in lock names and metadata in text output, and preserve them in JSON output', async () => {
  cluster = await TestNodes.start(1);
  const { clientUrl: endpoints } = await cluster.leader();
  const client = await connect({ endpoints: [endpoints] });
  const name = 'c1\u009b31m\u200b';
  const metadata = { 'nl\nFORGED': '\u001b[31m', plain: 'a owner=root' };
  await client.acquire(name, { metadata });
  const [settings, forced] = [
    new Settings({ endpoints }, {}),
    new Settings({ endpoints, force: true, break: '0s' }, {}),
  ];

  await list('', settings);
  await inspect(name, settings);
  await expect(release(name, settings)).rejects.toThrow(/--force/);
  await release(name, forced);
  expect(written).toMatch(/^[\n -~]*$/);
  const shown = String.raw`"c1\u009b31m\u200b"`;
  expect(written.split('\n')).toEqual([
    expect.stringMatching(/^"c1\\u009b31m\\u200b" {2}1 held/),
    `${shown}: lock`,
    expect.stringContaining(String.raw` "nl\nFORGED"="\u001b[31m", plain="a owner=root"`),
    expect.stringMatching(/^taken from .*; "c1\\u009b31m\\u200b" is free/),
    '',
  ]);

  await client.acquire(name, { metadata });
  written = '';
  await inspect(name, new Settings({ endpoints, output: 'json' }, {}));
  expect(written).toMatch(/^[ -~]*\n$/);
  expect(JSON.parse(written)).toMatchObject({ name, holders: [{ metadata }] });
  await client.close({ force: true });
});

test('CLI commands show how to quote a lock name if the user passes its escaped form, copied from the output', async () => {
  cluster = await TestNodes.start(1);
  const { clientUrl: endpoints } = await cluster.leader();
  let notes = '';
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    notes += String(text);
    return true;
  });
  const [settings, forced] = [new Settings({ endpoints }, {}), new Settings({ endpoints, force: true }, {})];
  for (const command of [inspect, why]) await command(String.raw`nightly\r`, settings);
  await release(String.raw`nightly\r`, forced);
  expect(notes).toBe('');
  const client = await connect({ endpoints: [endpoints] });
  await client.acquire('nightly\r');
  for (const command of [inspect, why]) await command(String.raw`nightly\r`, settings);
  await release(String.raw`nightly\r`, forced);
  const remedy = String.raw`lockd: "nightly\r" is in use: write it as $'nightly\x0d' in bash`;
  expect(notes).toBe(`${remedy}\n`.repeat(3));
  await client.close({ force: true });
  notes = '';
  await inspect('nightly', settings);
  await list('nightly', settings);
  expect(notes).toBe('');
  await list('nightly*', settings);
  expect(notes).toMatch(/no lock name starts with nightly\*: give the prefix without the */);
});

test("lockd member list escapes control characters in a member's address, so that it cannot forge a table row", async () => {
  const odd = { name: 'b9', peer: '\u001bc:22399', client: 'ws://127.0.0.1:1/\nFORGED  voter, leads' };
  const member = { ...odd, role: 'learner', reachable: false, isLeader: false, lag: 0, progress: 1 };
  const endpoints = await stranger(['result', 1, { ok: true, members: [member, null, { name: 7 }] }]);
  await listMembers(new Settings({ endpoints }, {}));
  expect(written).toMatch(/^[\n -~]*$/);
  expect(written.split('\n')).toEqual([expect.stringMatching(/^NODE/), expect.stringMatching(/^b9 .*FORGED/), '']);
});

test.each([
  { peer: '127.0.0.1:1', client: 'ws://127.0.0.1:1/\nFORGED' },
  { peer: '\u001bc:1' },
  { peer: '127.0.0.256:1' },
])('lockd member add rejects the invalid address %j without contacting a node', async (given) => {
  const endpoints = await stranger(['result', 1, { ok: true }]);
  await expect(addMember('b9', new Settings({ endpoints, ...given }, {}))).rejects.toMatchObject({
    exitCode: 64,
    message: expect.stringMatching(/^--(?:peer|client) [ -~]*$/) as string,
  });
});

describe('a server that is not a node', () => {
  test("the CLI escapes terminal control sequences in a server's error message", { tags: 'thorough' }, async () => {
    const endpoints = await stranger(['error', 0, 0, 'LOCKD_UNAUTHORIZED', '\u001b]0;owned\u0007\nFORGED', 'x', false]);
    const settings = new Settings({ endpoints }, {});
    const status = await statusOf(settings);
    expect(status).toMatch(/^[\n -~]*$/);
    expect(status).toMatch(/\\u001b\]0;owned\\u0007\\u000aFORGED/);
    await expect(list('', settings)).rejects.toThrow(/^[ -~]*$/);
  });

  test.each([null, 7, {}, { members: 7 }, { name: 'x', members: [null] }])(
    'the CLI reports that a server is not a lockd node if it responds with the message %j',
    async (odd) => {
      const endpoints = await stranger(['welcome', odd], ['result', 1, odd]);
      const settings = new Settings({ endpoints }, {});
      expect(await statusOf(settings)).toContain('not a lockd node');
      await expect(listMembers(settings)).rejects.toThrow(/not a lockd node/);
    },
  );
});

describe('the password of an endpoint', () => {
  test.each(['ws://user:SECRET@', 'user:SECRET@', 'ws://user:SECRET%40@'])(
    'the password in the endpoint prefix %s does not appear in the output of CLI commands',
    async (login) => {
      const address = await stranger(['error', 0, 0, 'LOCKD_UNAUTHORIZED', 'no', 'not-applied', false, null]);
      const settings = new Settings({ endpoints: `${login}${address}` }, {});
      const failures = [list('', settings), listMembers(settings)].map((run) =>
        run.catch((error: unknown) => String(error)),
      );
      const shown = [await statusOf(settings), ...(await Promise.all(failures))];
      for (const text of shown) expect(text).toContain(address);
      expect(shown.join('')).not.toContain('SECRET');
    },
  );

  test.each([
    'ws://user:SECRET/SECRET@127.0.0.1:1',
    'ws://user:SECRET,SECRET@127.0.0.1:1',
    'ftp://user:SECRET@127.0.0.1:1',
    'ws://127.0.0.1:99999/?token=SECRET',
  ])('the error for the invalid endpoint %s does not contain its password or token', (endpoints) => {
    expect(() => givenEndpoints(new Settings({ endpoints }, {}))).toThrow(/^--endpoints(?!.*SECRET)/);
  });
});

test('JSON output has names and metadata as the application wrote them, not in their wire form', async () => {
  cluster = await TestNodes.start(1);
  const { clientUrl: endpoints } = await cluster.leader();
  const text = 'half\ud83d';
  const metadata = { [text]: text };
  await using client = await connect({ endpoints: [endpoints], metadata });
  await using _lock = await client.acquire(text, { metadata });
  const settings = new Settings({ endpoints, output: 'json' }, {});
  for (const command of [top, history, inspect, list, why, () => listSessions(settings)]) {
    written = '';
    await command(text, settings);
    expect(written).toContain(JSON.stringify(metadata).slice(1, -1));
    expect(written).not.toMatch(/\ufdd0|\\ufdd0/);
  }
});
