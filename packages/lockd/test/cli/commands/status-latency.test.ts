import { once } from 'node:events';
import { connect as connectTcp, createServer } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@lockd/client';
import { LogStore } from '@lockd/raft/node';
import { freePorts, until } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ClusterStatus, StatusRow } from '../../../src/cli/client/cluster-status.ts';
import { describeStatus } from '../../../src/cli/commands/status.ts';
import { main } from '../../../src/cli/main.ts';
import { verdictOf } from '../../../src/dashboard/browser/health.ts';
import { condition } from '../../../src/explain/conditions.ts';
import { describeSlowness } from '../../../src/explain/slowness.ts';
import { VERSION } from '../../../src/support/version.ts';
import { TestNodes } from '../../support/nodes.ts';

/** Forwards connections, and delays each direction by `delay.ms`. */
async function delayingProxy(port: number, target: number, delay: { readonly ms: number }): Promise<void> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connectTcp({ port: target, host: '127.0.0.1', noDelay: true });
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      let earlier: Promise<unknown> = Promise.resolve();
      from.on('data', (chunk) => {
        earlier = Promise.all([earlier, pause(delay.ms)]).then(() => to.write(chunk));
      });
      from.on('error', () => {}).on('close', () => to.destroy());
    }
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
}

test('lockd status distinguishes a slow disk from a slow network', { tags: 'thorough' }, async () => {
  const cluster = await TestNodes.start(3);
  onTestFinished(() => cluster.stop());
  onTestFinished(() => void vi.restoreAllMocks());

  // The other nodes dial n3. Restart it behind a proxy, and with a disk that can be slowed down.
  const [disk, network] = [{ ms: 0 }, { ms: 0 }];
  const [inner] = (await freePorts(1)) as [number];
  const outer = Number(cluster.nodes.get('n3')?.peerAddress.split(':')[1]);
  await cluster.stopNode('n3');
  await delayingProxy(outer, inner, network);
  const recover = vi.spyOn(LogStore.prototype, 'recover');
  await cluster.startNode('n3', { listenPeer: { host: '127.0.0.1', port: inner } });
  const store = recover.mock.contexts[0] as LogStore;
  const persist = store.persist.bind(store);
  store.persist = (duty) => pause(disk.ms).then(() => persist(duty));

  const { clientUrl } = await cluster.leader();
  const client = await connect({ endpoints: [clientUrl] });
  onTestFinished(() => client.close());
  let output = '';
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => (output = String(text)) !== '');
  const status = async (...flags: string[]): Promise<string> => {
    await client.withLock('payroll', () => pause(50));
    await main(['status', '--endpoints', clientUrl, ...flags]);
    return output;
  };
  const reports = (pattern: RegExp) => until(String(pattern), async () => pattern.test(await status()));

  disk.ms = 400;
  await reports(/in term \d+\.\nSlow disk: a log write takes \d+ ms on n3\.\n$/);
  expect(output).toMatch(/ VERSION +LAG +DISK +RTT +NOTE\n/);
  await until('the same finding on the dashboard of every node', async () => {
    await status();
    const verdicts = [...cluster.nodes.values()].map((node) => verdictOf(node.status()));
    return verdicts.every(({ sentences }) => /Slow disk: .* on n3/.test(sentences.join()));
  });
  // The lag is unknown until n3 has acknowledged an entry since its restart.
  await reports(new RegExp(`^n3 .* ${VERSION} +\\d+ +\\d{2,} ms +\\S+ ms$`, 'm'));
  await until('a lag', async () => (JSON.parse(await status('-o', 'json')) as ClusterStatus).nodes[2]?.lag !== 0);

  disk.ms = 0;
  network.ms = 150;
  await reports(
    /in term \d+\.\nSlow network: a round trip takes \d+ ms between n1 and n3, \d+ ms between n2 and n3\.\n$/,
  );
  const { nodes } = JSON.parse(await status('-o', 'json')) as ClusterStatus;
  expect(nodes[2]?.roundTripMs).toBeGreaterThan(nodes[2]?.syncMs as number);
});

test('lockd status attributes a delayed event loop to the CPU, not to the disk or the network', () => {
  const nodes = [
    { name: 'n1', eventLoopDelayMs: 0, syncMs: 1, roundTrips: { n2: 210 } },
    { name: 'n2', eventLoopDelayMs: 200, syncMs: 230, roundTrips: { n1: 190 } },
  ] as unknown as StatusRow[];
  expect(describeSlowness(nodes)).toEqual(['Busy CPU: the event loop is delayed by 200 ms on n2.']);
});

test('lockd status shows dashes for a node that reports no latency measurements', () => {
  const unknown = { version: null, lag: null, syncMs: null, roundTripMs: null, roundTrips: null, reason: null };
  const nodes = [{ name: 'n1', reachable: true, client: 'ws://a', ...unknown }] as unknown as StatusRow[];
  expect(describeStatus({ leader: 'n1', term: 1, clusterId: 'c', nodes })).toMatch(/ws:\/\/a +- +- +- +-\n/);
});

test.each([
  ['leader stalled stalled', 'n2, n3'],
  ['leader stalled down', 'n2'],
  ['leader stalled follower', undefined],
  ['leader stalled hidden', undefined],
  ['leader stalled follower down', undefined],
  ['leader stalled learner', 'n2'],
])(
  'lockd status reports that grants have stopped only if a quorum needs a stalled disk (nodes: %s)',
  (kinds, names) => {
    // Only the leader reaches a hidden node.
    const peers = kinds.split(' ').flatMap((kind, at) => (kind === 'down' ? [] : `n${at + 1}`));
    const nodes = kinds.split(' ').map((kind, at) => {
      const reachable = kind !== 'down' && kind !== 'hidden';
      const role = !reachable ? null : kind === 'stalled' ? 'follower' : kind;
      const conditions = kind === 'stalled' ? [condition('disk-stalled', 'a log write is pending')] : [];
      const unknown = { version: null, lag: null, syncMs: null, roundTripMs: null, roundTrips: null, reason: null };
      return { name: `n${at + 1}`, client: 'ws://a', reachable, role, peers, conditions, ...unknown };
    }) as unknown as StatusRow[];
    const text = describeStatus({ leader: 'n1', term: 1, clusterId: 'c', nodes });
    expect(/Locks cannot be granted: .* stalled on (.*)\./.exec(text)?.[1]).toBe(names);
  },
);
