import { readFileSync } from 'node:fs';
import { GATEWAY_LIMITS } from '../requests/limits.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';

/** Number of files that are reserved for the log and its snapshots. Half as many are reserved for other nodes. */
const RESERVED = 256;

/** Numbers of connections that each port may have. */
export interface ConnectionShares {
  readonly clients: number;
  /** Connections beyond `clients`, for probes and operators. */
  readonly visitors: number;
  readonly peers: number;
  /** File handles with this number or a higher one show that few are left. */
  readonly scarceFromHandle: number;
}

/**
 * Divides the open files between log and connections. The log must get the files it needs, because a node that cannot
 * open one must stop. `openFiles` is the number of files that the process may have open, sockets included.
 */
export function connectionShares(openFiles: number): ConnectionShares {
  const reserved = Math.min(RESERVED, Math.floor(openFiles / 4));
  const peers = Math.floor(reserved / 2);
  const visitors = Math.max(8, Math.floor(reserved / 4));
  return {
    clients: openFiles - reserved - peers - visitors,
    visitors,
    peers,
    // The system gives the lowest free number. So this also notices files that the log or the application around the
    // node has open.
    scarceFromHandle: openFiles - visitors,
  };
}

/**
 * Returns the limit of open files of this process (`ulimit -n`), which Node has raised as far as it may. Returns
 * `Infinity` if the system does not tell.
 */
export function openFilesLimit(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8');
    return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

const SAY_AGAIN_MS = 60_000;

/** Returns a function to call for each connection that is turned away. It logs that at most once a minute. */
export function turnedAwayLog(log: Logger, clock: Clock, connections: number): () => void {
  let saidMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = clock.nowMs();
    if (nowMs - saidMs < SAY_AGAIN_MS) return;
    saidMs = nowMs;
    log.warn(
      connections === GATEWAY_LIMITS.maxConnections
        ? 'turns connections away: there are as many as a node takes'
        : 'turns connections away: there are as many as `ulimit -n` allows',
      { connections },
    );
  };
}
