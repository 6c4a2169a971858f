/**
 * Provokes every cause of a refused request on real nodes, and checks that the status, the dashboard and the alerts
 * report it.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect, type LockClient } from '@lockd/client';
import { SUBPROTOCOL_MSGPACK } from '@lockd/client/protocol';
import { lockd, until } from '@lockd/testkit';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { verdictOf } from '../../src/dashboard/browser/health.ts';
import { instanceWarnings } from '../../src/explain/conditions.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { TABLE_LIMITS } from '../../src/lock-table/state/limits.ts';
import { NodeService } from '../../src/node/node-service.ts';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import { MemoryGuard } from '../../src/requests/memory-guard.ts';
import { REFUSAL_CAUSES } from '../../src/requests/refusals.ts';
import { accessText, tokenOf } from '../security/access-fixture.ts';
import { canSign, TestAuthority } from '../support/certificates.ts';
import { TestNodes } from '../support/nodes.ts';

const RULES = fileURLToPath(new URL('../../../../deploy/prometheus-alerts.yaml', import.meta.url));
const HAS_PROMTOOL = spawnSync('promtool', ['--version']).status === 0;
const ENTRIES = {
  billing: { use: 'billing/', quota: 300 },
  search: { use: 'search/' },
  oncall: { see: '', admin: true },
};

afterEach(() => void vi.restoreAllMocks());

async function setUp(more: object = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-conditions-'));
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const opened = vi.spyOn(NodeService, 'open');
  const cluster = await TestNodes.start(3, {
    accessFile: write('access.json', accessText(ENTRIES)),
    clientTokenFiles: [write('tokens', 'a token of the tests\n')],
    ...(!('peerTls' in more) && { peerSecret: 's'.repeat(32) }),
    ...more,
  });
  const nodes = [...cluster.nodes.values()];
  // The followers may not be connected to each other yet, and a node's last report to its peers may be from its
  // startup.
  await until('a healthy cluster', () =>
    nodes.every((node) => verdictOf(node.status()).headline.startsWith('Healthy')),
  );
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const services: NodeService[] = await Promise.all(opened.mock.results.map(({ value }) => value));
  const service = services.find(({ name }) => name === leader.name) as NodeService;
  const endpoints = nodes.map(({ clientUrl }) => clientUrl);
  const client = await connect({ endpoints, credentials: tokenOf('billing'), onReleaseError: () => {} });
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await client.close({ force: true });
    await cluster.stop();
    rmSync(folder, { recursive: true, force: true });
  });
  const status = (name: string, ...flags: string[]) =>
    lockd('status', '--endpoints', endpoints.join(), '--credentials-file', write(name, tokenOf(name)), ...flags);
  const http = (path: string, name: string | undefined, body?: object): Promise<Response> =>
    fetch(`${leader.clientUrl.replace('ws', 'http')}${path}`, {
      headers: { 'content-type': 'application/json', ...(name && { authorization: `Bearer ${tokenOf(name)}` }) },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
  const keyed = (name: string) =>
    http('/v1/acquire', 'billing', { name, key: name.replaceAll('/', '-').padEnd(32, '-'), leaseMs: 600_000 });
  const metrics = async (name?: string): Promise<string> => (await http('/metrics', name)).text();

  /** Checks with promtool that an alert fires if the leader's metrics stay as they are. */
  const expectAlert = async (alert: string, isFiring = true): Promise<void> => {
    if (!HAS_PROMTOOL) return;
    const lines = (await metrics()).match(/^(lockd_condition|lockd_raft_is_serving)\b.*/gm) ?? [];
    const series = lines.map((line) => ({ series: line.slice(0, -2), values: `${line.at(-1)}x20` }));
    const check = { expr: `group(ALERTS{alertstate="firing", alertname=~"${alert}"})`, eval_time: '20m' };
    const expected = [{ ...check, exp_samples: isFiring ? [{ labels: '{}', value: 1 }] : [] }];
    const tests = [{ interval: '1m', input_series: series, promql_expr_test: expected }];
    const file = write('rules.test.yaml', JSON.stringify({ rule_files: [RULES], tests }));
    const { stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
    expect(stdout + stderr).toContain('SUCCESS');
  };
  return { cluster, leader, follower, service, client, write, status, keyed, metrics, expectAlert };
}

type Stage = Awaited<ReturnType<typeof setUp>>;

function lower<Limits extends object>(limits: Limits, lowered: Partial<Record<keyof Limits, number>>): void {
  const before = { ...limits };
  Object.assign(limits, lowered);
  onTestFinished(() => void Object.assign(limits, before));
}

const job = (client: LockClient, key: string) => client.once('billing/job', { key, keep: '1d', wait: 0 }, () => {});
const budget = (bytes: number) => vi.spyOn(MemoryGuard.prototype, 'budgetBytes', 'get').mockReturnValue(bytes);
const REQUESTS = ['Refusing requests', 'LockdRefusesRequests'] as const;
const JOBS = ['Refusing jobs', 'LockdRefusesJobs'] as const;

/**
 * Test cases: the refusal cause, its message, the dashboard's headline, the alert's name, and a function that provokes
 * the refusal.
 */
const CAUSES: readonly (readonly [
  keyof typeof REFUSAL_CAUSES,
  string,
  string,
  string,
  (stage: Stage) => Promise<unknown>,
])[] = [
  [
    'disk-full',
    'the disk is full',
    'Refusing locks',
    'LockdMemberNotServing',
    async ({ service, client }) => {
      vi.spyOn(service.driver, 'condition').mockReturnValue('disk-full');
      for (;;) await client.acquire(`billing/${Math.random()}`, { wait: 0 });
    },
  ],
  [
    'no-memory',
    'the lock table has no room',
    'Refusing locks',
    'LockdRefusesLocks',
    ({ client }) => {
      budget(1000);
      return client.acquire('billing/1', { wait: 0 });
    },
  ],
  [
    'no-memory',
    'did not fit into the lock table',
    ...REQUESTS,
    ({ client }) => {
      budget(100_000);
      return client.acquireAll(
        Array.from({ length: 250 }, (_, at) => `billing/${at}`.padEnd(400, 'x')),
        { wait: 0 },
      );
    },
  ],
  [
    'no-record-room',
    'is at its limit of 1 completions',
    ...JOBS,
    async ({ client }) => {
      lower(TABLE_LIMITS, { maxCompletions: 1 });
      for (const key of ['a', 'b']) await job(client, key);
    },
  ],
  [
    'no-record-room',
    'the last tenth',
    ...JOBS,
    ({ client }) => {
      budget(1_000_000);
      vi.spyOn(LockTable.prototype, 'estimatedBytes', 'get').mockReturnValue(950_000);
      return job(client, 'a');
    },
  ],
  [
    'record-share',
    'jobs and latches for credential "billing"',
    ...JOBS,
    async ({ client }) => {
      lower(TABLE_LIMITS, { maxCompletions: 20 });
      for (let key = 0; key < 20; key++) await job(client, `${key}`);
    },
  ],
  [
    'quota',
    'credential "billing" were refused in the last minute: its quota',
    ...REQUESTS,
    ({ client }) => Promise.all(Array.from({ length: 301 }, (_, at) => client.acquire(`billing/${at}`, { wait: 0 }))),
  ],
  ['forbidden', 'it lacks a right', ...REQUESTS, ({ client }) => client.acquire('search/1')],
  [
    'overloaded',
    'too many requests were in flight',
    ...REQUESTS,
    async ({ client }) => {
      lower(GATEWAY_LIMITS, { maxUncommittedEntries: -1 });
      for (;;) await client.acquire(`billing/${Math.random()}`, { wait: 0 });
    },
  ],
  [
    'unacknowledged-answers',
    'has not acknowledged',
    ...REQUESTS,
    async ({ client }) => {
      const locks = await Promise.all(Array.from({ length: 20 }, (_, at) => client.acquire(`billing/${at}`)));
      vi.spyOn(MemoryGuard.prototype, 'hasRoomForAnswers').mockReturnValue(false);
      await Promise.all(locks.map((lock) => lock.release()));
    },
  ],
  [
    'pending-requests',
    'limit of pending requests',
    ...REQUESTS,
    ({ keyed }) => {
      lower(GATEWAY_LIMITS, { maxKeyedPerNode: 0 });
      return keyed('billing/1');
    },
  ],
  [
    'connection-limit',
    'its limit of connections',
    ...REQUESTS,
    ({ leader }) => {
      const { maxConnections } = GATEWAY_LIMITS;
      lower(GATEWAY_LIMITS, { maxConnections: 0 });
      const socket = new WebSocket(leader.clientUrl, SUBPROTOCOL_MSGPACK);
      // Restore the limit, because `lockd status` must be able to connect afterwards.
      return once(socket, 'close').finally(() => Object.assign(GATEWAY_LIMITS, { maxConnections }));
    },
  ],
  [
    'table-limit',
    'was at one of its limits',
    ...REQUESTS,
    ({ client }) => {
      lower(TABLE_LIMITS, { maxNames: 0 });
      return client.acquire('billing/1');
    },
  ],
];

test('every cause for which a node can refuse a request has a monitoring test case', () => {
  expect(new Set(CAUSES.map(([cause]) => cause))).toEqual(new Set(Object.keys(REFUSAL_CAUSES)));
});

describe('three nodes with an access file', { timeout: 120_000 }, () => {
  test.each(CAUSES)(
    'a refused client request is reported by lockd status, another node’s dashboard and a Prometheus alert (cause: %s, message: "%s")',
    async (_cause, text, headline, alert, refuse) => {
      const stage = await setUp();
      const { leader, follower, status } = stage;
      // Do not await the call, because the SDK retries some refused requests for a long time.
      refuse(stage).catch(() => {});
      const isRelayed = (): boolean =>
        follower
          .status()
          .memberViews?.some(({ name, refusedCount = 0 }) => name === leader.name && refusedCount > 0) === true;
      await until('the refusal', isRelayed);
      const verdict = verdictOf(follower.status());
      expect([verdict.headline, verdict.sentences.join()]).toEqual([headline, expect.stringContaining(text)]);
      expect(instanceWarnings(follower.status()).join()).toContain(text);
      expect((await status('oncall')).stdout).toContain(text);
      await stage.expectAlert(alert);
    },
  );

  test('a healthy cluster raises no alert, and lockd status --check passes with a warning after a request or an auth token was denied', async () => {
    const { client, metrics, status, expectAlert } = await setUp();
    await expectAlert('.+', false);
    await client.acquire('search/1').catch(() => {});
    await metrics('stranger');
    expect(await status('oncall', '--check')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/Warning: .*lacks a right.*a wrong auth token.*One node may stop/s),
    });
  });

  test.each([
    ['access.json', '{ "billing": ', 'the access file is invalid'],
    ['tokens', '# only a comment\n', '--client-token-file are missing or invalid'],
  ])(
    'lockd status --check fails if an invalid configuration file (%s) would keep the nodes from restarting',
    async (file, content, text) => {
      const { leader, write, status, expectAlert } = await setUp();
      write(file, content);
      await until('the condition', () => leader.status().conditions?.length === 1);
      const { code, stdout } = await status('oncall', '--check');
      expect([code, stdout.split('Do not stop a node: ')[1]]).toEqual([1, expect.stringContaining(text)]);
      expect(verdictOf(leader.status()).headline).toBe('Needs attention');
      expect(leader.status().isReady).toBe(true);
      await expectAlert('LockdCannotRestart');
    },
  );

  test.runIf(canSign)(
    'lockd status --check fails if a broken certificate key would keep the nodes from restarting, and the warning clears after a repair',
    async () => {
      const authority = new TestAuthority();
      onTestFinished(() => authority.remove());
      const peerTls = authority.sign('node');
      const { cluster, status } = await setUp({ peerTls });
      const haveConditions = (count: number) => () =>
        [...cluster.nodes.values()].every((node) => node.status().conditions?.length === count);
      const key = readFileSync(peerTls.key);
      writeFileSync(peerTls.key, 'half of a key');
      await until('the condition', haveConditions(1));
      expect(await status('oncall', '--check')).toMatchObject({
        code: 1,
        stdout: expect.stringContaining('--peer-tls-*'),
      });
      writeFileSync(peerTls.key, key);
      await until('the repair', haveConditions(0));
    },
  );

  test('the dashboard and an alert report that one node has a different access file', async () => {
    const { cluster, leader, follower, write, expectAlert } = await setUp();
    await cluster.stopNode(follower.name);
    await cluster.startNode(follower.name, { accessFile: write('other.json', accessText({ billing: { use: '' } })) });
    await until('the verdict', () =>
      verdictOf(leader.status()).sentences.join().includes('n1, n2, n3: the access files'),
    );
    await expectAlert('LockdNodeWarning');
  });

  test('lockd status shows the caller’s own quota usage, and hides the usage of other credentials', async () => {
    const { client, keyed, status, metrics } = await setUp();
    await job(client, 'a');
    for (let at = 0; at < 5; at++) await client.acquire(`billing/${at}`);
    for (let at = 0; at < 295; at += 59)
      await Promise.all(Array.from({ length: 59 }, (_, more) => keyed(`billing/keyed/${at + more}`)));
    expect((await keyed('billing/more')).status).toBe(503);

    const own = (await status('billing')).stdout;
    expect(own).toMatch(/^CREDENTIAL +QUOTA +USED +BY SESSIONS +BY KEYED LOCKS +RECORDS/m);
    expect(own).toMatch(/^billing \(in use\) +300 +300 +5 +295 +1 /m);
    expect(own).toContain('its quota is used up');
    expect(own).not.toContain('search');
    expect((await status('search', '-o', 'json')).stdout).not.toContain('billing');
    expect((await status('oncall')).stdout).toMatch(/^billing +300 .*^search +- +0 /ms);

    expect(await metrics('oncall')).toContain('lockd_credential_keyed_locks{credential="billing"} 295\n');
    expect(await metrics('search')).toContain('lockd_credential_records{credential="search"} 0\n');
    for (const name of ['search', 'nobody', undefined]) expect(await metrics(name)).not.toContain('billing');
  });
});
