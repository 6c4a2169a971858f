import type { Verdict } from '../checker/verdict.ts';
import type { Fault, FaultRecord } from '../nemesis/fault.ts';
import type { ProcessWorkload } from '../workload/messages.ts';
import type { JepsenOptions } from './options.ts';

/** Unless `--faults` omits them, a run begins with these faults, and is conclusive only if they have worked. */
export const ESSENTIAL_FAULTS: readonly string[] = ['kill-leader', 'isolate-leader'];

/** How many operations a ten-minute run must complete to be conclusive. The number scales with the run's length. */
const OPERATIONS_IN_600_S = 20_000;
const EACH_FAULT_IN_600_S = 5;
/**
 * The minimum number of rare events (expiries, steals) that each check must examine for a run to be conclusive. `count`
 * applies to each listed workload, in a ten-minute run with four clients.
 */
const JUDGED_IN_600_S: readonly {
  readonly check: string;
  readonly workloads: readonly ProcessWorkload[];
  readonly count: number;
}[] = [
  { check: 'expiry upper bound', workloads: ['lease', 'maxhold', 'minhold', 'lockdelay'], count: 5 },
  { check: 'stolen and told', workloads: ['steal'], count: 10 },
];

export interface Enough {
  readonly isEnough: boolean;
  /** Descriptions of the missed thresholds. */
  readonly missing: readonly string[];
}

/**
 * Returns the minimum activity for a conclusive run: completed operations, and effective injections of each fault.
 * `share` is the fraction of the default workload that the run uses.
 */
export function thresholdsFor(
  seconds: number,
  share: number = 1,
): { readonly operations: number; readonly eachFault: number } {
  return {
    operations: Math.ceil((OPERATIONS_IN_600_S * seconds * Math.min(1, share)) / 600),
    // The minimum count for each kind of fault. It is rounded down, possibly to 0, because a short run has no time for
    // every kind.
    eachFault: Math.floor((EACH_FAULT_IN_600_S * seconds) / 600),
  };
}

export function isEnough(
  seconds: number,
  operations: number,
  faults: readonly Fault[],
  records: readonly FaultRecord[],
  share: number = 1,
): Enough {
  const needed = thresholdsFor(seconds, share);
  const missing: string[] = [];
  if (operations < needed.operations) missing.push(`${operations} operations of at least ${needed.operations}`);
  for (const { kind } of faults) {
    const worked = records.filter((record) => record.kind === kind && record.worked).length;
    const least = Math.max(needed.eachFault, ESSENTIAL_FAULTS.includes(kind) ? 1 : 0);
    if (worked < least)
      missing.push(`${kind} worked ${worked === 1 ? 'once' : `${worked} times`} of at least ${least}`);
  }
  if (faults.length > 0 && !records.some(({ worked }) => worked)) missing.push('no fault worked at all');
  return { isEnough: missing.length === 0, missing };
}

/** Lists the checks that saw too few cases to be meaningful. That is normal in a short run. */
export function judgedTooLittle(
  { seconds, clients, workloads }: Pick<JepsenOptions, 'seconds' | 'clients' | 'workloads'>,
  verdicts: readonly Verdict[],
): readonly string[] {
  return JUDGED_IN_600_S.flatMap(({ check, workloads: those, count }) => {
    const chosen = workloads.filter((name) => those.includes(name)).length;
    const needed = Math.floor((count * chosen * Math.min(1, clients / 4) * seconds) / 600);
    const judged = verdicts.find((verdict) => verdict.check === check)?.judged ?? 0;
    return judged < needed ? [`${check}: ${judged} judged of at least ${needed}`] : [];
  });
}
