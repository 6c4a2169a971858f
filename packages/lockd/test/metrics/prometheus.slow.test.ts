/** Checks the alert rules and the dashboard in deploy/ with promtool, and with a Prometheus that scrapes real nodes. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { connect } from '@lockd/client';
import { freePorts, lockd, neighbouringPorts, until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { TestCluster } from '../../src/testing/test-cluster.ts';
import { canSign, pemIn, TestAuthority } from '../support/certificates.ts';
import { builtPackage } from '../support/embedded.ts';
import { TestNodes } from '../support/nodes.ts';

const pathOf = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const RULES = pathOf('../../../../deploy/prometheus-alerts.yaml');
const DASHBOARD = pathOf('../../../../deploy/grafana-dashboard.json');
const RULE_TESTS = pathOf('alerts.test.yaml');
const hasTools = canSign && spawnSync('promtool', ['--version']).status === 0;

interface Dashboard {
  readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
}

interface Rule {
  readonly name: string;
  readonly query: string;
  readonly duration: number;
}

function promtool(...args: string[]): string {
  const { status, stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' });
  return status === 0 ? 'ok' : stdout + stderr;
}

/** Grafana's variable is empty if no series has the label. */
function dashboardQueries(namespace: string): string[] {
  const { panels } = JSON.parse(readFileSync(DASHBOARD, 'utf8')) as Dashboard;
  return panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }) =>
      expr.replaceAll('$job', 'lockd').replaceAll('$namespace', namespace).replaceAll('$__rate_interval', '1m'),
    );
}

/** Starts Prometheus with the shipped rules. Returns a function that calls its HTTP API. */
async function startPrometheus(folder: string, jobs: object[]): Promise<<Data>(path: string) => Promise<Data>> {
  const configuration = { global: { scrape_interval: '1s' }, rule_files: [RULES], scrape_configs: jobs };
  writeFileSync(join(folder, 'prometheus.yaml'), JSON.stringify(configuration));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = ['--config.file=prometheus.yaml', '--storage.tsdb.path=data', `--web.listen-address=${address}`];
  const child = spawn('prometheus', flags, { cwd: folder, stdio: 'ignore' });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
  });
  await until('Prometheus', async () => (await fetch(`http://${address}/-/ready`).catch(() => undefined))?.ok);
  return async <Data>(path: string) => {
    const { data, error } = (await (await fetch(`http://${address}/api/v1/${path}`)).json()) as Record<string, unknown>;
    expect(error).toBeUndefined();
    return data as Data;
  };
}

describe.runIf(hasTools)('if Prometheus and openssl are installed', () => {
  test('promtool accepts the shipped Prometheus alert rules, and every alert fires in a unit test', () => {
    expect(promtool('check', 'rules', '--lint-fatal', RULES)).toBe('ok');
    expect(promtool('test', 'rules', RULE_TESTS)).toBe('ok');
    const alerts = readFileSync(RULES, 'utf8').match(/(?<=alert: )\w+/g) ?? [];
    const tested = readFileSync(RULE_TESTS, 'utf8').match(/(?<=alertname=")\w+/g) ?? [];
    expect(new Set(tested)).toEqual(new Set(alerts));
  }, 240_000);

  test('every aggregation and join of the rules keeps the clusters of a job apart', () => {
    const groupings = readFileSync(RULES, 'utf8').match(/\b(by|on) \([^)]*/g) ?? [];
    expect(new Set(groupings.map((grouping) => grouping.slice(4).split(', ', 2).join()))).toEqual(
      new Set(['job,namespace']),
    );
  });

  test.each([
    ['production', 0],
    ['staging', 1],
    ['', 2],
  ])('for the namespace %j, the dashboard selects only its series, and shows %i leaders', (namespace, value) => {
    const folder = mkdtempSync(join(tmpdir(), 'lockd-prometheus-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const queries = dashboardQueries(namespace);
    const input = [
      'up{job="lockd", namespace="production"}',
      'lockd_raft_is_leader{job="lockd", namespace="staging"}',
      'lockd_raft_is_leader{job="lockd", instance="a"}',
      'lockd_raft_is_leader{job="lockd", instance="b"}',
    ].map((series) => ({ series, values: '1' }));
    const leaders = { expr: queries[0], exp_samples: [{ labels: '{}', value }] };
    const tests = [{ interval: '15s', input_series: input, promql_expr_test: [leaders] }];
    writeFileSync(join(folder, 'test.yaml'), JSON.stringify({ tests }));
    expect(promtool('test', 'rules', join(folder, 'test.yaml'))).toBe('ok');
    const selectors = queries.join().match(/\b(lockd_\w+|up)\b(\{.*?\})?/g);
    expect(selectors?.filter((selector) => !selector.includes(`namespace="${namespace}"`))).toEqual([]);
  });

  test('healthy schedules raise no alert, and a failing, a hung and a dead one raise theirs across a failover', async () => {
    const { cluster, metrics, nodes } = await TestCluster.open();
    const folder = mkdtempSync(join(tmpdir(), 'lockd-prometheus-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    onTestFinished(() => cluster.close());
    await cluster.setDate('2027-03-01T02:59:30Z');
    const client = await cluster.connect({ sessionTtl: '24h' });
    const series = new Map<string, string[]>();
    const scrapeFor = async (minutes: number): Promise<void> => {
      for (let scrape = 0; scrape < 4 * minutes; scrape++) {
        await cluster.advance('15s');
        for (const [at, text] of metrics().entries())
          for (const state of ['stuck', 'overdue', 'failed', 'ok']) {
            const name = `lockd_schedules{job="lockd", instance="${nodes[at]}", state="${state}"}`;
            const value = new RegExp(`^lockd_schedules\\{state="${state}"\\} (\\d+)`, 'm').exec(text)?.[1];
            series.set(name, [...(series.get(name) ?? []), value ?? 'stale']);
          }
      }
    };
    const frequent = client.schedule('every-second', '* * * * * *', () => {});
    client.schedule('nightly', '0 3 * * *', { timeZone: 'UTC' }, () => {});
    client.schedule('long', '* * * * * *', { maxHold: '2h' }, () => cluster.sleep('390s'));
    await scrapeFor(7);

    client.schedule('failing', '* * * * *', { onError: () => {} }, () => Promise.reject(new Error('no database')));
    client.schedule('hung', '* * * * * *', () => new Promise(() => {}));
    await frequent.stop();
    await cluster.advance('15s');
    await cluster.setDate('2027-03-01T04:07:30Z');
    await scrapeFor(3);
    await cluster.killLeader();
    await scrapeFor(3);
    const listed = (await client.listSchedules()).map(({ name, state }) => `${name} ${state}`);
    expect(listed).toEqual(['hung stuck', 'every-second overdue', 'failing failed', 'long ok', 'nightly ok']);
    expect(metrics().join()).not.toContain('nightly');

    const firing = ['Stuck', 'Overdue', 'Failed'].map((each) => ({
      labels: `{alertname="LockdSchedule${each}"}`,
      value: 1,
    }));
    const checks = [
      { expr: 'count_over_time(ALERTS[1h])', eval_time: '6m45s', exp_samples: [] },
      { expr: 'max(lockd_schedules{state="ok"})', eval_time: '6m45s', exp_samples: [{ labels: '{}', value: 3 }] },
      { expr: 'ALERTS{alertstate="firing"}', eval_time: '11m45s', exp_samples: [] },
      { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: '12m45s', exp_samples: firing },
    ];
    const input = [...series].map(([name, values]) => ({ series: name, values: values.join(' ') }));
    const tests = [{ interval: '15s', input_series: input, promql_expr_test: checks }];
    writeFileSync(
      join(folder, 'test.yaml'),
      JSON.stringify({ rule_files: [RULES], evaluation_interval: '15s', tests }),
    );
    expect(promtool('test', 'rules', join(folder, 'test.yaml'))).toBe('ok');
  }, 240_000);

  test('every dashboard query and alert expression returns data from real nodes or an embedded instance', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'lockd-prometheus-'));
    const authority = new TestAuthority();
    const files = authority.sign('node');
    const cluster = await TestNodes.start(3, { clientTls: files, peerTls: files });
    const endpoints = [...cluster.nodes.values()].map(({ clientUrl }) => clientUrl);
    const client = await connect({ endpoints, tls: pemIn(files) });
    const port = await neighbouringPorts(101);
    const { embed } = await builtPackage();
    // An embedded instance runs no node before `lockd init`, so this also covers the metrics of that state.
    const instance = await embed({ peers: '127.0.0.1', port, secret: 's'.repeat(32), dataDir: join(folder, 'embed') });
    onTestFinished(async () => {
      await instance.close();
      await client.close();
      await cluster.stop();
      authority.remove();
      rmSync(folder, { recursive: true, force: true });
    });
    const access = ['--endpoints', endpoints.join(), '--tls-ca', files.ca, '--tls-cert', files.cert];
    expect(await lockd('backup', join(folder, 'backup'), ...access, '--tls-key', files.key)).toMatchObject({ code: 0 });
    const ask = await startPrometheus(folder, [
      {
        job_name: 'lockd',
        scheme: 'https',
        tls_config: { ca_file: files.ca, cert_file: files.cert, key_file: files.key },
        static_configs: [{ targets: endpoints.map((endpoint) => new URL(endpoint).host) }],
      },
      {
        job_name: 'lockd-embedded',
        scheme: 'https',
        tls_config: { insecure_skip_verify: true },
        static_configs: [{ targets: [`127.0.0.1:${port}`] }],
      },
    ]);

    const { groups } = await ask<{ groups: { rules: Rule[] }[] }>('rules');
    const rules = groups.flatMap((group) => group.rules);
    expect(rules.filter(({ duration }) => duration === 0)).toEqual([]);
    // Add PromQL's `bool` to each rule's last comparison, and to those before an `and`, so that it returns 0 instead of
    // nothing for a healthy node.
    const conditions = rules
      // Skip this alert: only instances in Kubernetes export the metric that it uses.
      .filter(({ name }) => name !== 'LockdClusterCreated')
      .map(({ query }) => query.replace(/^(.*) (==|<|>) /, '$1 $2 bool ').replace(/ > (?=\S+ and )/g, ' > bool '));
    const queries = dashboardQueries('');
    expect(Math.min(conditions.length, queries.length)).toBeGreaterThan(15);

    const hasData = async (query: string): Promise<boolean> => {
      const { result } = await ask<{ result: { value: [number, string] }[] }>(
        `query?query=${encodeURIComponent(query)}`,
      );
      return result.some(({ value: [, value] }) => value !== 'NaN');
    };
    expect(await hasData('lockd_unknown')).toBe(false);
    let empty = [...conditions, ...queries];
    const stillEmpty = async (): Promise<string[]> => {
      await Promise.all([1, 2].map(() => client.withLock('payroll', () => pause(20))));
      const answers = await Promise.all(empty.map(hasData));
      return (empty = empty.filter((_, at) => answers[at] !== true));
    };
    await expect.poll(stillEmpty, { timeout: 120_000, interval: 500 }).toEqual([]);
    expect(JSON.stringify(await ask('series?match[]={job="lockd"}'))).not.toContain('payroll');
  }, 240_000);
});
