/** Reads what a schedule's failed ticks have left undone. The CLI and the dashboard share this, so it must run in a browser. */
import type { NameInfo, ScheduleInfo } from '@lockd/client/protocol';
import {
  boardOf,
  hasEnded,
  isOpen,
  madeUpNameOf,
  notesOf,
  progressNameOf,
  progressOf,
  type RerunProgress,
  requestsOf,
  type UnfinishedTick,
  unfinishedNameOf,
  unfinishedTickOf,
} from '@lockd/client/schedule-format';
import type { LockReader } from './limiter-state.ts';
import { isFailure, type ScheduleReport, ticksToList } from './schedule-report.ts';

type Reader = Pick<LockReader, 'inspect'>;

export interface OpenTick extends UnfinishedTick {
  readonly scheduledAt: number;
}

export interface PendingRerun {
  readonly scheduledAt: number;
  readonly requestedAt: number;
  readonly state: RerunProgress['state'];
}

export interface UnfinishedState {
  /** Latest first. */
  readonly ticks: readonly OpenTick[];
  /** The unfinished ticks after and before these, which are not read. */
  readonly later: readonly number[];
  readonly older: readonly number[];
  /** The ticks that are recorded as unsuccessful, and have succeeded since. */
  readonly madeUp: readonly number[];
  /** Oldest first. */
  readonly requests: readonly PendingRerun[];
}

/**
 * `row` is the schedule's row in the listing, which reaches further back than `report`. `rangeOf` selects the unfinished
 * ticks to read, given their number.
 */
export async function readUnfinished(
  info: NameInfo,
  report: ScheduleReport,
  row: ScheduleInfo | undefined,
  reader: Reader,
  nowMs: number,
  rangeOf = (count: number): { readonly first: number; readonly end: number } => ({ first: 0, end: count }),
): Promise<UnfinishedState> {
  const shown = [...ticksToList(report), ...(row?.ticks ?? [])];
  const failed = latestFirst(shown.filter((tick) => isFailure(tick) || tick.outcome === 'missed'));
  const isMadeUp = async (tick: number): Promise<boolean> =>
    (await latchOf(madeUpNameOf(info.name, tick), reader)) !== undefined;
  const [marks, requests] = await Promise.all([Promise.all(failed.map(isMadeUp)), readRequests(info, reader, nowMs)]);
  const madeUp = failed.filter((_, at) => marks[at]);
  const listed = row?.unfinished ?? failed.filter((tick) => !madeUp.includes(tick));
  const { first, end } = rangeOf(listed.length);
  const ticks = await readTicks(info.name, listed.slice(first, end), reader, nowMs);
  return { ticks, later: listed.slice(0, first), older: listed.slice(end), madeUp, requests };
}

/** Returns the times of all unfinished ticks, read or not. */
export function timesIn({ later, ticks, older }: UnfinishedState): number[] {
  return [...later, ...ticks.map(({ scheduledAt }) => scheduledAt), ...older];
}

function latestFirst(ticks: readonly { readonly scheduledAt: number }[]): number[] {
  return [...new Set(ticks.map(({ scheduledAt }) => scheduledAt))].sort((a, b) => b - a);
}

/** Returns those of `times` that are unfinished, unless they were made up. */
export async function readTicks(
  name: string,
  times: readonly number[],
  reader: Reader,
  nowMs: number,
): Promise<OpenTick[]> {
  const read = async (scheduledAt: number): Promise<OpenTick[]> => {
    const tick = unfinishedTickOf((await latchOf(unfinishedNameOf(name, scheduledAt), reader))?.keys ?? []);
    if (!isOpen(tick, nowMs) || (await latchOf(madeUpNameOf(name, scheduledAt), reader)) !== undefined) return [];
    return [{ ...tick, scheduledAt }];
  };
  return (await Promise.all(times.map(read))).flat();
}

async function readRequests(info: NameInfo, reader: Reader, nowMs: number): Promise<PendingRerun[]> {
  const nameLength = notesOf(info).find((note) => note.type === 'exists')?.nameLength;
  if (nameLength === undefined) return [];
  const { board, name } = boardOf(info.name, nameLength);
  const requests = requestsOf((await ifReadable(board, reader)) ?? {}).filter((request) => request.name === name);
  const read = async (request: (typeof requests)[number]): Promise<PendingRerun[]> => {
    const progress = progressOf(
      request,
      (await latchOf(progressNameOf(info.name, request.id), reader))?.keys ?? [],
      nowMs,
    );
    return hasEnded(progress) ? [] : [{ scheduledAt: request.tick, requestedAt: request.at, state: progress.state }];
  };
  return (await Promise.all(requests.map(read))).flat();
}

async function latchOf(name: string, reader: Reader): Promise<NameInfo['latch']> {
  return (await ifReadable(name, reader))?.latch;
}

/** A board may be outside the reader's rights, and a long name leaves no room for those of the latches. */
async function ifReadable(name: string, reader: Reader): Promise<NameInfo | undefined> {
  try {
    return await reader.inspect(name);
  } catch (error) {
    const { code } = error as { readonly code?: unknown };
    if (code === 'LOCKD_UNAUTHORIZED' || code === 'LOCKD_INVALID') return undefined;
    throw error;
  }
}
