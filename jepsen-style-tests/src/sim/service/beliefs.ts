import type { HeldLock } from '@lockd/client';
import type { World } from '@lockd/raft/testing';
import { Violation } from '../world/violation.ts';
import type { Belief } from './belief.ts';
import { isSameHold, type KnownRequest } from './known-request.ts';
import { CORRECTION_PPM, type ServiceProfile } from './profile.ts';
import type { SimClient } from './sim-client.ts';
import type { Truth, TruthEvents } from './truth.ts';

/** Tolerance for rounding: the service and the client use different clocks, both in whole milliseconds. */
const ROUNDING_MS = 3;
/** A robbed holder has heard of that by then, or has lost its session: no fault lasts longer, and no TTL. */
const NOTIFIED_WITHIN_US = 30_000_000;

/** What the judge asks about the log. */
type KnownLog = Pick<Truth, 'request' | 'index'>;

/**
 * Compares what clients believe with the log, at the moment when an entry takes effect. No client may believe that it
 * holds a lock that now belongs to another one. No client may lose anything before its time.
 */
export class Beliefs implements TruthEvents {
  readonly #world: World;
  readonly #profile: ServiceProfile;
  readonly #clients: () => readonly SimClient[];
  readonly #truth: () => KnownLog;
  readonly #expiredUs = new Map<number, number>();
  /** When thieves asked the holders to let go. */
  readonly #askedUs = new Map<KnownRequest, number>();
  /** When a grant was first seen to be stolen from an owner that still believed in it. */
  readonly #stolenUs = new Map<HeldLock, number>();
  /** How many comparisons there were. The summary shows it, because a check without comparisons shows nothing. */
  checked = 0;

  constructor(world: World, profile: ServiceProfile, clients: () => readonly SimClient[], truth: () => KnownLog) {
    this.#world = world;
    this.#profile = profile;
    this.#clients = clients;
    this.#truth = truth;
  }

  asksHolders(request: KnownRequest): void {
    this.#askedUs.set(request, this.#world.nowUs);
  }

  granted(request: KnownRequest): void {
    let permits = request.permits;
    let { limit } = request;
    for (const [client, belief] of this.#beliefs()) {
      const { lock, owner } = belief;
      const other = this.#truth().request(lock.session, lock.handle);
      if (other === undefined || isSameHold(other, request) || (other.isShared && request.isShared)) continue;
      const common = request.names.filter((name) => other.names.includes(name));
      if (common.length === 0) continue;
      if (request.isThief) {
        if (lock.held) this.#mayTake(request, other, owner);
        continue;
      }
      const name = common.find((each) => !other.stolen.includes(each));
      if (name === undefined) {
        this.#expectTheftNotice(belief);
        continue;
      }
      if (request.isPermit && other.isPermit) {
        if (lock.held) {
          permits += other.permits;
          limit = Math.min(limit, other.limit);
        }
        if (!request.slots.some((slot) => other.slots.includes(slot))) continue;
      }
      this.#mustHaveLost(client, belief, `${name} is granted to session ${request.session}`);
    }
    if (request.isPermit && permits > limit)
      throw new Violation(
        'limits of semaphores',
        `${permits} permits of ${request.names.join(', ')} are in use at index ${this.#truth().index}, and one of their holders allows ${limit}`,
      );
  }

  endedByItself(request: KnownRequest, why: string): void {
    for (const [client, belief] of this.#beliefs()) {
      if (belief.lock.session === request.session && belief.lock.handle === request.handle)
        this.#mustHaveLost(client, belief, `the service ends it: ${why}`);
    }
  }

  sessionExpired(session: number): void {
    this.#expiredUs.set(session, this.#world.nowUs);
    this.#notTooSoon(session, this.#world.nowUs, this.#clients());
    for (const client of this.#clients()) {
      // A client that relies on an expired session is wrong even if it holds no lock.
      if (client.countsOn !== session || !client.hasRunFreelyForUs(this.#profile.ttlMs * 1000)) continue;
      this.checked += 1;
      throw new Violation('told before lost', `${client.host} still counts on session ${session} when that expires`);
    }
  }

  /**
   * A client has received a frame. It may acknowledge a renewal of a session that has expired, so the check is
   * repeated.
   */
  received(client: SimClient): void {
    for (const [session, expiredUs] of this.#expiredUs) this.#notTooSoon(session, expiredUs, [client]);
  }

  #notTooSoon(session: number, expiredUs: number, clients: readonly SimClient[]): void {
    for (const client of clients) {
      const mayEndNs = client.sessionMayEndNs(session);
      if (mayEndNs === undefined) continue;
      this.checked += 1;
      const slackUs = ROUNDING_MS * 1000 + Math.ceil((this.#profile.ttlMs * 1000 * this.#profile.driftPpm) / 1_000_000);
      const earlyUs = mayEndNs / 1000 - expiredUs;
      if (earlyUs > slackUs)
        throw new Violation(
          'lease lower bound',
          `session ${session} of ${client.host} expired ${Math.ceil(earlyUs / 1000)} ms before the TTL after the sending of a renewal that was acknowledged`,
        );
    }
  }

  /** Checks that a thief who asks first gives the holders time, and takes nothing from later ones. */
  #mayTake(thief: KnownRequest, from: KnownRequest, owner: string): void {
    const askedUs = this.#askedUs.get(thief);
    // An earlier thief may have taken it, and the owner has not heard of that yet.
    const isOver = from.state === 'over' && from.endedAt < this.#truth().index;
    if (askedUs === undefined || isOver) return;
    this.checked += 1;
    const name = thief.names.join(', ');
    // Re-entries, and nested readers that bypass the queue, end with the older grant that let them in.
    const isNested = from.hold !== from.handle || (from.holding.length > 0 && (from.isShared || from.isUpgraded));
    if (from.grantedAt > thief.index && !isNested)
      throw new Violation(
        'asked before robbed',
        `${name} is taken from ${owner}, who got it after the thief had asked`,
      );
    const waitedMs = (this.#world.nowUs - askedUs) / 1000;
    if (waitedMs < thief.stealAfterMs - this.#slackMs(thief.stealAfterMs))
      throw new Violation(
        'asked before robbed',
        `${name} is taken from ${owner} ${waitedMs} ms after it was asked for, and the thief gave ${thief.stealAfterMs} ms`,
      );
  }

  #expectTheftNotice({ lock, owner }: Belief): void {
    if (!lock.held) return;
    const { nowUs } = this.#world;
    const sinceUs = this.#stolenUs.get(lock) ?? nowUs;
    this.#stolenUs.set(lock, sinceUs);
    if (nowUs - sinceUs > NOTIFIED_WITHIN_US)
      throw new Violation(
        'stolen and told',
        `${owner} still sees ${lock.name} as held ${(nowUs - sinceUs) / 1_000_000} s after it was stolen`,
      );
  }

  /** How much sooner than the clock of a client expects a time may be over for a node. */
  #slackMs(ms: number): number {
    return ROUNDING_MS + Math.ceil((ms * Math.max(this.#profile.driftPpm, CORRECTION_PPM)) / 1_000_000);
  }

  #mustHaveLost(client: SimClient, belief: Belief, what: string): void {
    this.checked += 1;
    const { lock, owner } = belief;
    if (lock.held)
      throw new Violation(
        'told before lost',
        `${owner} still sees ${lock.name} (token ${lock.token}) as held, for another ${lock.remaining} ms, when ${what} at index ${this.#truth().index}`,
      );
    // The SDK gives up 2 % of the TTL and 100 ms early. If the event loop ran freely for a TTL, its timers have fired
    // by then.
    const isFree = client.hasRunFreelyForUs(this.#profile.ttlMs * 1000);
    if (isFree && lock.state === 'lost' && !lock.signal.aborted)
      throw new Violation('told before lost', `${owner} has lost ${lock.name} without a signal, when ${what}`);
  }

  *#beliefs(): Generator<[SimClient, Belief]> {
    for (const client of this.#clients()) for (const belief of client.beliefs) yield [client, belief];
  }
}
