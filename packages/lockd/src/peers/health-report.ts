import { shortened } from '@lockd/client/portable';
import type { Condition } from '@lockd/client/protocol';
import { isCount } from '../lock-table/commands/shape.ts';
import { payloadContent } from './app-payload.ts';

/** How often callers of the Redis adapter have polled taken names at one node in the last minute. */
export type PollCounts = Readonly<Record<'names' | 'prefixes', readonly (readonly [name: string, count: number])[]>>;

/** A node's health, as it sends it to its peers. */
export interface HealthReport {
  readonly conditions: readonly Condition[];
  /** Number of client requests that the node has refused since it started. */
  readonly refusedCount: number;
  /** Null if the node has no access file. */
  readonly accessFileHash: string | null;
  readonly syncMs?: number | undefined;
  readonly eventLoopDelayMs?: number | undefined;
  readonly polls?: PollCounts | undefined;
}

const MAX_CONDITIONS = 64;
const MAX_MESSAGE_LENGTH = 2000;

/** Encodes a health report as JSON of bounded size. Conditions that affect all clients come first, so they are kept. */
export function encodeHealthReport(report: HealthReport): string {
  const conditions = report.conditions.slice(0, MAX_CONDITIONS).map((each) => ({
    ...each,
    message: shortened(each.message, MAX_MESSAGE_LENGTH),
  }));
  return JSON.stringify({ ...report, conditions });
}

/**
 * Decodes a health report. Returns undefined if it is malformed, instead of throwing: reports are only displayed, so a
 * bad one must not close the peer connection.
 */
export function decodeHealthReport(json: string): HealthReport | undefined {
  const content = (payloadContent(json) ?? {}) as Record<string, unknown>;
  const { conditions, refusedCount, accessFileHash, syncMs, eventLoopDelayMs, polls } = content;
  if (!Array.isArray(conditions) || !isCount(refusedCount)) return undefined;
  if (accessFileHash !== null && typeof accessFileHash !== 'string') return undefined;
  return {
    conditions: conditions.slice(0, MAX_CONDITIONS).filter(isCondition),
    refusedCount,
    accessFileHash,
    ...(typeof syncMs === 'number' && typeof eventLoopDelayMs === 'number' && { syncMs, eventLoopDelayMs }),
    ...(isPollCounts(polls) && { polls }),
  };
}

function isPollCounts(value: unknown): value is PollCounts {
  const { names, prefixes } = (value ?? {}) as Record<string, unknown>;
  const isRow = (row: unknown): boolean => Array.isArray(row) && typeof row[0] === 'string' && isCount(row[1]);
  return [names, prefixes].every((rows) => Array.isArray(rows) && rows.every(isRow));
}

function isCondition(value: unknown): value is Condition {
  const { code, effect, message, credential = '', subject = '' } = (value ?? {}) as Record<string, unknown>;
  return [code, effect, message, credential, subject].every((text) => typeof text === 'string');
}
