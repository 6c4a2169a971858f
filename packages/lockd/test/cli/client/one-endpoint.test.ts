import { mkdtempSync, rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { jsonCodec, type LockHistory, type NodeStatus } from '@lockd/client/protocol';
import { freePorts, until } from '@lockd/testkit';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { queryFor } from '../../../src/cli/client/query.ts';
import { Settings } from '../../../src/cli/common/settings.ts';
import { main } from '../../../src/cli/main.ts';
import { ControlServer } from '../../../src/embed/worker-thread/member/control-server.ts';
import { realClock } from '../../../src/support/clock.ts';
import { TestNodes } from '../../support/nodes.ts';
import { skipStalls } from '../../support/stoppable-clock.ts';

beforeEach(skipStalls);

const directory = mkdtempSync(join(tmpdir(), 'lockd-one-endpoint-'));
const COMMANDS = [['sessions'], ['top'], ['history', 'job'], ['member', 'list'], ['backup', join(directory, 'file')]];

let cluster: TestNodes;

beforeAll(async () => {
  cluster = await TestNodes.start(3, { clusterLevel: 3 });
  await until('all links', () => [...cluster.nodes.values()].every((node) => node.status().peers?.length === 2));
});

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

/** Runs a CLI command in this process, and returns its exit code and all output. */
async function lockd(...args: string[]): Promise<[number, string]> {
  const written: string[] = [];
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation((text) => written.push(String(text)) > 0);
  try {
    return [await main(args), written.join('')];
  } finally {
    vi.restoreAllMocks();
  }
}

/** Starts the client port of an embedded instance that runs no node, and reports the members of `cluster`. */
async function instanceWithoutNode(more: Partial<NodeStatus> = {}): Promise<string> {
  const leader = await cluster.leader();
  const control = new ControlServer({
    clock: realClock,
    status: () => ({ ...leader.status(), name: 'no-node', ...more }),
    turnAway: () => 'this instance runs no node',
    control: () => Promise.reject(new Error('unused')),
    onClosed: () => {},
  });
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0, handleProtocols: () => jsonCodec.subprotocol });
  server.on('connection', (socket) => control.accept(socket, jsonCodec, false, undefined));
  onTestFinished(() => server.close());
  await new Promise((resolve) => server.on('listening', resolve));
  return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test.each(COMMANDS)(
  'the command lockd %s works if its only endpoint is an embedded instance that is not a cluster member',
  async (...command) => {
    expect(await lockd(...command, '--endpoints', await instanceWithoutNode())).toEqual([0, expect.any(String)]);
  },
);

test.each(COMMANDS)(
  "the command lockd %s fails instead of using another cluster that runs at a member's advertised address",
  async (...command) => {
    const endpoint = await instanceWithoutNode({ clusterId: 'production' });
    const [code] = await lockd(...command, '--endpoints', endpoint);
    expect(code).toBe(69);
  },
);

test('lockd history includes the lock history of nodes that run with an older --cluster-level', async () => {
  const [, output] = await lockd('history', 'job', '-o', 'json', '--endpoints', (await cluster.leader()).clientUrl);
  expect(JSON.parse(output) as LockHistory).toMatchObject({ nodes: ['n1', 'n2', 'n3'], missingNodes: [] });
});

test.each([['status'], ['finish-upgrade'], ['backup', join(directory, 'file')]])(
  'if the command lockd %s --peers reaches no embedded instance, the error gives no advice that applies only to standalone nodes',
  async (...command) => {
    const [port] = await freePorts(1);
    const [code, output] = await lockd(...command, '--peers', `127.0.0.1:${port}`, '--secret', 's'.repeat(32));
    expect([code, output]).toEqual([69, expect.stringMatching(/--peers|lockd status/)]);
    expect(output).not.toMatch(/--endpoints|LOCKD_CREDENTIALS|lockd recover/);
  },
);

test('a repeated query, as in lockd top, continues on another member when its only endpoint stops', async () => {
  const follower = await cluster.follower();
  const query = await queryFor(new Settings({ endpoints: follower.clientUrl }, {}));
  const read = () => query((id) => ['top', id, '', 'wait', 1]);
  await read();
  await cluster.stopNode(follower.name);
  expect(await read()).toMatchObject({ names: [] });
});
