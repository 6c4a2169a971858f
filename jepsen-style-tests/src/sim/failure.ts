import { execFileSync } from 'node:child_process';
import { optionsOf } from './options.ts';
import type { SimulationRequest, SimulationResult } from './simulation.ts';

/** Prints what failed, and the command that replays it. */
export function printFailure(
  result: SimulationResult,
  request: SimulationRequest,
  how: { readonly planted: string | undefined; readonly show: '--trace' | '--outline'; readonly note: string },
  print: (line: string) => void,
): void {
  const { failure, seed, steps, nodes } = result;
  if (failure === undefined) return;
  if (!failure.isViolation) print(failure.stack);
  const planted = how.planted === undefined ? '' : ` --planted ${how.planted}`;
  print(`FAIL ${failure.message}`);
  print(`  seed=${seed}  commit=${commit()}  step=${steps}  nodes=${nodes}`);
  print(`  replay: npm run sim -- ${optionsOf(request)}${planted} ${how.show}      # ${how.note}`);
}

function commit(): string {
  try {
    return execFileSync('git', ['rev-parse', '--short', 'HEAD'], { stdio: ['ignore', 'pipe', 'ignore'] })
      .toString()
      .trim();
  } catch {
    return 'unknown';
  }
}

const EXPECTED_WARNINGS: readonly (string | undefined)[] = [
  'LOCKD_CREATING_CLUSTER',
  'LOCKD_JOBS_REFUSED',
  'LOCKD_LEADER_RETURNED',
  'LOCKD_LOST',
  'LOCKD_NO_QUORUM',
  'LOCKD_NOT_READY',
  'LOCKD_RESULT_UNRECORDED',
  'LOCKD_SCHEDULE_GAP',
  'LOCKD_SCHEDULE_LONG_RUN',
  'LOCKD_SCHEDULE_NEW_CLUSTER',
  'LOCKD_SCHEDULE_REPEATED',
  'LOCKD_SCHEDULE_UNRECORDED',
  'LOCKD_SIGNAL_IGNORED',
  'LOCKD_SLOW_WRITES',
  'LOCKD_WEB_LOCK_LOST',
  'LOCKD_WORK_UNFINISHED',
];

/** Keeps the warnings that injected faults and random programs are meant to cause from burying a failure. */
export function hideWarningsOfFaults(): void {
  process.removeAllListeners('warning').on('warning', ({ code, message }: NodeJS.ErrnoException) => {
    const isOfJob =
      code === 'LOCKD_UNHANDLED_ERROR' &&
      /^(?:"\S+\/each\/|the rerun of |the schedule .* waits for a retry)/.test(message);
    if (!isOfJob && !EXPECTED_WARNINGS.includes(code)) process.stderr.write(`[${code}] ${message}\n`);
  });
}
