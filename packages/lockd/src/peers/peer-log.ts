import type { Logger } from '../support/log.ts';

/**
 * Number of log messages remembered for deduplication, per peer and for all unknown names together. At the limit, the
 * set is cleared, so messages may be logged again.
 */
const MESSAGES_MAX = 64;

/** Logs peer events without repeating them. Otherwise two nodes that keep refusing each other would flood the log. */
export class PeerLog {
  readonly #log: Logger;
  /** Messages logged about each peer since its link was last opened or ended. */
  readonly #peers = new Map<string, Set<string>>();
  /** Messages logged about names that are not peers. */
  readonly #nonPeers = new Set<string>();

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Resets deduplication for `peer`. Call it when the peer is added, connects or disconnects. */
  begin(peer: string): void {
    this.#peers.set(peer, new Set());
  }

  /** Drops the deduplication state of a peer that was removed. */
  forget(peer: string): void {
    this.#peers.delete(peer);
  }

  /** Logs a message, unless the same was logged before. */
  logOnce(
    about: string,
    level: 'info' | 'warn' | 'error',
    message: string,
    fields: Record<string, string | number | boolean> = {},
  ): void {
    const key = `${about} ${message} ${JSON.stringify(fields)}`;
    const logged = this.#peers.get(about) ?? this.#nonPeers;
    if (logged.has(key)) return;
    if (logged.size >= MESSAGES_MAX) logged.clear();
    logged.add(key);
    this.#log[level](message, { peer: about, ...fields });
  }
}
