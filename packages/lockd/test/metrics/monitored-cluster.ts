import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect, type LockClient } from '@lockd/client';
import { SUBPROTOCOL_MSGPACK } from '@lockd/client/protocol';
import { type Chance, SimulatedProcess } from '@lockd/raft/testing';
import { ClusterNode } from '../../src/testing/cluster-node.ts';
import { Internet } from '../../src/testing/internet.ts';
import { ClientClock, clientRandom, simulatedTransport } from '../../src/testing/sdk-parts.ts';
import { clientUrlOf } from '../../src/testing/simulated-node.ts';
import { VirtualTime } from '../../src/testing/virtual-time.ts';

const RULES = fileURLToPath(new URL('../../../../deploy/prometheus-alerts.yaml', import.meta.url));
const USED_METRICS = new Set(readFileSync(RULES, 'utf8').match(/\b(lockd_\w+|up)\b/g));
const NETWORK = { minDelayUs: 100, maxDelayUs: 1000, retransmitPerMille: 0, extraDelayUs: 0 };
/** The time between two values of a series in promtool's input. */
const SLOT_SECONDS = 5;

export interface Application {
  readonly locks: LockClient;
  /** Never resolves after a crash. */
  readonly sleep: (seconds: number) => Promise<void>;
  readonly crash: () => void;
}

/** A test of promtool: the result of a PromQL expression at one time. */
export interface Query {
  readonly expr: string;
  readonly eval_time: string;
  readonly exp_samples: readonly { readonly labels: string; readonly value: number }[];
}

/** Nodes and applications in virtual time, with a record of what Prometheus would scrape. Times are in seconds. */
export class MonitoredCluster {
  readonly chance: Chance;
  readonly nodes: readonly ClusterNode[];
  readonly #time = new VirtualTime();
  readonly #internet: Internet;
  readonly #names: readonly string[];
  readonly #clock: ClientClock;
  readonly #series = new Map<string, (string | undefined)[]>();
  #applicationCount = 0;

  constructor(chance: Chance, size: number) {
    const time = this.#time;
    const internet = new Internet(time, chance.split('network'), NETWORK, { add: () => {} });
    const names = Array.from({ length: size }, (_, at) => `n${at + 1}`);
    this.chance = chance;
    this.#internet = internet;
    this.#names = names;
    this.#clock = new ClientClock(time, new SimulatedProcess('clock', time, { originMs: 0, ratePpm: 0 }));
    const wallMs = (): number => this.#clock.now().wallMs;
    const seed = chance.below(1_000_000_000);
    const parts = { time, internet, seed, names, wallMs, clusterLevel: undefined, tableBudgetBytes: 200_000 };
    this.nodes = names.map((name) => new ClusterNode(name, parts));
  }

  get now(): number {
    return this.#time.nowUs / 1_000_000;
  }

  sleep(seconds: number): Promise<void> {
    return new Promise((resolve) => this.#clock.after(1000 * seconds, resolve));
  }

  /** Runs a script beside the others. If it throws, `run` rejects. */
  spawn(script: () => Promise<unknown>): void {
    script().catch((error: unknown) => this.#time.fail(error));
  }

  async startApplication(): Promise<Application> {
    const host = `application-${++this.#applicationCount}`;
    const process = new SimulatedProcess(host, this.#time, { originMs: 0, ratePpm: 0 });
    const clock = Object.assign(new ClientClock(this.#time, process), { now: () => this.#clock.now() });
    const locks = await connect({
      endpoints: this.#names.map(clientUrlOf),
      transport: simulatedTransport(this.#internet, { host, process, usesPromises: true }, [SUBPROTOCOL_MSGPACK]),
      clock,
      random: clientRandom(this.chance.split(host)),
      background: true,
    });
    return {
      locks,
      sleep: (seconds) => new Promise((resolve) => clock.after(1000 * seconds, resolve)),
      crash: () => {
        process.die();
        this.#internet.ended(process, 'closed');
      },
    };
  }

  /** Starts the nodes and the script, scrapes at one of the `intervals`, and abandons all at the time `end`. */
  async run(end: number, intervals: readonly number[], script: () => Promise<unknown>): Promise<void> {
    const interval = this.chance.pick(intervals);
    for (const [at, node] of this.nodes.entries()) {
      node.start();
      this.spawn(() => this.#scrape(node, `job="lockd",instance="${this.#names[at]}"`, interval));
    }
    // A new cluster raises its level at once only if no client has connected, and schedules need that level.
    this.spawn(() => this.sleep(10).then(script));
    await this.#time.pass(1000 * end);
  }

  /** Evaluates the shipped rules on the scraped metrics. Returns promtool's report if a query has another result. */
  mismatches(queries: readonly Query[]): string {
    const input_series = [...this.#series].map(([series, values]) => ({
      series,
      values: Array.from(values, (value = '_') => value).join(' '),
    }));
    const tests = [{ interval: `${SLOT_SECONDS}s`, input_series, promql_expr_test: queries }];
    // With 20 s, most evaluations fall between the steps of the rules' subqueries, as real ones do.
    const evaluation_interval = this.chance.pick(['20s', '30s', '60s']);
    const folder = mkdtempSync(join(tmpdir(), 'lockd-incident-'));
    try {
      const file = join(folder, 'test.json');
      writeFileSync(file, JSON.stringify({ rule_files: [RULES], evaluation_interval, tests }));
      const { status, stdout, stderr, error } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
      return status === 0 ? '' : `${error ?? ''}${stdout}${stderr}`.replace(/\n+/g, '\n');
    } finally {
      rmSync(folder, { recursive: true });
    }
  }

  /** Like Prometheus, gives each target its own phase, and marks a series as stale when a scrape lacks it. */
  async #scrape(node: ClusterNode, target: string, interval: number): Promise<void> {
    await this.sleep(SLOT_SECONDS * this.chance.between(1, interval / SLOT_SECONDS));
    let previous: string[] = [];
    for (;;) {
      const text = node.service === undefined ? 'up 0' : `${node.service.metrics()}\nup 1`;
      const samples = new Map<string, string>();
      for (const [, name = '', labels = '', value = ''] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm))
        if (USED_METRICS.has(name)) samples.set(`${name}{${target},${labels}}`, value);
      for (const series of [...previous, ...samples.keys()]) {
        const values = this.#series.get(series) ?? [];
        values[Math.round(this.now / SLOT_SECONDS)] = samples.get(series) ?? 'stale';
        this.#series.set(series, values);
      }
      previous = [...samples.keys()];
      await this.sleep(interval);
    }
  }
}
