/** Carries out a request to run a tick again. The instances with the job try one after another, until the request has ended. */

import { appendToLog, readLog } from '../../../api/latch-log.ts';
import { countAsHandled } from '../../../errors/deferred.ts';
import { warnOfError } from '../../../errors/warnings.ts';
import { LIMITS, progressNameOf } from '../../../protocol/index.ts';
import {
  hasEnded,
  progressKey,
  progressOf,
  RERUN_PATIENCE_MS,
  type RerunProgress,
  type RerunRequest,
} from '../../../schedule-format/rerun-requests.ts';
import { DAY_MS } from '../plan.ts';
import type { Recorder } from '../recorder.ts';
import { errorOfRun, iso, type Schedule } from '../run.ts';
import { standingOf } from '../unfinished.ts';

const MAX_CRASHES = 2;
/** Outlasts the record on the board. */
const KEEP_MS = LIMITS.maxDurationMs + DAY_MS;

async function keysOf(schedule: Schedule, request: RerunRequest): Promise<readonly string[]> {
  return (await readLog(schedule, progressNameOf(schedule.name, request.id))).keys;
}

/** Spares the lock for a request that has ended. An expiry is left to `serve`, which tells the requester. */
export async function isSettled(schedule: Schedule, request: RerunRequest): Promise<boolean> {
  return hasEnded(progressOf(request, await keysOf(schedule, request), Number.NEGATIVE_INFINITY));
}

/** Call this under the schedule's lock. Rejects if the run was interrupted. `stopping` aborts at `stop()`. */
export async function serve(
  schedule: Schedule,
  request: RerunRequest,
  recorder: Recorder,
  stopping: AbortSignal,
): Promise<void> {
  const { core, shutdown, name } = schedule;
  const { lock, info } = recorder;
  const [keys, standing] = await Promise.all([keysOf(schedule, request), standingOf(schedule, info, request.tick)]);
  const progress = progressOf(request, keys, core.timers.now().wallMs);
  // This instance has the lock, so an earlier run has ended without a word.
  const crashCount = progress.crashCount + Number(progress.state === 'running');
  const note = async (state: RerunProgress['state'], error?: RerunProgress['error']): Promise<void> => {
    lock.assertHeld();
    const key = progressKey({ state, at: Math.floor(core.timers.now().wallMs), crashCount, error }, lock.token);
    await appendToLog(schedule, progressNameOf(name, request.id), key, KEEP_MS);
  };
  if (progress.state === 'expired') return await note('expired');
  if (hasEnded(progress)) return;
  if (!request.isForced && standing.state === 'succeeded') return await note('succeeded');
  // Its records have expired since the request.
  if (standing.state === 'unrecorded' || (!request.isForced && standing.state === 'unclear'))
    return await note('expired');
  if (crashCount >= MAX_CRASHES) return await note('crashed');

  await note('running');
  // The function may never return.
  const interrupt = (): void => countAsHandled(note('interrupted'));
  const endSigns = core.timers.every(RERUN_PATIENCE_MS / 3, () => shutdown.hasBegun || countAsHandled(note('running')));
  shutdown.beforeAbort.add(interrupt);
  const bounds = request.isForced ? { ...standing, stepIds: [], recordsEnd: undefined } : standing;
  const result = await recorder.runNow(request.tick, stopping, bounds).finally(() => {
    endSigns();
    shutdown.beforeAbort.delete(interrupt);
  });
  if (result.outcome === 'succeeded') return await note('succeeded');
  if (result.outcome === 'interrupted') {
    if (shutdown.hasBegun) await note('interrupted');
    throw result.error;
  }
  // An `onError` that requests a rerun would otherwise loop.
  const event = { clock: core.timers.warningClock, subject: `${JSON.stringify(name)} rerun`, label: iso(request.tick) };
  warnOfError(
    `the rerun of the tick ${iso(request.tick)} of the schedule ${JSON.stringify(name)} has failed`,
    result.error,
    event,
  );
  await note('failed', errorOfRun(result));
}
