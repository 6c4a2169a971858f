import { finalError, type LockdError } from '../errors/errors.ts';
import { type Hello, PROTOCOL_VERSION, type Welcome } from '../protocol/index.ts';
import { withoutSecrets } from '../settings/endpoints.ts';
import type { Clock, Instant } from '../time/clock.ts';
import { Link, type LinkOwner } from './link.ts';
import type { Transport } from './transport.ts';

/** Maximum number of concurrent connections. */
const MAX_AT_ONCE = 4;
/** After this time without a response, an endpoint no longer delays lock requests or the check of other endpoints. */
const ANSWER_MS = 500;
/** How long the cluster ID check keeps waiting for the response of a slow endpoint. */
const SILENCE_MS = 2000;
/**
 * The cluster ID check delays the first lock request by at most this long. The remaining endpoints are still checked
 * afterwards.
 */
const TIMEOUT_MS = 2000;

export interface ClusterIdCheckOwner {
  /** Called when lock requests may be sent, because no endpoint is known to belong to another cluster. */
  onOneCluster(): void;
  /**
   * Called if the endpoints belong to two clusters, which is a permanent error. A slow endpoint's response can cause
   * this even after `onOneCluster`.
   */
  onTwoClusters(error: LockdError): void;
  /** Called when `dueMs` may have changed, so that the timer is set again. */
  arm(now: Instant): void;
}

export interface ClusterIdCheckOptions {
  readonly endpoints: readonly string[];
  readonly credentials: string | null;
  readonly clientName: string;
}

/**
 * Checks once that all endpoints report the same cluster ID. With one wrong address, two processes could hold the same
 * lock in different clusters. Endpoints that do not respond are skipped.
 */
export class ClusterIdCheck implements LinkOwner {
  readonly #owner: ClusterIdCheckOwner;
  readonly #options: ClusterIdCheckOptions;
  readonly #clock: Clock;
  readonly #transport: Transport;
  #endpoints: readonly string[];
  #unasked: readonly string[];
  #asked: readonly Link[] = [];
  /** Connections whose node has not responded for `ANSWER_MS`. */
  readonly #slow = new Set<Link>();
  /** Endpoints whose nodes had no cluster ID yet. They are checked again when the session is open. */
  #undecided: readonly string[] = [];
  /** For each cluster id, the endpoints that belong to that cluster. */
  readonly #answers = new Map<string, string[]>();
  #timeoutAtMs: number | undefined;
  #isSessionOpen = false;
  #state: 'asking' | 'one cluster' | 'over' = 'asking';
  #refusal: LockdError | undefined;

  constructor(
    owner: ClusterIdCheckOwner,
    options: ClusterIdCheckOptions,
    parts: { readonly clock: Clock; readonly transport: Transport },
  ) {
    this.#owner = owner;
    this.#options = options;
    this.#clock = parts.clock;
    this.#transport = parts.transport;
    this.#endpoints = options.endpoints;
    this.#unasked = [...new Set(options.endpoints)];
  }

  /** Replaces the endpoints with newly resolved ones. Has no effect after `begin`. */
  setEndpoints(endpoints: readonly string[]): void {
    if (this.#timeoutAtMs !== undefined) return;
    this.#unasked = endpoints.filter((each) => !this.#endpoints.includes(each) || this.#unasked.includes(each));
    this.#endpoints = endpoints;
  }

  get isDecided(): boolean {
    return this.#state !== 'asking';
  }

  /** The error for every lock request if the endpoints belong to two clusters. */
  get refusal(): LockdError | undefined {
    return this.#refusal;
  }

  /** Starts the check. Call it after the first node has responded. */
  begin(now: Instant): void {
    if (this.#timeoutAtMs !== undefined || this.#state === 'over') return;
    this.#timeoutAtMs = now.monotonicMs + TIMEOUT_MS;
    this.#askNext(now);
  }

  /** Called when a session is open. Rechecks the nodes that had no cluster ID yet. */
  sessionOpened(now: Instant): void {
    if (this.#isSessionOpen) return;
    this.#isSessionOpen = true;
    this.#unasked = [...this.#unasked, ...this.#undecided];
    this.#undecided = [];
    this.#askNext(now);
  }

  /** Records the cluster ID that a node reported on any connection. It is empty if the node has none yet. */
  record(endpoint: string, clusterId: string): void {
    if (this.#state === 'over' || !this.#endpoints.includes(endpoint)) return;
    this.#unasked = this.#unasked.filter((other) => other !== endpoint);
    this.#undecided = this.#undecided.filter((other) => other !== endpoint);
    if (clusterId === '') {
      if (!this.#isSessionOpen) this.#undecided = [...this.#undecided, endpoint];
      return;
    }
    const endpoints = this.#answers.get(clusterId) ?? [];
    if (!endpoints.includes(endpoint)) this.#answers.set(clusterId, [...endpoints, endpoint]);
    if (this.#answers.size < 2) return;
    this.#refusal = twoClustersError(this.#answers);
    this.stop();
    this.#owner.onTwoClusters(this.#refusal);
  }

  stop(): void {
    this.#state = 'over';
    for (const link of this.#asked) link.leave();
    this.#asked = [];
  }

  // Timer handling.

  /** Returns when `onTime` should be called next, or infinity if nothing is due. */
  dueMs(): number {
    const dues = this.#asked.map((link) => link.startedMs + (this.#slow.has(link) ? SILENCE_MS : ANSWER_MS));
    if (this.#state === 'asking' && this.#timeoutAtMs !== undefined) dues.push(this.#timeoutAtMs);
    return Math.min(Number.POSITIVE_INFINITY, ...dues);
  }

  onTime(now: Instant): void {
    for (const link of this.#asked) {
      if (link.startedMs + SILENCE_MS <= now.monotonicMs) link.fail(`no response within ${SILENCE_MS} ms`);
      else if (link.startedMs + ANSWER_MS <= now.monotonicMs) this.#slow.add(link);
    }
    this.#askNext(now);
    if (this.#timeoutAtMs !== undefined && this.#timeoutAtMs <= now.monotonicMs) this.#decide();
  }

  #askNext(now: Instant): void {
    if (this.#timeoutAtMs === undefined || this.#state === 'over') return;
    while (this.#asked.length - this.#slow.size < MAX_AT_ONCE && this.#unasked.length > 0) {
      const [endpoint, ...others] = this.#unasked as readonly [string, ...string[]];
      this.#unasked = others;
      this.#asked = [...this.#asked, new Link(this.#transport, endpoint, this, now.monotonicMs)];
    }
    if (this.#asked.length === this.#slow.size && this.#undecided.length === 0) this.#decide();
    if (this.#asked.length > 0 || this.#undecided.length > 0) {
      this.#owner.arm(now);
      return;
    }
    // End the check for good. A different cluster ID later on would not prove a wrong endpoint, because a cluster may
    // be wiped and bootstrapped again.
    this.#state = 'over';
  }

  #decide(): void {
    if (this.#state !== 'asking') return;
    this.#state = 'one cluster';
    this.#owner.onOneCluster();
  }

  // Connection events.

  helloOf(): Hello {
    const { clientName, credentials } = this.#options;
    return {
      version: PROTOCOL_VERSION,
      client: clientName,
      credentials,
      clusterId: null,
      sessions: [],
      onlyLeader: true,
    };
  }

  onWelcome(link: Link, welcome: Welcome): void {
    this.record(link.endpoint, welcome.clusterId);
    link.leave();
    this.#done(link);
  }

  onFrameBegin(): void {}

  onMessage(link: Link): void {
    // The node answered the handshake with an error, for example because of wrong credentials or another protocol
    // version.
    link.fail('no welcome');
  }

  onFrameEnd(): void {}

  onLinkClosed(link: Link): void {
    this.#done(link);
  }

  #done(link: Link): void {
    this.#asked = this.#asked.filter((other) => other !== link);
    this.#slow.delete(link);
    this.#askNext(this.#clock.now());
  }
}

function twoClustersError(answers: ReadonlyMap<string, readonly string[]>): LockdError {
  const clusters = [...answers].map(
    ([clusterId, endpoints]) => `${endpoints.map(withoutSecrets).join(', ')} to cluster ${clusterId}`,
  );
  const message = `the endpoints belong to two clusters, which do not share locks: ${clusters.join('; ')}. Remove the wrong addresses, or select a cluster with the \`clusterId\` option or --cluster-id`;
  return finalError('LOCKD_PROTOCOL', message);
}
