/**
 * Fails a test if it, or a child process whose stderr it reads, causes a warning of unprotected work. The tests, the
 * examples and the manual's programs are correct programs, so such a warning is a false alarm. A test that provokes one
 * on purpose mocks `process.emitWarning`.
 */
import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { afterAll, afterEach, expect } from 'vitest';

const MISTAKES = /\[LOCKD_UNAWAITED_WORK\].*|\[LOCKD_INVALID\].*\/each\/.*/g;
const BRIEF_LEADERS = /\[LOCKD_LEADER_RETURNED\].*/g;
/** These tests of the SDK's behavior have leaders that resign by returning. */
const WITH_BRIEF_LEADERS = /[\\/](?:client[\\/]test|with-clients|sim)[\\/]/;
const EFFECTS_OF_FAULTS = /\[LOCKD_(?:WEB_LOCK_LOST|SIGNAL_IGNORED|RESULT_UNRECORDED|WORK_UNFINISHED)\].*/g;
/** These tests inject faults at random, after which the warnings of their effects are true. */
const WITH_FAULTS = /\.slow\.test\.|[\\/]sim[\\/]/;
/** This test stops processes with SIGSTOP, which can happen between a run's end and its record. */
const WITH_PAUSES = /[\\/]web-service\.test\./;
const EFFECT_OF_PAUSE = /^\[LOCKD_RESULT_UNRECORDED\].*the process paused/;

const seen: string[] = [];

function scan(text: string): void {
  seen.push(...(text.match(MISTAKES) ?? []));
  const path = expect.getState().testPath ?? '';
  if (!WITH_BRIEF_LEADERS.test(path)) seen.push(...(text.match(BRIEF_LEADERS) ?? []));
  if (WITH_FAULTS.test(path)) return;
  const effects = text.match(EFFECTS_OF_FAULTS) ?? [];
  seen.push(...effects.filter((effect) => !(WITH_PAUSES.test(path) && EFFECT_OF_PAUSE.test(effect))));
}

const onWarning = ({ code, message }: NodeJS.ErrnoException) => scan(`[${code}] ${message}`);
const onChild = (message: unknown): void => {
  const { process: child } = message as { process: ChildProcess };
  child.once('spawn', () => {
    const { stderr } = child;
    // A listener on a paused stream would take the data from a test that reads it later.
    if (stderr?.readableFlowing) stderr.on('data', (chunk) => scan(String(chunk)));
  });
};

process.on('warning', onWarning);
subscribe('child_process', onChild);

afterEach(() => {
  // A process warns of each mistake once, and tests share processes.
  Reflect.deleteProperty(globalThis, Symbol.for('lockd.mistakes.v1'));
  if (seen.length > 0) throw new Error(`unexpected warnings:\n${seen.splice(0).join('\n')}`);
});

afterAll(() => {
  process.off('warning', onWarning);
  unsubscribe('child_process', onChild);
});
