/** Times as operators type and read them, in the time zone of this process. */
import { durationMs } from '@lockd/client/portable';
import type { Period } from '@lockd/client/protocol';
import { isoTime, wallMsOf, zoneOffsetMs } from '../../support/clock.ts';

const DAY_MS = 86_400_000;
const TIME =
  /^(?:(?<date>\d{4}-\d\d-\d\d)[T ]+)?(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?<fraction>[.,]\d+)?)? *(?<zone>Z|UTC|(?:UTC)?[+-]\d\d:?\d\d)?$/i;

/**
 * Parses a time, and returns the minute, second or millisecond that it names, or undefined if it is invalid. A time
 * without a date means its latest occurrence up to `wallMs`.
 */
export function periodOf(text: string, wallMs: number): Period | undefined {
  // Unix time in seconds, or in milliseconds as in JSON output.
  const [, seconds, millis] = /^([1-9]\d{9})(\d{3})?$/.exec(text.trim()) ?? [];
  if (seconds !== undefined)
    return { since: Number(seconds + (millis ?? '000')), until: Number(seconds + (millis ?? '999')) };
  const ago = /^(\d.*[a-z])\s+ago$/i.exec(text.trim())?.[1];
  if (ago !== undefined) {
    const ms = durationMs(ago, 1000);
    return ms === undefined ? undefined : { since: Math.max(0, wallMs - ms), until: Math.max(0, wallMs - ms) };
  }
  const { date, hour = '', minute, second, fraction, zone } = TIME.exec(text.trim())?.groups ?? {};
  if (!(Number(hour) < 24 && Number(minute) < 60 && Number(second ?? 0) < 60)) return undefined;
  const [, zoneHours, zoneMinutes] = /([+-]\d\d):?(\d\d)/.exec(zone ?? '') ?? [];
  // A time without a suffix is parsed as local.
  const suffix = zone === undefined ? '' : zoneHours === undefined ? 'Z' : `${zoneHours}:${zoneMinutes}`;
  const on = (day: string): number => wallMsOf(`${day}T${hour.padStart(2, '0')}:${minute}:${second ?? '00'}${suffix}`);
  // Today's date in any zone is within a day of that in UTC.
  const days = date === undefined ? [1, 0, -1, -2].map((count) => dayOf(wallMs + count * DAY_MS)) : [date];
  const start = days.map(on).find((time) => date !== undefined || time <= wallMs) ?? Number.NaN;
  // Check the date by a round trip, because the date parser turns February 30 into a day in March.
  if (!(start >= 0) || (date !== undefined && dayOf(wallMsOf(date)) !== date)) return undefined;
  const since = start + Math.floor(1000 * Number(`0.${fraction?.slice(1) ?? 0}`));
  return { since, until: since + (second === undefined ? 59_999 : fraction === undefined ? 999 : 0) };
}

/** Formats a time like `2026-01-31 03:10:05`. */
export function localTime(wallMs: number): string {
  return isoTime(wallMs + zoneOffsetMs(wallMs))
    .slice(0, 19)
    .replace('T', ' ');
}

/** Formats the local time zone like `UTC+01:00`. */
export function zoneText(wallMs: number): string {
  const offsetMs = zoneOffsetMs(wallMs);
  if (offsetMs === 0) return 'UTC';
  return `UTC${offsetMs < 0 ? '-' : '+'}${isoTime(Math.abs(offsetMs)).slice(11, 16)}`;
}

/** Formats a time like `2026-01-31 03:10:05 UTC+01:00`. */
export function zonedTime(wallMs: number): string {
  return `${localTime(wallMs)} ${zoneText(wallMs)}`;
}

function dayOf(wallMs: number): string {
  return isoTime(wallMs).slice(0, 10);
}
