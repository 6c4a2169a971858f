import { allowedBeside, type Member } from '../protocol/index.ts';

const BACKOFF_BASE_MS = 50;
const BACKOFF_MAX_MS = 2000;
/** An address that could not be reached is not tried again for this long, even if a node names it as the leader's. */
const UNREACHABLE_MS = 5000;
/**
 * An address that has never answered is not tried again for this long. Nodes behind a load balancer may name addresses
 * that cannot be reached from here.
 */
const FOREIGN_MS = 60_000;
/** A connection that ends sooner was of no use, even if a session was attached. */
const SHORT_LIFE_MS = 1000;
const MAX_ENDPOINTS = 256;
const NONE: ReadonlySet<string> = new Set();

/**
 * Chooses which endpoint to dial next, and when, from the nodes' reports and from failed dials. Endpoints come from the
 * configuration and from the member list.
 */
export class LeaderRouting {
  #configured: readonly string[];
  /** For each member's name, the address that nodes have given. */
  #learnt: ReadonlyMap<string, string> = new Map();
  #leader: string | undefined;
  /** The leader's address as a node named it last, even if the connection to that node is lost by now. */
  #named: string | undefined;
  readonly #failedMs = new Map<string, number>();
  readonly #answered = new Set<string>();
  /** The endpoint of the connection that ended last. Not a failure: its node may well be alive. */
  #lastLost: string | undefined;
  #failures = 0;
  /** Connections in a row that worked and had a short life. */
  #shortLives = 0;
  #cursor = 0;
  readonly #random: () => number;

  /** `random`: uniform in [0, 1). Clients start at different endpoints. */
  constructor(configured: readonly string[], random: () => number) {
    this.#configured = configured;
    this.#random = random;
    this.#cursor = Math.floor(random() * configured.length);
  }

  /** Replaces the configured addresses with newly resolved ones. Returns whether any of them is new. */
  configure(endpoints: readonly string[]): boolean {
    const previous = this.#configured;
    if (previous.length === 0) this.#cursor = Math.floor(this.#random() * endpoints.length);
    this.#configured = endpoints;
    return endpoints.some((endpoint) => !previous.includes(endpoint));
  }

  /** Whether an address that a node advertises may be used. */
  isAllowed(endpoint: string): boolean {
    return allowedBeside(this.#configured)(endpoint);
  }

  /** Known addresses, the configured ones first. */
  get endpoints(): readonly string[] {
    return [...new Set([...this.#configured, ...this.#learnt.values()])];
  }

  /**
   * `isCurrent` says whether the node knows a leader. A node that knows none may have left the cluster long ago, or
   * have an empty or damaged disk. So its list only adds to what is known.
   */
  learnMembers(members: readonly Member[], isCurrent: boolean): void {
    const known = this.#learnt;
    const learnt = new Map(isCurrent ? [] : known);
    for (const { name, client } of members) {
      const named = client !== null && this.isAllowed(client) ? client : undefined;
      // A node that was just started does not know all addresses.
      const endpoint = isCurrent ? (named ?? known.get(name)) : (known.get(name) ?? named);
      if (endpoint !== undefined && learnt.size < MAX_ENDPOINTS) learnt.set(name, endpoint);
    }
    this.#learnt = learnt;
  }

  /** Records the leader's address. `endpoint` is undefined if the leader or its address is unknown. */
  learnLeader(endpoint: string | undefined): void {
    // This leader is new. It may have refused a connection because it was starting, so try it again. A leader that was
    // named before may still be dead.
    if (endpoint !== undefined && endpoint !== this.#named) this.#failedMs.delete(endpoint);
    this.#named = endpoint;
    this.#leader = endpoint;
  }

  /** The leader's address, if trying it makes sense now. */
  leaderToTry(nowMs: number): string | undefined {
    const leader = this.#leader;
    return leader !== undefined && this.#isReachable(leader, nowMs) ? leader : undefined;
  }

  failed(endpoint: string, nowMs: number): void {
    this.#failures++;
    this.#failedMs.set(endpoint, nowMs);
    if (this.#failedMs.size > MAX_ENDPOINTS) this.#failedMs.clear();
  }

  /** Records that a node responds at this address. */
  answered(endpoint: string): void {
    if (this.#answered.size >= MAX_ENDPOINTS) this.#answered.clear();
    this.#answered.add(endpoint);
  }

  /** Forgets what went wrong at this address, because a session was attached or opened there. */
  succeeded(endpoint: string): void {
    this.#failures = 0;
    this.#failedMs.delete(endpoint);
    this.#lastLost = undefined;
  }

  /** Whether there is another endpoint that has not failed lately. */
  hasAnother(endpoint: string, nowMs: number): boolean {
    return this.endpoints.some((other) => other !== endpoint && this.#isReachable(other, nowMs));
  }

  /**
   * A connection that worked has ended. The next dial has no delay and goes to another node. If that node still names
   * this one as the leader, it is tried again. If connections end one after the other as soon as they work, there is a
   * delay.
   */
  lost(endpoint: string, livedMs: number): void {
    if (this.#leader === endpoint) this.#leader = undefined;
    this.#lastLost = endpoint;
    this.#shortLives = livedMs < SHORT_LIFE_MS ? this.#shortLives + 1 : 0;
    this.#failures = Math.max(0, this.#shortLives - 1);
  }

  /** Milliseconds to wait before the next dial: none for the first, then exponential with full jitter above half. */
  backoffMs(): number {
    if (this.#failures === 0) return 0;
    const ceiling = Math.min(BACKOFF_MAX_MS, BACKOFF_BASE_MS * 2 ** Math.min(this.#failures - 1, 16));
    return Math.round(ceiling / 2 + (this.#random() * ceiling) / 2);
  }

  /**
   * Returns the next endpoint to try: the leader if it can be reached, otherwise the next one in turn. Endpoints that
   * have failed lately, or whose connection was lost, come last. Leaves out those in `busy`, which have a connection.
   * Returns undefined if none is left.
   */
  next(nowMs: number, busy: ReadonlySet<string> = NONE): string | undefined {
    const leader = this.leaderToTry(nowMs);
    if (leader !== undefined && !busy.has(leader)) return leader;
    const endpoints = this.endpoints;
    let oldest: string | undefined;
    for (let step = 0; step < endpoints.length; step++) {
      const endpoint = endpoints[(this.#cursor + step) % endpoints.length] as string;
      if (busy.has(endpoint)) continue;
      if (endpoint !== this.#lastLost && this.#isReachable(endpoint, nowMs)) {
        this.#cursor = (this.#cursor + step + 1) % endpoints.length;
        return endpoint;
      }
      if (oldest === undefined || this.#failedAtMs(endpoint) < this.#failedAtMs(oldest)) oldest = endpoint;
    }
    return oldest;
  }

  #failedAtMs(endpoint: string): number {
    return this.#failedMs.get(endpoint) ?? Number.NEGATIVE_INFINITY;
  }

  #isReachable(endpoint: string, nowMs: number): boolean {
    return this.#failedAtMs(endpoint) + (this.#answered.has(endpoint) ? UNREACHABLE_MS : FOREIGN_MS) <= nowMs;
  }
}
