import { jsonCodec } from '@lockd/client/protocol';
import { freePorts } from '@lockd/testkit';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { WebSocketServer } from 'ws';
import { askCluster } from '../../../src/cli/client/admin-client.ts';
import { clusterStatus, statusExitCode } from '../../../src/cli/client/cluster-status.ts';
import { describeStatus } from '../../../src/cli/commands/status.ts';
import { Settings } from '../../../src/cli/common/settings.ts';
import { realClock } from '../../../src/support/clock.ts';
import { skipStalls } from '../../support/stoppable-clock.ts';

beforeEach(skipStalls);

const servers: WebSocketServer[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** Starts a fake single-node cluster that accepts every admin request, and refuses a hello for another cluster ID. */
async function cluster(clusterId: string): Promise<{ readonly client: string; readonly done: unknown[] }> {
  const [port] = (await freePorts(1)) as [number];
  const client = `ws://127.0.0.1:${port}`;
  const done: unknown[] = [];
  const server = new WebSocketServer({ host: '127.0.0.1', port, handleProtocols: () => jsonCodec.subprotocol });
  servers.push(server);
  const members = [{ name: 'n1', client, role: 'voter' }];
  server.on('connection', (socket) => {
    const reply = (...message: unknown[]): void => socket.send(JSON.stringify([message]));
    let isRefused = false;
    socket.on('message', (data) => {
      if (isRefused) return;
      for (const [kind, first, op] of JSON.parse((data as Buffer).toString()) as unknown[][]) {
        const wanted = kind === 'hello' ? (first as { clusterId: string | null }).clusterId : null;
        if (kind === 'hello' && wanted !== null && wanted !== clusterId) {
          reply('error', 0, 0, 'LOCKD_PROTOCOL', `this is cluster ${clusterId}, not ${wanted}`);
          isRefused = true;
          socket.close();
          return;
        }
        if (kind === 'hello') reply('welcome', { node: 'n1', clusterId, members });
        if (kind === 'status')
          reply('result', first, { name: 'n1', clusterId, role: 'leader', leader: 'n1', term: 1, members });
        if (kind === 'admin') {
          done.push(op);
          reply('result', first, { ok: true });
        }
      }
    });
  });
  await new Promise((resolve) => server.on('listening', resolve));
  return { client, done };
}

const anybody = { credentials: undefined, tls: undefined };

test('lockd status shows all nodes and fails if its endpoints belong to two clusters, even if the node names are equal', async () => {
  const [red, blue] = [await cluster('red'), await cluster('blue')];
  const status = await clusterStatus([red.client, blue.client], anybody, realClock);
  expect(new Set(status.nodes.map((node) => node.clusterId))).toEqual(new Set(['blue', 'red']));
  expect(statusExitCode(status)).toBe(69);
  expect(describeStatus(status)).toMatch(new RegExp(`2 clusters: .*${blue.client} to blue.*--cluster-id`));
  const meant = await clusterStatus([red.client, blue.client], { ...anybody, clusterId: 'blue' }, realClock);
  expect([meant.clusterId, statusExitCode(meant)]).toEqual(['blue', 0]);
});

test('an admin command whose endpoints belong to two clusters changes neither, unless --cluster-id selects one', async () => {
  const [red, blue] = [await cluster('red'), await cluster('blue')];
  const flags = { endpoints: `${red.client},${blue.client}` };
  await expect(askCluster(new Settings(flags, {}), 'member-remove')).rejects.toMatchObject({ exitCode: 69 });
  expect([red.done, blue.done]).toEqual([[], []]);
  await askCluster(new Settings(flags, { LOCKD_CLUSTER_ID: 'blue' }), 'member-remove');
  expect([red.done, blue.done]).toEqual([[], ['member-remove']]);
});
