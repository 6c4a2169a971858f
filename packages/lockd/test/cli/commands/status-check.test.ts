import { until } from '@lockd/testkit';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type StatusRow } from '../../../src/cli/client/cluster-status.ts';
import { describeStatus } from '../../../src/cli/commands/status.ts';
import { judge } from '../../../src/cli/commands/status-check.ts';
import { main } from '../../../src/cli/main.ts';
import { TestNodes } from '../../support/nodes.ts';
import { skipStalls } from '../../support/stoppable-clock.ts';

beforeEach(skipStalls);

type Given = Partial<StatusRow> & { readonly hasStored?: boolean };

const HEALTHY = { reachable: true, role: 'follower', ready: true, peers: null, client: null, reason: null } as const;
const rowsOf = (nodes: readonly Given[]) =>
  nodes.map((node, index) => ({ name: `n${index + 1}`, hasStored: true, ...HEALTHY, ...node }));

test.each<[string, Given[], RegExp]>([
  ['three healthy voters', [{}, {}, {}], /^One node may stop: 3 of 3/],
  ['five voters, one down', [{}, {}, {}, {}, { reachable: false }], /^One node may stop: 4 of 5.*n5 is unreachable/],
  ['one voter', [{}], /^Do not stop/],
  ['two voters', [{}, {}], /^Do not stop/],
  ['four voters, one down', [{}, {}, {}, { reachable: false }], /^Do not stop/],
  ['a hung disk that no node has detected', [{}, { hasStored: false }, {}], /^Do not stop.*n2 has not stored/],
  ['a voter whose data directory may be a copy', [{}, {}, { role: 'joining' }], /^Do not stop.*n3 is joining/],
  ['a voter that still applies its log', [{}, {}, { ready: false }], /^Do not stop.*n3 is not ready/],
  [
    'a node whose access file is invalid',
    [
      {},
      {},
      {
        conditions: [
          { code: 'access-file-invalid', effect: 'prevents-restart', message: 'the access file is invalid' },
        ],
      },
    ],
    /^Do not stop.*n3: the access file/,
  ],
  [
    'a node that reports a problem of an unknown kind',
    [{}, {}, { conditions: [{ code: 'new', effect: 'new', message: 'new' }] }],
    /^One node may stop/,
  ],
  ['followers that reach only the leader', [{}, { peers: ['n1'] }, { peers: ['n1'] }], /^Do not stop.*without n1/],
])('lockd status --check reports whether it is safe to stop a node (cluster state: %s)', (_what, nodes, expected) => {
  const rows = rowsOf(nodes);
  const { ok, message } = judge(rows, rows as unknown as StatusRow[]);
  expect(message).toMatch(expected);
  expect(ok).toBe(message.startsWith('One node may stop'));
});

test('lockd status suggests lockd recover only if an existing cluster has lost its quorum', () => {
  const nodes = rowsOf([{}, { role: 'joining' }, { role: 'joining' }]) as unknown as StatusRow[];
  const namesRecover = (leader: string | null, clusterId: string | null): boolean =>
    describeStatus({ leader, term: 1, clusterId, nodes }).includes('lockd recover');
  expect([namesRecover(null, 'c'), namesRecover('n1', 'c'), namesRecover(null, null)]).toEqual([true, false, false]);
});

let cluster: TestNodes | undefined;
afterEach(async () => {
  vi.restoreAllMocks();
  await cluster?.stop();
});

test('lockd status --check exits with code 0 for a healthy cluster, and with 1 after a node has stopped', async () => {
  cluster = await TestNodes.start(3);
  const leader = await cluster.leader();
  let written = '';
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => (written = String(text)) !== '');
  const check = () => main(['status', '--check', '--endpoints', leader.clientUrl, '-o', 'json']);
  await until('a successful check', async () => (await check()) === 0);
  expect(JSON.parse(written)).toMatchObject({ check: { ok: true }, nodes: [{ ready: true }, {}, {}] });
  await cluster.stopNode(leader.name === 'n1' ? 'n2' : 'n1');
  expect(await check()).toBe(1);
  expect(JSON.parse(written)).toMatchObject({ check: { ok: false } });
});
