import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { LOCKD_BIN, LOCKD_FROM_SOURCES, WAIT_MS, waitFor, within } from '@lockd/testkit';
import type { Exemption } from '../checker/exemptions.ts';
import type { Verdict } from '../checker/verdict.ts';
import { every, monotonicNs, sleep, wallMs } from '../clock.ts';
import { Cluster, type ClusterEvent, nodeNames } from '../cluster/cluster.ts';
import { FakeClock, fakeTimeLibrary } from '../cluster/fake-clock.ts';
import { Namespaces, namespaceProblem } from '../cluster/namespaces.ts';
import { Network } from '../cluster/network.ts';
import { emptyDirectory } from '../cluster/run-directory.ts';
import { mountSmallVolume } from '../nemesis/disk-faults.ts';
import type { Fault, FaultContext, FaultRecord } from '../nemesis/fault.ts';
import { chooseFaults, runNemesis } from '../nemesis/nemesis.ts';
import { Random } from '../random.ts';
import { ClientPool } from './client-pool.ts';
import { Collector } from './collector.ts';
import { defaultTtlMs, type JepsenOptions, workloadsOf } from './options.ts';
import { preloadOf } from './planted-bugs.ts';
import { judgeRun } from './run-checks.ts';
import { StartTimeout } from './start-timeout.ts';
import { Store } from './store.ts';
import { type Enough, ESSENTIAL_FAULTS, isEnough, judgedTooLittle } from './thresholds.ts';

/**
 * Bounds of the recovery phase: the time without faults at the end of a run. It lasts until every client has been
 * served.
 */
const RECOVERY_PHASE_MIN_MS = 3000;
const RECOVERY_PHASE_MAX_MS = 15_000;
/** How long a fault may disturb clients after it was healed. */
const AFTERMATH_MS = 1000;
/**
 * If a run has too little activity at its end, it continues for at most this fraction of its length, or for
 * `OVERTIME_MIN_MS` if that is longer. Faults take longer on a busy machine.
 */
const OVERTIME = 0.25;
const OVERTIME_MIN_MS = 30_000;

export interface RunResult {
  readonly options: JepsenOptions;
  readonly command: string;
  readonly directory: string;
  readonly verdicts: readonly Verdict[];
  /** Descriptions of the minimum amounts of activity that the run did not reach. Empty if the run is conclusive. */
  readonly missing: readonly string[];
  /** Faults that cannot be injected on this machine, with the reason. */
  readonly skipped: readonly { readonly kind: string; readonly why: string }[];
  readonly collector: Collector;
  readonly faults: readonly FaultRecord[];
  readonly events: readonly ClusterEvent[];
  readonly startNs: number;
  readonly endNs: number;
  readonly exitCode: 0 | 1 | 2;
}

/**
 * Runs the whole test. `print` receives progress messages. When the promise settles, all started processes have ended.
 */
export async function runJepsen(options: JepsenOptions, print: (line: string) => void): Promise<RunResult> {
  const command = commandOf(options);
  const directory = directoryOf(options);
  const { seed, ttlMs } = options;

  const network = new Network(Random.split(seed, 'network'));
  const volumeDirectory = join(directory, 'small-volume');
  mkdirSync(volumeDirectory, { recursive: true });
  const chosen = chooseFaults(options.faults, options.isEmbedded);
  const volume = chosen.some(({ kind }) => kind === 'disk-full') ? mountSmallVolume(volumeDirectory) : undefined;
  const smallVolume = volume === undefined ? undefined : { node: `n${options.nodes}`, directory: volumeDirectory };
  const wantsPackets = chosen.some(({ kind }) => kind === 'packet-loss');
  const packetProblem = wantsPackets ? (namespaceProblem() ?? '') : '';
  const namespaces =
    wantsPackets && packetProblem === ''
      ? new Namespaces(nodeNames(options.nodes), new Random(process.pid * 104_729 + (wallMs() % 1_000_000)))
      : undefined;
  const library = chosen.some(({ kind }) => kind.endsWith('clock-jump')) ? fakeTimeLibrary() : undefined;
  const clocks = join(directory, 'clocks');
  if (library !== undefined) mkdirSync(clocks, { recursive: true });
  const clockFor = (name: string): FakeClock | undefined =>
    library === undefined ? undefined : new FakeClock(library, join(clocks, name));
  const bin = options.planted === undefined ? LOCKD_BIN : LOCKD_FROM_SOURCES;
  const cluster = await Cluster[options.isEmbedded ? 'createEmbedded' : 'create'](network, {
    nodes: options.nodes,
    bin,
    directory: join(directory, 'nodes'),
    electionTimeoutMs: options.electionTimeoutMs,
    random: new Random(process.pid * 7919 + (wallMs() % 1_000_000)),
    clockFor,
    namespaces,
    preload: preloadOf(options.planted),
    dataDirs: new Map(smallVolume === undefined ? [] : [[smallVolume.node, join(volumeDirectory, 'data')]]),
  });
  const collector = new Collector(directory);
  const troubles: string[] = [];
  for (const node of cluster.everyone.map((name) => cluster.node(name))) {
    node.onUnexpectedExit = (code, signal) =>
      troubles.push(`${node.spec.name} exited unexpectedly (code ${code}, signal ${signal}): see ${node.spec.logFile}`);
  }

  const stores = new Store();
  const clients = new ClientPool(cluster, collector, stores, options, troubles, clockFor);
  const records: FaultRecord[] = [];
  const spans: Pick<FaultRecord, 'track' | 'target' | 'startNs' | 'endNs'>[] = [];
  const startNs = monotonicNs();
  const atSeconds = (): string => `${((monotonicNs() - startNs) / 1e9).toFixed(0).padStart(4)} s`;
  let skipped: { kind: string; why: string }[] = [];
  let frozenUnfencedHolders = 0;
  let leftovers: readonly string[] | undefined;
  let silentClients: string[] = [];
  const recoveryExemptions: Exemption[] = [];
  let faults: readonly Fault[] = [];
  const stored = new Map<string, readonly string[]>();
  let beginNs = startNs;
  try {
    await stores.start();
    await cluster.start();
    if (!(await cluster.waitForHealth(WAIT_MS)))
      throw new StartTimeout(`all nodes to follow one leader (${cluster.describeRoles()}; logs in ${directory})`);
    print(`${atSeconds()}  ${options.nodes} nodes run, ${cluster.leader()?.name} leads`);
    await clients.start();
    beginNs = monotonicNs();

    const ending = new AbortController();
    const context: FaultContext = {
      cluster,
      ttlMs,
      victims: () => clients.alive.filter(({ isReady, isPaused }) => isReady && !isPaused),
      holderAtWork: (timeoutMs) => clients.holderAtWork(timeoutMs, ending.signal),
      writesByOthers: (client) => stores.writesByOthers(client),
      isAtWork: (client) => stores.isAtWork(client),
      signal: ending.signal,
      hasFakeClocks: library !== undefined,
      packets: namespaces ?? packetProblem,
      smallVolume,
    };
    skipped = chosen.flatMap((fault) => {
      const why =
        fault.unavailable?.(context) ??
        (fault.kind === 'freeze-holder' && !clients.hasSets
          ? 'neither the fenced nor the unfenced set is in the workload'
          : undefined);
      return why === undefined ? [] : [{ kind: fault.kind, why }];
    });
    for (const { kind, why } of skipped) print(`        ${kind} is skipped: ${why}`);
    faults = chosen.filter(({ kind }) => !skipped.some((skip) => skip.kind === kind));

    let current = new Map<string, string>();
    const stopProgress = every(5000, () => {
      const leaderNow = cluster.leader();
      print(
        `${atSeconds()}  ${collector.operationCount} operations, ${records.filter(({ worked }) => worked).length} faults worked of ${records.length}, ` +
          `${leaderNow === undefined ? 'no leader' : `${leaderNow.name} leads in term ${leaderNow.term}`}${current.size === 0 ? '' : `; now ${[...current.values()].join(' and ')}`}`,
      );
    });
    const nemesis = runNemesis({
      context,
      faults,
      opening: ESSENTIAL_FAULTS,
      seed,
      onOver: (span) => spans.push(span),
      onBegin: (fault) => (current = new Map(current).set(fault.track, fault.kind)),
      onFault: (record) => {
        records.push(record);
        current = new Map([...current].filter(([track]) => track !== record.track));
        if (record.kind === 'freeze-holder' && record.worked && clients.lastFrozenSet === 'unfenced')
          frozenUnfencedHolders++;
        if (!record.worked)
          print(`${atSeconds()}  ${record.kind} on ${record.target} did not work: ${record.evidence}`);
      },
      onTrouble: (text) => {
        troubles.push(text);
        print(`${atSeconds()}  TROUBLE ${text}`);
      },
    });
    await sleep(options.seconds * 1000);
    const enoughNow = (): Enough => isEnough(options.seconds, collector.operationCount, faults, records, clients.share);
    const lacking = enoughNow().missing;
    if (lacking.length > 0) {
      const forMs = Math.max(options.seconds * 1000 * OVERTIME, OVERTIME_MIN_MS);
      print(`${atSeconds()}  continues for up to ${Math.round(forMs / 1000)} s: ${lacking.join(', ')}`);
      await waitFor(() => enoughNow().isEnough, forMs, 100);
    }
    ending.abort();
    await nemesis;

    // All faults are over, so every client must be served again.
    for (const client of clients.alive) if (client.isPaused) client.resume();
    network.heal();
    if (!(await cluster.waitForHealth(20_000)))
      troubles.push('20 s after the last fault the cluster was not whole again');
    if (faults.length > 0)
      recoveryExemptions.push(...(await leaveHoldersBehind(clients, Random.split(seed, 'calm'), ttlMs)));
    await sleep(ttlMs + 1000);
    const recoveryPhaseNs = monotonicNs();
    const unserved = (): string[] =>
      clients.alive
        .filter(({ name, isReady }) => !isReady || (collector.lastOperationNs.get(name) ?? 0) < recoveryPhaseNs)
        .map(({ name }) => name);
    await sleep(RECOVERY_PHASE_MIN_MS);
    await waitFor(() => unserved().length === 0, RECOVERY_PHASE_MAX_MS - RECOVERY_PHASE_MIN_MS);
    silentClients = unserved();
    stopProgress();
    print(`${atSeconds()}  faults are over; ending the clients`);
    await clients.stop();
    for (const set of ['fenced', 'unfenced']) {
      const values = await stores.read(set);
      if (values !== undefined && values.length > 0) stored.set(set, values);
    }
    leftovers = await leftoverNames(cluster, ttlMs);
  } finally {
    clients.killAll();
    await cluster.stop();
    stores.stop();
    volume?.unmount();
    namespaces?.close();
  }
  collector.completeThefts();
  await collector.close();
  const endNs = monotonicNs();

  print(`${atSeconds()}  judging ${collector.lines.length} lines of history`);
  const verdicts = judgeRun({
    collector,
    expiry: {
      ttlNs: ttlMs * 1e6,
      leadersSinceNs: cluster.events.filter(({ status }) => status?.role === 'leader').map(({ atNs }) => atNs),
      exemptions: spans
        .map(({ startNs: fromNs, endNs: toNs, track, target }) => ({
          fromNs,
          toNs: toNs + AFTERMATH_MS * 1e6,
          ...(track === 'client' ? { client: target } : {}),
        }))
        .concat(recoveryExemptions),
    },
    stored,
    frozenUnfencedHolders,
    leftovers,
    silentClients,
    troubles,
  });
  const enough = isEnough(options.seconds, collector.operationCount, faults, records, clients.share);
  const missing = [
    ...enough.missing,
    ...judgedTooLittle(options, verdicts),
    ...verdicts.filter(({ outcome }) => outcome === 'undecided').map(({ check, summary }) => `${check}: ${summary}`),
  ];
  const exitCode = verdicts.some(({ outcome }) => outcome === 'fail') ? 1 : missing.length > 0 ? 2 : 0;
  return {
    options,
    command,
    directory,
    verdicts,
    missing,
    skipped,
    collector,
    faults: records,
    events: cluster.events,
    startNs: beginNs,
    endNs,
    exitCode,
  };
}

/** Creates the directory of a run. */
export function directoryOf(options: JepsenOptions): string {
  return emptyDirectory(
    options.out ??
      join('jepsen-out', `${new Date(wallMs()).toISOString().replaceAll(/[:.]/g, '-')}-seed-${options.seed}`),
  );
}

/** The command that repeats a run. */
export function commandOf(options: JepsenOptions): string {
  const parts = [`--seconds ${options.seconds}`, `--nodes ${options.nodes}`, `--seed ${options.seed}`];
  if (options.setup !== undefined) parts.unshift(`--setup ${options.setup}`);
  if (options.isEmbedded) parts.push('--embedded');
  if (options.planted !== undefined) parts.push(`--planted ${options.planted}`);
  if (options.faults.join() !== 'all') parts.push(`--faults ${options.faults.join(',')}`);
  if (options.workloads.length < workloadsOf(options.isEmbedded).length)
    parts.push(`--workload ${options.workloads.join(',')}`);
  if (options.clients !== 4) parts.push(`--clients ${options.clients}`);
  if (options.ttlMs !== defaultTtlMs(options.setup)) parts.push(`--ttl ${options.ttlMs}`);
  if (options.electionTimeoutMs !== 500) parts.push(`--election-timeout ${options.electionTimeoutMs}`);
  return `npm run jepsen -- ${parts.join(' ')}`;
}

/**
 * Kills one client and freezes another while all nodes are healthy, so that the expiry check can be strict: their locks
 * must be freed in time. Resolves to the exemptions for the frozen client.
 */
async function leaveHoldersBehind(clients: ClientPool, random: Random, ttlMs: number): Promise<readonly Exemption[]> {
  // Wait first, so that the last session renewals of both clients are unaffected by earlier faults.
  await sleep(AFTERMATH_MS + ttlMs / 2);
  const fromNs = monotonicNs();
  const [dying, frozen] = random.shuffle(clients.alive.filter(({ isReady }) => isReady));
  await dying?.killAndReplace();
  if (frozen === undefined) return [];
  await frozen.pause();
  await sleep(ttlMs + 1000);
  frozen.resume();
  return [{ fromNs, toNs: monotonicNs() + AFTERMATH_MS * 1e6, client: frozen.name }];
}

/**
 * Names that are still in use when every session should be over. Empty as soon as there are none. `undefined` if the
 * names could not be read.
 */
async function leftoverNames(cluster: Cluster, ttlMs: number): Promise<readonly string[] | undefined> {
  try {
    const client = await connect({
      endpoints: cluster.names.map((name) => cluster.clientUrl(name)),
      secret: cluster.embedded?.secret,
      sessionTtl: Math.max(ttlMs, 5000),
      connectTimeout: 15_000,
    });
    try {
      let found: readonly string[] | undefined;
      const clean = await waitFor(
        async () => {
          const rows = await within(client.list(''), 5000);
          if (rows === undefined) return undefined;
          found = rows
            .filter(({ holders, waiters }) => holders.length > 0 || waiters.length > 0)
            .map(
              ({ name, holders, waiters }) =>
                `${name} is held by ${holders.map((holder) => holder.metadata?.['owner'] ?? `session ${holder.session}`).join(', ') || 'nobody'}, ${waiters.length} wait`,
            );
          return found.length === 0;
        },
        // Allow two TTLs and more, because a leader change restarts the TTL of the killed clients' sessions.
        2 * ttlMs + 10_000,
        200,
      );
      return clean === true ? [] : found;
    } finally {
      await client.close();
    }
  } catch {
    return undefined;
  }
}
