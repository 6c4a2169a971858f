/** Describes the work that `close()` gives up on at its deadline. */
import type { ClientCore } from '../../core/client-core.ts';
import { shortList } from '../../errors/warnings.ts';
import type { Hold } from '../../locks/hold.ts';
import { HeldLock } from '../held-lock.ts';
import type { Section } from '../section.ts';
import type { CriticalSections } from './critical-sections.ts';
import { CRON_JOB_CURE } from './job-results.ts';

/** An operation that has been unanswered for less time may simply be on its way. */
const MIN_SILENCE_MS = 1000;

const CURE =
  "Give close() a longer `drain`, or shorten the work. Work without `each` should also stop when its lock's `signal` aborts. For a slow cleanup, raise `releaseTimeout`";
const RELEASE_CURE =
  'Release a lock from `acquire` or `tryLock` before close(), or when its `signal` aborts. If it protects no running work, pass { force: true }. For longer work, pass a `drain`';

export interface UnfinishedWork {
  /** For `onReleaseError`. */
  readonly message: string;
  /** How to avoid it. Undefined if nothing is cut off, or if `JobResults` reports it. */
  readonly cure: string | undefined;
}

/** `waitedMs` is the time since the signals aborted. */
export function unfinishedWork(core: ClientCore, sections: CriticalSections, waitedMs: number): UnfinishedWork {
  const now = core.timers.now();
  const held = new Set(core.holds(now));
  const bodies = sections.running.map(HeldLock.holdOf);
  const finished = new Set(sections.running.filter((lock) => sections.jobs.results.has(lock)).map(HeldLock.holdOf));
  const whoseWork = (state: Section['work']): Hold[] =>
    sections.running.filter((lock) => HeldLock.sectionOf(lock).work === state).map(HeldLock.holdOf);
  const running = whoseWork('running');
  const unreleased = [...held].filter((hold) => !sections.isRunning(hold));
  // Only a tick keeps its lock after an interruption, to record that.
  const stopped = whoseWork('ended').filter((hold) => held.has(hold) && !finished.has(hold));

  const { isAttached, waitingSinceMs } = core.session;
  const isSilent = stopped.length > 0 || !isAttached || now.monotonicMs - waitingSinceMs >= MIN_SILENCE_MS;
  const facts = [
    ...factOf([...running, ...unreleased], 'did not finish'),
    ...factOf([...finished], 'has finished, but its result was not recorded'),
    ...factOf(stopped, 'has stopped, but its interruption was not recorded'),
  ];
  const message = [
    facts.length > 0 ? facts.join(', and ') : `the release of ${namesOf(bodies)} was not acknowledged`,
    ` within ${waitedMs} ms after close() aborted its signals`,
    held.size > 0 ? ': the locks stay held until the session TTL expires' : '',
    isSilent ? `. The cluster has lost its quorum, or is slow or unreachable (${core.connector.silence})` : '',
  ].join('');
  if (running.length + unreleased.length + stopped.length === 0) return { message, cure: undefined };

  const overtimeMs = running.length === 0 ? 0 : Math.round(core.releaseTimeoutMs - waitedMs);
  const cures = [
    stopped.length > 0 && 'The tick counts as crashed, and fails if it crashes again in the same place',
    isSilent && 'Stop instances one at a time, and keep the network up until close() has resolved',
    running.length > 0 && CURE,
    overtimeMs > 0 && `A batch has used ${overtimeMs} ms of \`releaseTimeout\` to finish its running items`,
    sections.running.some((lock) => sections.jobs.isCronJob(lock)) && CRON_JOB_CURE,
    unreleased.length > 0 && RELEASE_CURE,
  ];
  return { message, cure: cures.filter((cure) => cure !== false).join('. ') };
}

function factOf(holds: readonly Hold[], predicate: string): readonly string[] {
  return holds.length === 0 ? [] : [`work under ${namesOf(holds)} ${predicate}`];
}

function namesOf(holds: readonly Hold[]): string {
  return shortList([...new Set(holds.map((hold) => JSON.stringify(hold.spec.name)))]);
}
