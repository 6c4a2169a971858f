import { itemNameOf, type ListSummary, type NameInfo } from '../../protocol/index.ts';
import type { Duration } from '../../settings/durations.ts';
import type { Candidacy } from './candidacy.ts';
import { pause, pauseAfter, type SpreadContext } from './context.ts';
import { ItemReader } from './item-reader.ts';
import { type Items, isSameList } from './items.ts';
import { type MemberNews, Membership } from './membership.ts';
import { Pace } from './pace.ts';
import { planOf } from './plan.ts';
import { Share, UNCLAIMED_MS } from './share.ts';
import type { SpreadBody, SpreadId } from './spread-options.ts';

/** The pause before this member requests an item again whose term was lost, as in an election. */
const AFTER_CANDIDACY_MS = 1000;

export interface SpreadSettings<Id extends SpreadId> {
  readonly items: Items<Id> | (() => unknown);
  readonly everyMs: number;
  readonly lease: Duration | undefined;
  readonly body: SpreadBody<Id>;
}

/**
 * One member of a spread. It surveys the locks of the items after each event that can leave one without an owner, and
 * then again until nothing is left open. While all is settled, it sends nothing.
 */
export class Coordinator<Id extends SpreadId> {
  readonly #context: SpreadContext<Id>;
  readonly #share: Share<Id>;
  readonly #reader: ItemReader<Id> | undefined;
  /** Ends the wait for something to do. */
  readonly #wakers = new Set<() => void>();
  readonly #pace = new Pace();
  /** Both are set by the first list. Without one, this client could take no item, and so is no member. */
  #items: Items<Id> | undefined;
  #membership: Membership | undefined;
  /** The member whose announced list differs from that of this member, which therefore calls `items` again. */
  #contradictor: number | undefined;

  constructor(context: SpreadContext<Id>, { items, everyMs, lease, body }: SpreadSettings<Id>) {
    this.#context = context;
    this.#share = new Share({
      context,
      body,
      lease,
      onFailedMove: () => this.#pace.moveFailed(this.#nowMs),
      onVacated: () => {
        this.#membership?.announce();
        this.#surveyIn(AFTER_CANDIDACY_MS);
      },
      onEnd: (name) => {
        // Other members may still list the item.
        if (this.#items?.ids.has(name) === false) this.#membership?.announce();
        this.#surveyIn(AFTER_CANDIDACY_MS);
      },
    });
    if (typeof items === 'function')
      this.#reader = new ItemReader<Id>(context, items, everyMs, (list, isPrompted) => this.#onItems(list, isPrompted));
    else this.#onItems(items, false);
    void this.#surveyWhenDue();
  }

  get candidacies(): ReadonlyMap<string, Candidacy<Id>> {
    return this.#share.candidacies;
  }

  /** Resolves when the spread has stopped, and the others can see that. */
  get left(): Promise<void> | undefined {
    return this.#membership?.left;
  }

  get #nowMs(): number {
    return this.#context.core.timers.now().monotonicMs;
  }

  /** Whether a member has a newer list, and so takes the free items until this one has read its own again. */
  get #isOutdated(): boolean {
    const contradictor = this.#reader?.isDoubted === true ? this.#contradictor : undefined;
    return contradictor !== undefined && this.#membership?.members.includes(contradictor) === true;
  }

  /** Whether a plan can give this member more items. */
  get #hasRoom(): boolean {
    const [{ ids }, { members }] = [this.#items as Items<Id>, this.#membership as Membership];
    return this.candidacies.size < ids.size / members.length;
  }

  #summary(): ListSummary {
    const { ids, digest } = this.#items as Items<Id>;
    return { count: ids.size, digest: this.#isOutdated ? undefined : digest };
  }

  #onItems(items: Items<Id>, isPrompted: boolean): void {
    const [before, wasDoubted] = [this.#items, this.#contradictor !== undefined];
    const hasChanged = before !== undefined && !isSameList(before, items);
    this.#items = items;
    if (this.#reader?.isDoubted !== true) this.#contradictor = undefined;
    this.#membership ??= new Membership(this.#context, {
      summary: () => this.#summary(),
      onNews: (news) => this.#onNews(news),
    });
    if (hasChanged || wasDoubted) this.#surveyIn(0);
    if (!hasChanged) return;
    for (const [name, candidacy] of this.candidacies) if (!items.ids.has(name)) candidacy.end();
    // Otherwise a list that changes with each call would make the members prompt each other without end.
    if (!isPrompted) this.#membership.announce();
  }

  #onNews({ isUrgent, haveMembersChanged, isAnnounced, lists }: MemberNews): void {
    const different = lists.findLast(({ digest }) => digest !== undefined && digest !== this.#items?.digest);
    if (different !== undefined && this.#reader !== undefined) {
      this.#contradictor = different.member;
      this.#reader.doubt();
    }
    if (haveMembersChanged) this.#pace.membersChanged(this.#nowMs);
    if (isUrgent && this.#hasRoom) this.#pace.surveyAtOnce();
    // One survey then shows whether the others have taken the items, and it does not slow theirs.
    else if (isUrgent) this.#pace.surveyAt(this.#nowMs + UNCLAIMED_MS);
    // The new list usually arrives earlier, and starts a survey too.
    if (isAnnounced) this.#pace.surveyAt(this.#nowMs + (this.#isOutdated ? UNCLAIMED_MS : 0));
    for (const wake of this.#wakers) wake();
  }

  #surveyIn(ms: number): void {
    const dueMs = this.#pace.dueMs;
    this.#pace.surveyAt(this.#nowMs + ms);
    if (this.#pace.dueMs < dueMs) for (const wake of this.#wakers) wake();
  }

  async #surveyWhenDue(): Promise<void> {
    const context = this.#context;
    while (!context.stopped.aborted) {
      const startMs = this.#nowMs;
      // The news of joining again starts a survey.
      const restMs = this.#membership?.self === undefined ? Number.POSITIVE_INFINITY : this.#pace.dueMs - startMs;
      if (restMs > 0) {
        await pause(this.#context, restMs, this.#wakers);
        continue;
      }
      this.#pace.began();
      const locks = await context.list(itemNameOf(context.name, ''), context.stopped).catch(async (error: unknown) => {
        this.#pace.surveyAtOnce();
        await pause(this.#context, pauseAfter(error, context));
      });
      if (locks !== undefined && !context.stopped.aborted) this.#act(locks, startMs);
    }
  }

  #act(locks: readonly NameInfo[], startMs: number): void {
    const [membership, { ids }] = [this.#membership as Membership, this.#items as Items<Id>];
    const { members, self } = membership;
    if (self === undefined) return;
    const endMs = this.#nowMs;
    const sessions = new Map(
      locks.map(({ name, holders, waiters }) => [name, [...holders, ...waiters].map(({ session }) => session)]),
    );
    const mayMove = this.#pace.takeBalance(endMs);
    const { needsSurvey, isShort, isAsking } = this.#share.act({
      plan: planOf({ items: [...ids.keys()], members, sessionsOf: (name) => sessions.get(name) ?? [] }),
      self,
      ids,
      startMs,
      endMs,
      mayClaim: !this.#isOutdated,
      mayMove,
      isInUse: (name) => sessions.has(name),
    });
    this.#pace.ended(endMs, locks.length);
    if (needsSurvey) this.#pace.surveyAt(endMs + UNCLAIMED_MS);
    if (isShort) this.#pace.balanceLater(endMs);
    // Also for earlier requests, which an owner may have judged by another list.
    if (mayMove && isAsking) membership.announce();
  }
}
