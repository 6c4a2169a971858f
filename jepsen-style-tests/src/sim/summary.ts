import { EMBEDDED_FAULTS } from './embedded/scenarios.ts';
import { KUBERNETES_FAULTS } from './kubernetes/scenarios.ts';
import { LIFE_FAULTS } from './lives/faults.ts';
import { PROCEDURES } from './lives/procedures.ts';
import { NOT_JUDGED } from './raft/core.ts';
import { FAULTS } from './raft/faults.ts';
import type { RangeOutcome } from './range.ts';
import { SERVICE_FAULTS } from './service/nemesis.ts';
import type { WorldName } from './simulation.ts';

/**
 * Rare situations that must occur at least once in a long range of seeds. Otherwise the range fails for lack of
 * coverage.
 */
const RARE_SITUATIONS: Readonly<Record<WorldName, readonly string[]>> = {
  raft: [
    'uncommitted suffix truncated',
    'unsynced entries lost with the power',
    'unsynced entries survived a loss of power',
    'torn tail trimmed',
    'leader change with reads under way',
    'leader change with writes under way',
    'transfer handed over',
    'transfer lost midway',
    'snapshot installed',
    'snapshot installed under load',
    'joint configuration took effect',
    'crash inside a joint configuration',
    'leader removed',
    'damaged node refused',
    'rolled-back directory refused',
    'leader again after a removal notice',
    'lost node replaced',
    'node left a full disk',
    'closed link was evidence',
    'message lost',
    'message lost in a cut',
    'message duplicated',
    'message overtaken',
    'request without an answer',
  ],
  service: [
    'expiry refused',
    'new leader with an old expiry in its log',
    'cancel raced a grant',
    'repeated request answered after failover',
    'FIFO over a failover',
    'renewal waiting when its expiry was proposed',
    'session resumed on another node',
    'grant sent again after a reconnect',
    'snapshot installed',
    'table changed amid the records of its snapshot',
    'uncommitted suffix truncated',
    'unsynced entries lost with the power',
    'torn tail trimmed',
    'joint configuration took effect',
    'crash inside a joint configuration',
    'leader removed',
    'damaged node refused',
    'lost node replaced',
    'fault: ambush: one version removed',
    'node left a full disk',
    'acquire refused early',
    'refused early, and served later',
    'session survived the crowd',
    'session ended: closed',
    'session ended: disconnected',
    'session ended: expired',
    'cancel overtook its acquire',
    'late open: error',
    'acquireAll robbed behind a follower',
    'stream held by a cut',
    'segment sent again',
    'connection refused',
    'judged: expiry upper bound',
    'judged: stolen and told',
    'judged: true outcomes',
    'judged: order of calls',
    'mixed: deadlock broken',
  ],
  embedded: [
    'address reused',
    'DNS answer: stale',
    'DNS answer: partial',
    'DNS answer: empty',
    'shrunk to one voter',
    'directory discarded',
    'directory kept as member.left',
    'record survived a lost disk',
    'directory set aside',
    'init interrupted',
    'recovery refused without its survivor',
    'operator followed advice',
    'conflicting grant by a replaced cluster',
    'only voter copied',
    'member copied',
    'copy could not detect its original',
    'machine has a new address',
    'disk full',
    'rollout stalled',
    'upgrade rolled back',
    'rollback refused',
    'fault before the level was committed',
    'repeated restore found its cluster',
    'cluster replaced',
  ],
  kubernetes: [
    'address reused',
    'API answer: 401',
    'API answer: 429',
    'API answer: slow',
    'API outage',
    'watch expired',
    'cluster replaced',
    'job ran again after a recovery',
    'shutdown: exit',
    'shutdown: hang',
  ],
  lives: [
    ...PROCEDURES.map((procedure) => `procedure: ${procedure}`),
    'bootstrap with --found',
    'shrunk to one voter',
    'former name added',
    'address reused',
    'replacement left to the autopilot',
    'running member replaced',
    'running leader replaced',
    'read sent to a deposed leader',
    'lagging member got a snapshot',
    'retired machine booted',
    'retired machine rejoined',
    'retired machine had to be stopped',
    'absent member was needed',
  ],
};

const FAULTS_OF: Readonly<Record<WorldName, readonly string[]>> = {
  raft: FAULTS,
  service: SERVICE_FAULTS,
  embedded: EMBEDDED_FAULTS,
  kubernetes: KUBERNETES_FAULTS,
  lives: LIFE_FAULTS,
};

/** From this many seeds on, a range fails if a fault or situation never happened. */
const LONG_RANGE = 2_000;
/**
 * A long range of seeds fails if more than this fraction of its runs lost their quorum, so that liveness could not be
 * checked. That means that the faults are too harsh, or that the code loses members.
 */
const MAX_NOT_JUDGED_SHARE = 0.05;

/** Prints the result of a range of seeds, and returns the exit code. */
export function reportRange(
  outcome: RangeOutcome,
  worlds: readonly WorldName[],
  seconds: number,
  print: (line: string) => void,
): number {
  const { failed } = outcome;
  const seeds = outcome.runs / worlds.length;
  const wrongs = worlds.map((world) => reportCounts(world, outcome.counts.get(world) ?? new Map(), seeds, print));
  const hours = outcome.simulatedMs / 3_600_000;
  print(
    `${Math.floor(seeds)} seeds in ${seconds.toFixed(0)} s (${(seeds / seconds).toFixed(1)} a second): ${hours.toFixed(1)} simulated hours, ${((60 * hours) / seconds).toFixed(2)} a real minute, ${Math.round(outcome.events / seconds)} events a second`,
  );
  if (failed !== undefined) return 1;
  const wrong = seeds >= LONG_RANGE ? wrongs.find((found) => found !== undefined) : undefined;
  if (wrong !== undefined) {
    print(`FAIL ${wrong}`);
    return 1;
  }
  print(`no failure in seeds ${outcome.from}..${outcome.to}`);
  return 0;
}

/**
 * Prints how often each fault and rare situation occurred. Returns a description of any coverage gap, or `undefined`.
 */
function reportCounts(
  world: WorldName,
  counts: ReadonlyMap<string, number>,
  seeds: number,
  print: (line: string) => void,
): string | undefined {
  const expected = [...RARE_SITUATIONS[world], ...FAULTS_OF[world].map((fault) => `fault: ${fault}`)];
  print(`world ${world}`);
  for (const name of [...new Set([...expected, ...counts.keys()])].sort())
    print(`${String(counts.get(name) ?? 0).padStart(10)}  ${name}`);
  const missing = expected.filter((name) => (counts.get(name) ?? 0) === 0);
  if (missing.length > 0) return `never came about: ${missing.join(', ')}`;
  const notJudged = counts.get(NOT_JUDGED) ?? 0;
  return notJudged > seeds * MAX_NOT_JUDGED_SHARE ? `${notJudged} of ${seeds} seeds: ${NOT_JUDGED}` : undefined;
}
