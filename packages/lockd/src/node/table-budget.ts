import { getHeapStatistics } from 'node:v8';
import { resourceLimits } from 'node:worker_threads';

const MIB = 1024 * 1024;
/** Usual size of V8's young generation. The heap limit includes it, but it holds no long-lived state. */
const YOUNG_MIB = 48;
/** Heap reserved for code, connections, and the nonces of closed and expired sessions. */
const BASE_BYTES = 32 * MIB;
/**
 * Fraction of the heap for the lock table. A node that installs a snapshot has two tables for a while, and the garbage
 * collector needs room too.
 */
const HEAP_SHARE = 1 / 3;
const BUDGET_MIN_BYTES = 4 * MIB;
const ROUND_MIB = 64;
const OLD_SPACE_FLAG = /--max[-_]old[-_]space[-_]size[= ]"?(\d+)/g;

/** The settings that determine the heap limit of a thread. */
export interface HeapLimits {
  /** `heap_size_limit` of V8. */
  readonly totalBytes: number;
  /** NODE_OPTIONS, followed by Node's command-line flags. */
  readonly flags: string;
  /** Limit of the old generation of a worker thread. Undefined on the main thread. */
  readonly workerOldMib: number | undefined;
  /** The same for the young generation. */
  readonly workerYoungMib?: number | undefined;
}

function ownHeapLimits(): HeapLimits {
  return {
    totalBytes: getHeapStatistics().heap_size_limit,
    flags: [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' '),
    workerOldMib: resourceLimits?.maxOldGenerationSizeMb,
    workerYoungMib: resourceLimits?.maxYoungGenerationSizeMb,
  };
}

/** Returns how many bytes of the heap the lock table may use. */
export function tableBudgetBytes(limits: HeapLimits = ownHeapLimits()): number {
  const { totalBytes, flags, workerOldMib, workerYoungMib = YOUNG_MIB } = limits;
  // V8 reports only the total heap limit, and the young generation can be much larger than usual. So prefer the
  // configured size of the old generation.
  const flagMib = Number([...flags.matchAll(OLD_SPACE_FLAG)].at(-1)?.[1] ?? 0);
  const oldMib = flagMib || workerOldMib || Number.POSITIVE_INFINITY;
  const oldBytes = Math.min(oldMib * MIB, totalBytes - Math.min(workerYoungMib, YOUNG_MIB) * MIB);
  return Math.max(BUDGET_MIN_BYTES, Math.floor((oldBytes - BASE_BYTES) * HEAP_SHARE));
}

/** Returns a round `--max-old-space-size` that gives the lock table at least this budget. */
export function oldSpaceMibFor(budgetBytes: number): number {
  return ROUND_MIB * Math.ceil((budgetBytes / HEAP_SHARE + BASE_BYTES) / MIB / ROUND_MIB);
}
