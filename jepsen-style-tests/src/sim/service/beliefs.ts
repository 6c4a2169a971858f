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
/**
 * How long the former holder of a stolen lock may consider it held. By then it has been notified or has lost its
 * session, because no fault or TTL lasts longer.
 */
const NOTIFIED_WITHIN_US = 30_000_000;

/** The part of the reference model of the committed log that this checker queries. */
type KnownLog = Pick<Truth, 'request' | 'index'>;

/**
 * Compares the clients' view of their locks with the Raft log whenever an entry is applied. No client may consider a
 * lock held that now belongs to another client, and no session may expire before its TTL.
 */
export class Beliefs implements TruthEvents {
  readonly #world: World;
  readonly #profile: ServiceProfile;
  readonly #clients: () => readonly SimClient[];
  readonly #truth: () => KnownLog;
  readonly #expiredUs = new Map<number, number>();
  /** For each steal with a notice period: when the notice to the holders began. */
  readonly #askedUs = new Map<KnownRequest, number>();
  /** When each lock was first seen to be stolen while its owner still considered it held. */
  readonly #stolenUs = new Map<HeldLock, number>();
  /** The number of comparisons. The run's summary shows it, so that a check that never ran is noticed. */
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
      // It is a violation if a client still relies on the expired session, even if it holds no lock.
      if (client.countsOn !== session || !client.hasRunFreelyForUs(this.#profile.ttlMs * 1000)) continue;
      this.checked += 1;
      throw new Violation('told before lost', `${client.host} still counts on session ${session} when that expires`);
    }
  }

  /**
   * Called when a client receives a frame. Repeats the check that no session expired before its TTL, because the frame
   * may confirm a renewal of a session that the cluster has already expired.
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

  /** Checks that a steal with notice waits for the notice period, and takes nothing from holders that came later. */
  #mayTake(thief: KnownRequest, from: KnownRequest, owner: string): void {
    const askedUs = this.#askedUs.get(thief);
    // Skip a holder whose grant had already ended, for example by an earlier steal of which it has not been notified
    // yet.
    const isOver = from.state === 'over' && from.endedAt < this.#truth().index;
    if (askedUs === undefined || isOver) return;
    this.checked += 1;
    const name = thief.names.join(', ');
    // A steal with a notice period must not take a lock that was granted after the steal was requested. The exception
    // is a re-entrant or nested shared acquire, because it ends together with its older outer lock.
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

  /**
   * Returns how much earlier a period of `ms` may end on a node's clock than on a client's, given clock drift and
   * rounding.
   */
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
    // The SDK reports a loss 2 % of the TTL plus 100 ms before the expiry. So if the client's event loop was not
    // blocked for the last TTL, `lock.signal` must have aborted by now.
    const isFree = client.hasRunFreelyForUs(this.#profile.ttlMs * 1000);
    if (isFree && lock.state === 'lost' && !lock.signal.aborted)
      throw new Violation('told before lost', `${owner} has lost ${lock.name} without a signal, when ${what}`);
  }

  *#beliefs(): Generator<[SimClient, Belief]> {
    for (const client of this.#clients()) for (const belief of client.beliefs) yield [client, belief];
  }
}
