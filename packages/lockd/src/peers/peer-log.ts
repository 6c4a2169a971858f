import type { Logger } from '../support/log.ts';

/**
 * Number of messages that are remembered for each peer, and for all other names together. Beyond this all are
 * forgotten, and may be logged once more.
 */
const MESSAGES_MAX = 64;

/**
 * Logs what happens with peers, but each change only once. Two nodes that refuse each other again and again would fill
 * the log.
 */
export class PeerLog {
  readonly #log: Logger;
  /** Messages logged about each peer since its link was last opened or ended. */
  readonly #peers = new Map<string, Set<string>>();
  /** Messages logged about names that are not peers. */
  readonly #nonPeers = new Set<string>();

  constructor(log: Logger) {
    this.#log = log;
  }

  /** `peer` is a peer from now on, or its link was opened or ended. Whatever happens next is logged. */
  begin(peer: string): void {
    this.#peers.set(peer, new Set());
  }

  /** `peer` is no longer a peer. */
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
