import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { jsonCodec } from '@lockd/client/protocol';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { WebSocketServer } from 'ws';
import { runMain } from '../../support/run-main.ts';
import { skipStalls } from '../../support/stoppable-clock.ts';

beforeEach(skipStalls);

const voters = (...names: string[]) => names.map((name) => ({ name, client: null, role: 'voter' }));

function node(name: string, term: number, leader: string | null, more: object = {}): object {
  const role = leader === name ? 'leader' : leader === null ? 'candidate' : 'follower';
  return { name, pid: 1, clusterId: 'c', role, reason: null, leader, term, members: voters('n1', 'n2', 'n3'), ...more };
}

/** Starts a fake node for each status. A node with two statuses sends the second one from its second answer on. */
async function endpointsOf(nodes: readonly (object | object[])[]): Promise<string[]> {
  const starting = nodes.map(async (given) => {
    const statuses = [given].flat();
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0, handleProtocols: () => jsonCodec.subprotocol });
    onTestFinished(() => server.close());
    server.on('connection', (socket) => {
      socket.send(JSON.stringify([['welcome', {}]]));
      socket.send(JSON.stringify([['result', 1, statuses.length > 1 ? statuses.shift() : statuses[0]]]));
    });
    await once(server, 'listening');
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  return ['--endpoints', (await Promise.all(starting)).join()];
}

const jsonStatus = async (endpoints: string[]) =>
  JSON.parse((await runMain('status', '-o', 'json', ...endpoints)).stdout);

test.each(
  Object.entries({
    'two nodes lead in one term': [node('n1', 3, 'n1'), node('n2', 3, 'n2')],
    'two processes of one name lead in one term': [node('n1', 3, 'n1'), node('n1', 3, 'n1', { pid: 2 })],
    'a node follows another leader of the same term': [node('n2', 3, 'n2'), node('n3', 3, 'n1')],
    'the leader of an earlier term is its own only voter': [
      node('n1', 3, 'n1', { members: voters('n1') }),
      node('n2', 4, 'n2'),
    ],
    'two instances lead in one term, each with a quorum': ['n1', 'n2'].map((name) =>
      node(name, 3, name, { members: voters(name), isInstance: true }),
    ),
    'the leader of an earlier term keeps its quorum': [node('n1', 4, 'n1'), node('n2', 3, 'n2'), node('n3', 3, 'n2')],
  }),
)('lockd status names a split brain, and --check fails, if %s', async (_, nodes) => {
  const endpoints = await endpointsOf(nodes);
  expect(await runMain('status', '--check', ...endpoints)).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/Error: split brain: n\d at ws:\S+ leads in term 3, and n\d at .*#two-leaders/),
  });
  const { splitBrain, warnings } = await jsonStatus(endpoints);
  expect(warnings).toEqual([splitBrain]);
});

test.each(
  Object.entries({
    'a deposed leader has not stepped down yet': [node('n1', 3, 'n1'), node('n2', 4, 'n2'), node('n3', 4, 'n2')],
    'an election takes place between two answers': [
      node('n1', 3, 'n1'),
      node('n2', 4, 'n2'),
      [node('n3', 3, 'n1'), node('n3', 4, 'n2')],
    ],
    'a candidate has a later term': [node('n1', 3, 'n1'), node('n2', 3, 'n1'), node('n3', 4, null)],
    'the leader responds at two addresses': [node('n1', 3, 'n1'), node('n1', 3, 'n1')],
    'the leaders belong to two clusters': [node('n1', 3, 'n1'), node('n2', 3, 'n2', { clusterId: 'other' })],
    "a deposed instance reports its successor's term": [
      node('n1', 4, 'n1', { isInstance: true }),
      node('n2', 4, 'n2', { isInstance: true }),
      node('n3', 4, 'n2', { isInstance: true }),
    ],
    'an instance still reports a former leader': [
      node('n1', 4, 'n1', { isInstance: true }),
      node('n3', 4, 'n2', { isInstance: true }),
    ],
  }),
)('lockd status reports no split brain if %s', async (_, nodes) => {
  expect(await jsonStatus(await endpointsOf(nodes))).toMatchObject({ leader: expect.any(String), warnings: [] });
});

test('lockd status shows a replaced machine that runs again below its successor', async () => {
  const namesakes = [node('n1', 3, 'n2', { commitIndex: 90 }), node('n1', 3, null, { commitIndex: 10, pid: 2 })];
  for (const nodes of [namesakes, namesakes.toReversed()]) {
    const status = await jsonStatus(await endpointsOf(nodes));
    expect(status.nodes.slice(0, 2)).toMatchObject([{ role: 'follower' }, { role: 'candidate' }]);
  }
});
