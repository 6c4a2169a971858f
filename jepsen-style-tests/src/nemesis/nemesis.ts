import { waitFor } from '@lockd/testkit';
import { monotonicNs, sleep } from '../clock.ts';
import { Random } from '../random.ts';
import { CLIENT_FAULTS } from './client-faults.ts';
import { CLOCK_FAULTS } from './clock-faults.ts';
import { DISK_FAULTS } from './disk-faults.ts';
import type { Fault, FaultContext, FaultRecord } from './fault.ts';
import { INSTANCE_FAULTS } from './instance-faults.ts';
import { MEMBERSHIP_FAULTS } from './membership-faults.ts';
import { NETWORK_FAULTS } from './network-faults.ts';
import { PACKET_FAULTS } from './packet-faults.ts';
import { PROCESS_FAULTS } from './process-faults.ts';

export const ALL_FAULTS: readonly Fault[] = [
  ...PROCESS_FAULTS,
  ...NETWORK_FAULTS,
  ...PACKET_FAULTS,
  ...DISK_FAULTS,
  ...MEMBERSHIP_FAULTS,
  ...INSTANCE_FAULTS,
  ...CLOCK_FAULTS,
  ...CLIENT_FAULTS,
];

/**
 * Finds faults by kind or by group (`kill`, `pause`, `partition`, `disk`, `members`, `clock`, `client`, `network`,
 * `all`, `none`). Throws if a name is unknown, or does not apply to this kind of cluster.
 */
export function chooseFaults(names: readonly string[], isEmbedded = false, among?: readonly Fault[]): readonly Fault[] {
  const usable = among ?? ALL_FAULTS.filter(({ only }) => only !== (isEmbedded ? 'standalone' : 'embedded'));
  const groups: Readonly<Record<string, (fault: Fault) => boolean>> = {
    all: () => true,
    none: () => false,
    kill: ({ kind }) => kind.startsWith('kill') || kind === 'rolling-restart',
    pause: ({ kind }) => kind.startsWith('pause') || kind.startsWith('stall') || kind.startsWith('freeze'),
    partition: ({ kind }) =>
      ['isolate-leader', 'partition-minority', 'partition-halves', 'one-way', 'bridge', 'ring'].includes(kind),
    network: (fault) => NETWORK_FAULTS.includes(fault) || PACKET_FAULTS.includes(fault),
    disk: (fault) => DISK_FAULTS.includes(fault),
    members: (fault) => MEMBERSHIP_FAULTS.includes(fault) || INSTANCE_FAULTS.includes(fault),
    clock: (fault) => CLOCK_FAULTS.includes(fault),
    client: ({ track }) => track === 'client',
  };
  const chosen = new Set<Fault>();
  for (const name of names) {
    const matches = usable.filter((fault) => groups[name]?.(fault) ?? fault.kind === name);
    if (matches.length === 0 && name !== 'none') {
      if (among === undefined && ALL_FAULTS.some(({ kind }) => kind === name))
        throw new Error(`the fault ${name} ${isEmbedded ? 'does not work with' : 'needs'} --embedded`);
      throw new Error(
        `unknown fault ${name}: choose from ${[...Object.keys(groups), ...usable.map(({ kind }) => kind)].join(', ')}`,
      );
    }
    for (const fault of matches) chosen.add(fault);
  }
  return [...chosen];
}

/**
 * Yields an endless sequence of faults. Each round has every fault once, in random order. If the caller passes `false`
 * to `next()` because the fault had no effect, the fault is retried once, since a run has only a few rounds. Each fault
 * has its own random stream, so its choices do not depend on earlier faults.
 *
 * The first round begins with the kinds in `opening`, and repeats each of them until it has had an effect.
 */
export function* scheduleOf(
  faults: readonly Fault[],
  seed: number,
  track: string,
  opening: readonly string[] = [],
): Generator<{ readonly fault: Fault; readonly random: Random }, void, boolean | undefined> {
  if (faults.length === 0) return;
  for (const fault of faults.filter(({ kind }) => opening.includes(kind))) {
    for (let attempt = 0; ; attempt++) {
      const worked = yield { fault, random: Random.split(seed, `${fault.kind} opening ${attempt}`) };
      if (worked !== false) break;
    }
  }
  const order = Random.split(seed, `schedule ${track}`);
  for (let round = 0; ; round++) {
    for (const fault of order.shuffle(faults)) {
      if (round === 0 && opening.includes(fault.kind)) continue;
      const worked = yield { fault, random: Random.split(seed, `${fault.kind} ${round}`) };
      if (worked === false) yield { fault, random: Random.split(seed, `${fault.kind} ${round} again`) };
    }
  }
}

export interface NemesisOptions {
  readonly context: FaultContext;
  readonly faults: readonly Fault[];
  /** The kinds among `faults` that must work before any other of their track is injected. */
  readonly opening?: readonly string[];
  readonly seed: number;
  readonly onFault: (record: FaultRecord) => void;
  /** Delays the next fault. */
  readonly prepare?: (fault: Fault) => Promise<void>;
  readonly onBegin: (fault: Fault) => void;
  /** Replaces the wait for a healthy cluster after each node fault. */
  readonly recover?: (fault: Fault) => Promise<void>;
  /** Called after a fault has been undone, even if the end of the run cut the fault short. */
  readonly onOver: (span: Pick<FaultRecord, 'track' | 'target' | 'startNs' | 'endNs'>) => void;
  /** Called when a fault threw, or the cluster did not recover. Such a run must not pass. */
  readonly onTrouble: (text: string) => void;
}

/**
 * How long to wait for a client that a fault can target. Even a cluster whose nodes were all killed recovers sooner.
 */
const VICTIM_WITHIN_MS = 30_000;

/** Injects node faults and client faults concurrently until the context's signal aborts. Then repairs the cluster. */
export async function runNemesis(options: NemesisOptions): Promise<void> {
  const { context, faults } = options;
  await Promise.all(
    (['server', 'client'] as const).map((track) =>
      runTrack(
        options,
        track,
        faults.filter((fault) => fault.track === track),
      ),
    ),
  );
  await context.cluster.repair();
}

async function runTrack(options: NemesisOptions, track: 'server' | 'client', faults: readonly Fault[]): Promise<void> {
  const { context, seed, onFault, onBegin, onOver, onTrouble } = options;
  const { cluster, signal } = context;
  const pauses = Random.split(seed, `pauses ${track}`);
  const schedule = scheduleOf(faults, seed, track, options.opening);
  let worked = false;
  for (let step = schedule.next(); step.done !== true; step = schedule.next(worked)) {
    const { fault, random } = step.value;
    worked = false;
    await sleep(track === 'server' ? pauses.between(100, 400) : pauses.between(400, 1600), signal);
    // Clients that were started after the last fault may still be looking for a leader.
    if (track === 'client') await waitFor(() => context.victims().length > 0, VICTIM_WITHIN_MS, 50, signal);
    await options.prepare?.(fault);
    if (signal.aborted) return;
    onBegin(fault);
    const startNs = monotonicNs();
    let target = '?';
    try {
      const outcome = await fault.run(context, random);
      ({ target, worked } = outcome);
      // Do not record an ineffective fault if the end of the run cut it short.
      if (!signal.aborted || worked) onFault({ ...outcome, kind: fault.kind, track, startNs, endNs: monotonicNs() });
    } catch (error) {
      onFault({
        kind: fault.kind,
        track,
        target: '?',
        worked: false,
        evidence: String(error),
        startNs,
        endNs: monotonicNs(),
      });
      if (!signal.aborted) onTrouble(`${fault.kind}: ${Error.isError(error) ? error.message : String(error)}`);
    }
    if (track === 'client') {
      onOver({ track, target, startNs, endNs: monotonicNs() });
      continue;
    }
    try {
      await cluster.repair();
    } catch (error) {
      onTrouble(
        `after ${fault.kind} a node could not be started: ${Error.isError(error) ? error.message : String(error)}`,
      );
    }
    if (options.recover !== undefined) await options.recover(fault);
    else if (!(await cluster.waitForHealth(20_000)) && !signal.aborted) {
      onTrouble(`20 s after ${fault.kind} the cluster was not whole again: ${cluster.describeRoles()}`);
    }
    onOver({ track, target, startNs, endNs: monotonicNs() });
  }
}
