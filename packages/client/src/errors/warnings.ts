import { thrownText, type WarningCode, warn, warnOnce } from '../protocol/index.ts';
import { type LockdError, LockLost } from './errors.ts';

/**
 * The default for `onReleaseError`. Warns only of lost locks, because nothing else reports those to the application.
 */
export function warnOfLoss(error: unknown): void {
  if (!(error instanceof LockLost)) return;
  warnOf(error, 'Another holder may have run at the same time.');
}

/** Emits an error that no call can report as a warning. */
export function warnOf(error: LockdError, consequence: string): void {
  warn(error, `${error.message}. ${consequence}`);
}

/** Emits an error of the program's own code as a warning. */
export function warnOfError(what: string, error: unknown): void {
  warn('LOCKD_UNHANDLED_ERROR', what, thrownText(error, 'stack'));
}

/**
 * The default for `onListenerError`. Warns once for each error. Unlike an event emitter, it does not crash the process.
 */
export function warnOfListenerError(error: unknown): void {
  const stack = thrownText(error, 'stack');
  warnOnce(
    'LOCKD_INVALID',
    'a client event listener threw an error (set `onListenerError` to handle it)',
    stack,
    stack,
  );
}

type ScheduleWarning = Extract<WarningCode, `LOCKD_SCHEDULE_${string}`>;

export type WarnOfSchedule = (code: ScheduleWarning, predicate: string) => void;

/** Returns a function that warns about the schedule `name`, once for each code. */
export function scheduleWarner(name: string): WarnOfSchedule {
  const codes = new Set<ScheduleWarning>();
  return (code, predicate) => {
    if (codes.has(code)) return;
    codes.add(code);
    warn(code, `the schedule ${JSON.stringify(name)} ${predicate}`);
  };
}
