import { HeldLock } from '../../api/held-lock.ts';
import { LOCK } from '../../api/results.ts';
import {
  type HolderInfo,
  LIMITS,
  type ListSummary,
  memberMark,
  ROLE_METADATA,
  summaryOfMark,
} from '../../protocol/index.ts';
import { pause, pauseAfter, type SpreadContext } from './context.ts';

/** Each announcement makes all other members list the items. */
const ANNOUNCEMENT_GAP_MS = 1000;

export interface MemberNews {
  /** Whether a member has left, or this one has joined. Items may then lack an owner. */
  readonly isUrgent: boolean;
  readonly haveMembersChanged: boolean;
  /** Whether one of the earlier members has called `announce()`. */
  readonly isAnnounced: boolean;
  /** The lists of the other members that have just joined or called `announce()`. */
  readonly lists: readonly (ListSummary & { readonly member: number })[];
}

export interface MembershipOwner {
  summary(): ListSummary;
  onNews(news: MemberNews): void;
}

/** The members of a spread are the sessions that hold its lock in shared mode. */
export class Membership {
  readonly #context: SpreadContext;
  readonly #owner: MembershipOwner;
  /** Ends the wait for something to do. */
  readonly #wakers = new Set<() => void>();
  #members: readonly number[] = [];
  #holders: ReadonlySet<string> = new Set();
  #isDue = true;
  /** Resolves when the spread has stopped, and its lock is released. Never rejects. */
  readonly left: Promise<void>;

  constructor(context: SpreadContext, owner: MembershipOwner) {
    this.#context = context;
    this.#owner = owner;
    this.left = this.#hold();
    void this.#watch();
  }

  /** Their sessions, the latest first. */
  get members(): readonly number[] {
    return this.#members;
  }

  /** The session of this client, if the others see it as a member. */
  get self(): number | undefined {
    const { id } = this.#context.core.session;
    return this.#members.includes(id) ? id : undefined;
  }

  /**
   * Notifies the other members, after all earlier requests of this client have taken effect. It replaces this member's
   * hold with a new one, because a watch reports only changes that last.
   */
  announce(): void {
    this.#isDue = true;
    for (const wake of this.#wakers) wake();
  }

  async #hold(): Promise<void> {
    const { stopped } = this.#context;
    let lock: HeldLock | undefined;
    while (!stopped.aborted) {
      if (!this.#isDue) {
        await pause(this.#context, Number.POSITIVE_INFINITY, this.#wakers);
        continue;
      }
      this.#isDue = false;
      const earlier = lock?.held === true ? lock : undefined;
      try {
        lock = await this.#acquire(earlier);
        HeldLock.holdOf(lock).whenLost(() => this.announce());
        this.#isDue ||= !lock.held;
        if (earlier !== undefined) void HeldLock.dispose(earlier);
        await pause(this.#context, ANNOUNCEMENT_GAP_MS);
      } catch (error) {
        this.#isDue = true;
        await pause(this.#context, pauseAfter(error, this.#context));
      }
    }
    if (lock !== undefined) await HeldLock.dispose(lock);
  }

  #acquire(earlier: HeldLock | undefined): Promise<HeldLock> {
    const { acquiring, name, stopped: signal } = this.#context;
    const metadata = { [ROLE_METADATA.member]: memberMark(this.#owner.summary()) };
    const options = { mode: 'shared', wait: LIMITS.maxDurationMs, metadata, signal } as const;
    // With `holding`, the request passes a waiter that needs the lock exclusively.
    const extra = earlier && { holding: [earlier.handle] };
    return acquiring.acquire('spread', LOCK, name, options, extra) as Promise<HeldLock>;
  }

  async #watch(): Promise<void> {
    const context = this.#context;
    const { name, stopped } = context;
    while (!stopped.aborted) {
      try {
        for await (const { holders } of context.watch(name, stopped))
          this.#update(holders.filter(({ mode }) => mode === 'shared'));
        return;
      } catch (error) {
        await pause(this.#context, pauseAfter(error, context));
      }
    }
  }

  #update(holders: readonly HolderInfo[]): void {
    const keyOf = ({ session, handle }: HolderInfo): string => `${session} ${handle}`;
    const own = this.#context.core.session.id;
    const [before, now] = [new Set(this.#members), new Set(holders.map(({ session }) => session))];
    // The lists that were announced before this member joined are no newer than its own.
    const fresh = before.has(own)
      ? holders.filter((each) => each.session !== own && !this.#holders.has(keyOf(each)))
      : [];
    const hasAnyLeft = this.#members.some((member) => !now.has(member));
    this.#members = [...now].sort((a, b) => b - a);
    this.#holders = new Set(holders.map(keyOf));
    this.#owner.onNews({
      isUrgent: hasAnyLeft || (now.has(own) && !before.has(own)),
      haveMembersChanged: hasAnyLeft || now.size > before.size,
      isAnnounced: fresh.some(({ session }) => before.has(session)),
      lists: fresh.flatMap(({ session, metadata }) => {
        const summary = summaryOfMark(metadata?.[ROLE_METADATA.member]);
        return summary === undefined ? [] : [{ ...summary, member: session }];
      }),
    });
  }
}
