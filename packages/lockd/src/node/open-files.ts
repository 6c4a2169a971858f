import { readFileSync } from 'node:fs';
import { GATEWAY_LIMITS } from '../requests/limits.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';

/** File descriptors reserved for the log and its snapshots. Half as many are reserved for peers. */
const RESERVED = 256;

/** Maximum numbers of connections on the client port and the peer port. */
export interface ConnectionShares {
  readonly clients: number;
  /** Extra connections allowed above the `clients` limit, so that health probes and operators can still connect. */
  readonly overflow: number;
  readonly peers: number;
  /** A file descriptor with this number or higher means that few are left. */
  readonly scarceFromHandle: number;
}

/**
 * Divides the file descriptors between the log and the connections. The log has priority, because a node that cannot
 * open a file must stop. `openFiles` is the limit of the process, including sockets.
 */
export function connectionShares(openFiles: number): ConnectionShares {
  const reserved = Math.min(RESERVED, Math.floor(openFiles / 4));
  const peers = Math.floor(reserved / 2);
  const overflow = Math.max(8, Math.floor(reserved / 4));
  return {
    clients: openFiles - reserved - peers - overflow,
    overflow,
    peers,
    // The kernel assigns the lowest free descriptor, so a high number shows that few are left, no matter whether the
    // log, connections or an embedding application use them.
    scarceFromHandle: openFiles - overflow,
  };
}

/**
 * Returns the open files limit of this process (`ulimit -n`), which Node.js raises to the hard limit. Returns
 * `Infinity` if it is unknown.
 */
export function openFilesLimit(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'utf8');
    return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

const LOG_INTERVAL_MS = 60_000;

/** Returns a function to call for each rejected connection. It logs at most once a minute. */
export function rejectionLog(log: Logger, clock: Clock, connections: number): () => void {
  let loggedMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = clock.nowMs();
    if (nowMs - loggedMs < LOG_INTERVAL_MS) return;
    loggedMs = nowMs;
    log.warn(
      connections === GATEWAY_LIMITS.maxConnections
        ? 'rejecting connections: the connection limit of the node is reached'
        : 'rejecting connections: the open files limit (`ulimit -n`) is reached',
      { connections },
    );
  };
}
