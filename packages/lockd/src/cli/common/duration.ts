import { DURATION_UNITS, durationMs } from '@lockd/client/protocol';
import { type Settings, usage } from './settings.ts';

/**
 * Returns a setting in whole milliseconds, rounded up, or undefined if it is not given. A plain number is seconds, as
 * with flock(1), or milliseconds if `plain` says so.
 */
export function durationSetting(
  settings: Settings,
  name: string,
  plain: 'seconds' | 'milliseconds' = 'seconds',
): number | undefined {
  const text = settings.text(name);
  if (text === undefined) return undefined;
  const ms = durationMs(text, plain === 'seconds' ? 1000 : 1);
  if (ms === undefined) throw usage(`--${name} ${text}: give ${plain}, or a duration with units (${DURATION_UNITS})`);
  return ms;
}
