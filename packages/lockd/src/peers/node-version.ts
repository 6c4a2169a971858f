import { FIRST_LEVEL } from '../lock-table/commands/levels.ts';
import { isCount } from '../lock-table/commands/shape.ts';

/** What a node advertises about its software. */
export interface NodeVersion {
  /** The version in package.json. */
  readonly software: string;
  /** The highest cluster level that the node understands, or that its operator allows. */
  readonly level: number;
  /** When the node began to run a version that supports `level`. Wall clock, milliseconds since 1970. */
  readonly sinceMs: number;
  /**
   * Whether the node runs inside an application. The application may be rolled back to an earlier release, so the
   * cluster level then rises above that release's only when an operator asks for it.
   */
  readonly isEmbedded: boolean;
  /** Bytes of heap that the node allows the lock table to use. */
  readonly tableBudgetBytes?: number | undefined;
  /** Set if the node runs with `--autopilot`. */
  readonly hasAutopilot?: true | undefined;
  /** `machine` or `zone/machine` of an embedded instance. */
  readonly failureDomain?: string | undefined;
  /** Set if an embedded instance has `minVoters: 3`. */
  readonly keepsVoters?: true | undefined;
}

/** Stands for a missing or invalid version. It supports no level, so such a peer is refused. */
const UNKNOWN: NodeVersion = { software: '(unknown version)', level: 0, sinceMs: 0, isEmbedded: false };

const SOFTWARE_LENGTH_MAX = 64;
const FAILURE_DOMAIN_LENGTH_MAX = 512;

/** Parses the version information in a peer's handshake. */
export function nodeVersionIn(value: unknown): NodeVersion {
  if (typeof value !== 'object' || value === null) return UNKNOWN;
  const { software, level, sinceMs, isEmbedded, tableBudgetBytes, hasAutopilot, failureDomain, keepsVoters } =
    value as Partial<Record<keyof NodeVersion, unknown>>;
  const isKnown = Number.isSafeInteger(level) && (level as number) >= FIRST_LEVEL && Number.isFinite(sinceMs);
  if (!isKnown || typeof software !== 'string') return UNKNOWN;
  return {
    software: software.slice(0, SOFTWARE_LENGTH_MAX),
    level: level as number,
    sinceMs: sinceMs as number,
    isEmbedded: isEmbedded === true,
    ...(isCount(tableBudgetBytes) && tableBudgetBytes > 0 ? { tableBudgetBytes } : undefined),
    ...(hasAutopilot === true ? { hasAutopilot } : undefined),
    ...(isFailureDomain(failureDomain) ? { failureDomain } : undefined),
    ...(keepsVoters === true ? { keepsVoters } : undefined),
  };
}

/** Whether a failure domain received from another embedded instance is a non-empty string of acceptable length. */
export function isFailureDomain(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && value.length <= FAILURE_DOMAIN_LENGTH_MAX;
}
