import { waitFor } from '@lockd/testkit';
import { monotonicNs, sleep } from '../clock.ts';
import { type Fault, type FaultContext, LEADER_WITHIN_MS, NOBODY_LEADS } from '../nemesis/fault.ts';
import { ALL_FAULTS } from '../nemesis/nemesis.ts';
import type { Random } from '../random.ts';
import { BATCH, type Blockade, progressOf } from './application.ts';
import type { Cause } from './journal.ts';

export const SETUPS = ['machines', 'this-machine'] as const;
export type Setup = (typeof SETUPS)[number];

/** Only guards against a hang, so it is long enough for an overloaded machine. */
export const HANG_MS = 300_000;

function stopOfAll(kind: string, what: string, isWiped: boolean): Fault {
  return {
    kind,
    track: 'server',
    what,
    async run({ cluster, signal }, random) {
      const all = [...cluster.nodes.values()];
      await Promise.all(all.map((node) => node.terminate()));
      if (isWiped) for (const name of cluster.names) cluster.wipe(name);
      const downMs = random.between(100, 4000);
      await sleep(downMs, signal);
      await Promise.all(all.map((node) => node.start()));
      return { target: 'all', worked: true, evidence: `all stopped, and started ${downMs} ms later` };
    },
  };
}

const stopAll = stopOfAll('stop-all', 'SIGTERM of all processes at the same moment', false);
const stopAndWipe = stopOfAll('stop-and-wipe', 'all processes stop, and start with an empty data directory', true);

const reload: Fault = {
  kind: 'deploy',
  track: 'server',
  what: 'one more process starts, and every other one is replaced in turn',
  async run({ cluster }, random) {
    const before = cluster.leader()?.term ?? Infinity;
    await cluster.startSpare();
    for (const node of random.shuffle([...cluster.nodes.values()])) {
      await node.terminate();
      await node.start();
    }
    await cluster.stopSpare();
    await cluster.waitForLeader(LEADER_WITHIN_MS);
    const after = cluster.leader()?.term ?? 0;
    return { target: 'all', worked: after > before, evidence: `the node has moved (term ${before} to ${after})` };
  },
};

/** Other faults interrupt a batch in an orderly way only by chance. */
export const RESTART_BATCH: Fault = {
  kind: 'restart-batch',
  track: 'server',
  what: 'SIGTERM and start of the process that runs the batch, early in its list',
  async run({ cluster }) {
    const running = () =>
      cluster.names.flatMap((name) => {
        const batch = progressOf(cluster.node(name))?.batch;
        return batch === undefined ? [] : [{ name, ...batch }];
      });
    const found = await waitFor(() => running().find(({ item }) => item < BATCH.items / 3), HANG_MS);
    if (found === undefined) return { target: 'batch', worked: false, evidence: 'no process began a batch' };
    const { name, tick, item } = found;
    await cluster.node(name).terminate();
    await cluster.node(name).start();
    // The next fault would explain repeats, and the end of the run would hide losses.
    const worked = (await waitFor(() => running().some((later) => later.tick > tick), HANG_MS)) === true;
    return { target: name, worked, evidence: `SIGTERM at item ${item} of ${BATCH.items}` };
  },
};

const pauseHost: Fault = {
  kind: 'pause-host',
  track: 'server',
  what: 'SIGSTOP of the hosting process for longer than the session TTL',
  async run({ cluster, ttlMs, signal }, random) {
    const target = await cluster.waitForLeader(LEADER_WITHIN_MS);
    if (target === undefined) return NOBODY_LEADS;
    const forMs = ttlMs + random.between(200, 2000);
    const isStopped = await cluster.node(target).pause();
    await sleep(forMs, signal);
    cluster.node(target).resume();
    return { target, worked: isStopped && !signal.aborted, evidence: `stopped for ${forMs} ms (TTL ${ttlMs} ms)` };
  },
};

/** Blocks a part of these applications for longer than the session TTL, and waits until it runs again. */
async function block(
  of: Blockade['of'],
  names: readonly string[],
  { cluster, ttlMs }: FaultContext,
  random: Random,
): ReturnType<Fault['run']> {
  const forMs = ttlMs + random.between(200, 2000);
  const startNs = monotonicNs();
  for (const name of names) cluster.node(name).send({ of, forMs } satisfies Blockade);
  const hasResumed = (name: string): boolean => (progressOf(cluster.node(name))?.unblockedNs ?? 0) > startNs;
  const hasEnded = await waitFor(() => names.every(hasResumed), forMs + HANG_MS);
  return { target: names.join(', '), worked: hasEnded === true, evidence: `blocked for ${forMs} ms (TTL ${ttlMs} ms)` };
}

const blockApplication: Fault = {
  kind: 'block-application',
  track: 'server',
  what: "an application's event loop is blocked for longer than the session TTL, while its node runs on",
  run: (context, random) => block('event loop', [random.pick(context.cluster.names)], context, random),
};

const fullPool: Fault = {
  kind: 'full-pool',
  track: 'server',
  what: 'the thread pools of all applications are full for longer than the session TTL, so that no node can write',
  run: (context, random) => block('thread pool', context.cluster.names, context, random),
};

function reused(...kinds: readonly string[]): readonly Fault[] {
  return ALL_FAULTS.filter(({ kind }) => kinds.includes(kind));
}

const OF_BOTH = [
  ...reused('kill-leader', 'kill-follower', 'kill-all', 'rolling-restart'),
  ...reused('stall-leader', 'pause-follower', 'pause-all', 'disk-stall'),
  stopAll,
  RESTART_BATCH,
  blockApplication,
  fullPool,
];

export const SETUP_FAULTS: Readonly<Record<Setup, readonly Fault[]>> = {
  machines: [
    ...OF_BOTH,
    ...reused('deploy', 'kill-and-wipe', 'pause-leader', 'disk-hang'),
    ...reused('isolate-leader', 'partition-minority', 'one-way', 'bridge', 'slow-links', 'half-open', 'mid-frame-cut'),
  ],
  'this-machine': [...OF_BOTH, reload, stopAndWipe, pauseHost],
};

/** A deploy and a full pool are no outages, so they must not cost a session or a lock. */
export function causesOf({ kind }: Fault): readonly Cause[] {
  if (kind === 'deploy') return ['stop', 'wipe'];
  if (kind === 'kill-and-wipe') return ['outage', 'wipe'];
  if (kind === 'rolling-restart' || kind === RESTART_BATCH.kind) return ['stop'];
  if (kind === 'full-pool') return ['disk'];
  if (kind.startsWith('stop')) return ['stop', 'outage'];
  // SIGSTOP also holds up a log write.
  return /^(?:disk|pause)/.test(kind) ? ['disk', 'outage'] : ['outage'];
}
