import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { allowedBeside } from '@lockd/client/portable';
import { jsonCodec, type Member } from '@lockd/client/protocol';
import { freePorts } from '@lockd/testkit';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { WebSocketServer } from 'ws';
import { clusterStatus } from '../../../src/cli/client/cluster-status.ts';
import { describeStatus } from '../../../src/cli/commands/status.ts';
import { type Clock, realClock } from '../../../src/support/clock.ts';
import { skipStalls } from '../../support/stoppable-clock.ts';

beforeEach(skipStalls);

/** Connection settings without an auth token or TLS. */
const ANYBODY = { credentials: undefined, tls: undefined };

const servers: WebSocketServer[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** Starts a fake node that responds with this status. */
async function fakeNode(
  name: string,
  port: number,
  members: readonly Member[],
  leader: string | null = 'n1',
  role = 'follower',
): Promise<void> {
  const server = new WebSocketServer({ host: '127.0.0.1', port, handleProtocols: () => jsonCodec.subprotocol });
  servers.push(server);
  server.on('connection', (socket) => {
    const status = { name, role, reason: null, leader, term: 1, members };
    socket.send(JSON.stringify([['welcome', { node: name }]]));
    socket.send(JSON.stringify([['result', 1, status]]));
  });
  await new Promise((resolve) => server.on('listening', resolve));
}

const nodesOf = async (...endpoints: string[]): Promise<[string, boolean][]> =>
  (await clusterStatus(endpoints, ANYBODY, realClock)).nodes.map((node) => [node.name, node.reachable]);

test('lockd status shows one row for a member that is also queried at a second address, whether or not it is reachable', async () => {
  const [here, gone, inside] = (await freePorts(3)) as [number, number, number];
  const members = [
    // As behind a NAT, the advertised addresses are unreachable from here.
    { name: 'n1', client: `ws://127.0.0.1:${inside}`, role: 'voter' },
    { name: 'n2', client: `ws://127.0.0.1:${gone}`, role: 'voter' },
  ] as const;
  await fakeNode('n1', here, members);
  const both = [
    ['n1', true],
    ['n2', false],
  ];
  expect(await nodesOf(`ws://127.0.0.1:${here}`)).toEqual(both);
  expect(await nodesOf(`ws://127.0.0.1:${here}`, `ws://localhost:${gone}`)).toEqual(both);
  // An unreachable endpoint could be a second address of an unreachable member. Here every member's own address is
  // among the endpoints too, so `stranger` is shown as a separate row.
  const stranger = `ws://localhost:${inside}`;
  expect(await nodesOf(`ws://127.0.0.1:${here}`, `ws://127.0.0.1:${gone}`, stranger)).toEqual([
    ...both,
    [stranger, false],
  ]);
});

test('lockd status shows separate rows for a member and for a node that runs on a copy of its data', async () => {
  const [member, copy] = (await freePorts(2)) as [number, number];
  const members = [{ name: 'n1', client: `ws://127.0.0.1:${member}`, role: 'voter' }] as const;
  await fakeNode('n1', member, members);
  await fakeNode('n1', copy, members, null, 'joining');
  const endpoints = [`ws://127.0.0.1:${copy}`, `ws://127.0.0.1:${member}`];
  for (const asked of [endpoints, endpoints.toReversed(), endpoints.slice(0, 1)]) {
    const { nodes } = await clusterStatus(asked, ANYBODY, realClock);
    expect(nodes.map(({ name, role }) => [name, role])).toEqual([
      ['n1', 'follower'],
      ['n1', 'joining'],
    ]);
  }
});

test('lockd status omits unreachable default endpoints if another default endpoint responds', async () => {
  const [here, gone] = (await freePorts(2)) as [number, number];
  const guess = [`ws://127.0.0.1:${here}`, `ws://127.0.0.1:${gone}`];
  const seen = async () => (await clusterStatus(guess, ANYBODY, realClock, true)).nodes.map(({ name }) => name);
  expect(await seen()).toEqual(guess.toSorted());
  await fakeNode('n1', here, [{ name: 'n1', client: guess[0] as string, role: 'voter' }]);
  expect(await seen()).toEqual(['n1']);
});

test('lockd status queries discovered members without waiting for an unresponsive endpoint', async () => {
  const silent = createServer().listen(0, '127.0.0.1');
  const alsoSilent = createServer().listen(0, '127.0.0.1');
  await Promise.all([once(silent, 'listening'), once(alsoSilent, 'listening')]);
  const [port] = (await freePorts(1)) as [number];
  const ports = [port, ...[silent, alsoSilent].map((server) => (server.address() as AddressInfo).port)];
  const members = ports.map((each, index) => ({
    name: `n${index + 1}`,
    client: `ws://127.0.0.1:${each}`,
    role: 'voter' as const,
  }));
  await fakeNode('n1', port, members);

  const timeouts = new Set<() => void>();
  const after: Clock['after'] = (_delayMs, callback) => {
    timeouts.add(callback);
    return () => timeouts.delete(callback);
  };
  const given = members.slice(0, 2).map((member) => member.client);
  const status = clusterStatus(given, ANYBODY, { ...realClock, after });
  await once(alsoSilent, 'connection');
  for (const callback of timeouts) callback();
  expect((await status).nodes.map((node) => node.reachable)).toEqual([true, false, false]);
  silent.close();
  alsoSilent.close();
});

test("lockd status suggests --advertise-client if another node responds at a member's address", async () => {
  const [port] = (await freePorts(1)) as [number];
  // As if the nodes listened on 0.0.0.0 without --advertise-client, so that all report the same address.
  const client = `ws://127.0.0.1:${port}`;
  const members = ['n1', 'n2'].map((name) => ({ name, client, role: 'voter' as const }));
  await fakeNode('n1', port, members);
  const { nodes } = await clusterStatus([client], ANYBODY, realClock);
  expect(nodes[1]).toMatchObject({
    name: 'n2',
    reachable: false,
    reason: expect.stringMatching(/n1 responds at that.*--advertise-client/),
  });
});

test('lockd status does not claim that the cluster has no leader if it reaches only a minority of the nodes', async () => {
  const [here, gone] = (await freePorts(2)) as [number, number];
  const verdict = async (port: number): Promise<string> =>
    describeStatus(await clusterStatus([`ws://127.0.0.1:${port}`], ANYBODY, realClock));
  expect(await verdict(gone)).toMatch(/No node returned its status/);
  const members = [here, gone].map((port, index) => ({
    name: `n${index + 1}`,
    client: `ws://127.0.0.1:${port}`,
    role: 'voter' as const,
  }));
  await fakeNode('n1', here, members, null);
  expect(await verdict(here)).toMatch(/unreachable nodes may have one/);
  await fakeNode('n2', gone, members, null);
  expect(await verdict(here)).toMatch(/locks cannot be granted or renewed/);
});

test('if all endpoints use wss://, the CLI does not contact discovered members without TLS, which would expose its credentials', () => {
  const named = ['ws://10.0.0.1:7101', 'wss://n2.example'];
  expect(named.filter(allowedBeside(['wss://lockd.example']))).toEqual(['wss://n2.example']);
  expect(named.filter(allowedBeside(['wss://lockd.example', 'ws://127.0.0.1:7101']))).toEqual(named);
});

test('lockd status does not conclude from a majority of learners that the cluster has no leader', async () => {
  const ports = await freePorts(3);
  const members = ports.map(
    (port, at): Member => ({ name: `n${at}`, client: `ws://127.0.0.1:${port}`, role: at === 2 ? 'voter' : 'learner' }),
  );
  for (const [at, port] of ports.slice(0, 2).entries()) await fakeNode(`n${at}`, port, members, null, 'learner');
  const status = await clusterStatus([`ws://127.0.0.1:${ports[0]}`], ANYBODY, realClock);
  expect(describeStatus(status)).toMatch(/unreachable nodes may have one/);
});
