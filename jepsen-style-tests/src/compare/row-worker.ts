/** Measures rows on request. `bundle.ts` links this file with each version. */
import { ROWS } from './rows.ts';
import { Stage } from './stage.ts';
import type { Outcome } from './verdict.ts';

/** The quorum counts as lost if no client gets a lock within this time after the faults. */
const RECOVERY_MS = 15_000;

export interface Request {
  readonly row: string;
  readonly seed: number;
  readonly isTraced: boolean;
}

async function measure({ row, seed, isTraced }: Request): Promise<Outcome> {
  const stage = new Stage(seed, isTraced ? (line) => void process.stdout.write(`${line}\n`) : undefined);
  await ROWS.get(row)?.(stage);
  const { workloads, nowMs } = stage;

  stage.probeAfter(1);
  await stage.pass(0);
  await stage.within(RECOVERY_MS, () => workloads.every(({ isActive, grantedMs }) => !isActive || grantedMs > nowMs));
  for (const workload of workloads) workload.stop();
  return {
    locks: workloads.filter(({ hasLostLock }) => hasLostLock).length,
    quorums: workloads.some(({ grantedMs }) => grantedMs > nowMs) ? 0 : 1,
    pauseMs: Math.max(...workloads.map(({ pauseMs }) => pauseMs)),
  };
}

// The faults are meant to cause warnings.
process.removeAllListeners('warning');
process.on('message', (request: Request) => void measure(request).then((outcome) => process.send?.(outcome)));
