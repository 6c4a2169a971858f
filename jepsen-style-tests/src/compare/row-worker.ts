/** Measures rows on request. `bundle.ts` links this file with each version. */
import { longest, median, type Outcome } from './outcome.ts';
import { ROWS } from './rows.ts';
import { Stage } from './stage.ts';

/** The quorum counts as lost if no client gets a lock within this time after the faults. */
const RECOVERY_MS = 15_000;

export interface Request {
  readonly row: string;
  readonly seed: number;
  readonly isTraced: boolean;
}

async function measure({ row, seed, isTraced }: Request): Promise<Outcome> {
  const stage = new Stage(seed, isTraced ? (line) => void process.stdout.write(`${line}\n`) : undefined);
  await ROWS.get(row)?.run(stage);
  const { workloads, waits, nowMs } = stage;

  stage.probeAfter(1);
  await stage.pass(0);
  const hasRecovered = (): boolean =>
    workloads.every(({ isActive, grantedMs }) => !isActive || grantedMs > nowMs) &&
    waits.deadHolder.every(({ hasEnded }) => hasEnded);
  await stage.within(RECOVERY_MS, hasRecovered);
  for (const workload of workloads) workload.stop();
  return {
    locks: workloads.filter(({ hasLostLock }) => hasLostLock).length,
    quorums: workloads.some(({ grantedMs }) => grantedMs > nowMs) ? 0 : 1,
    pauseMs: longest(workloads.map(({ pauseMs }) => pauseMs)),
    firstLockMs: longest(waits.firstLock.map(({ ms }) => ms)),
    deadHolderMs: longest(waits.deadHolder.map(({ ms }) => ms)),
    contendedMs: median(waits.contended.map(({ ms }) => ms)),
  };
}

// The faults are meant to cause warnings.
process.removeAllListeners('warning');
process.on('message', (request: Request) => void measure(request).then((outcome) => process.send?.(outcome)));
