import { Candidacy, type CandidacyOwner, type Entry } from './candidacy.ts';
import type { Plan } from './plan.ts';
import type { SpreadId } from './spread-options.ts';

/** An item that stays free for this long goes to any member that lists it, because its taker may be broken. */
export const UNCLAIMED_MS = 2000;
/** How long a failure makes this member cautious. That includes its next request for an item of another. */
const FAILURE_MEMORY_MS = 80_000;

/** The result of listing the locks of the items. Times are those of the monotonic clock. */
export interface Survey<Id> {
  readonly plan: Plan;
  readonly self: number;
  readonly ids: ReadonlyMap<string, Id>;
  readonly startMs: number;
  readonly endMs: number;
  /** Whether this member may take free items. Its list must be current for that, or it would restart removed ones. */
  readonly mayClaim: boolean;
  /** Whether this member may ask for the items of others. */
  readonly mayMove: boolean;
  isInUse(name: string): boolean;
}

/** What a survey has left open. */
export interface Sequel {
  /** Whether an item may still lack an owner, or this member may have a needless request. */
  readonly needsSurvey: boolean;
  /** Whether this member has less than its share. */
  readonly isShort: boolean;
  /** Whether it waits for items of other members. */
  readonly isAsking: boolean;
}

/** The candidacies of one member. Carries out its part of a plan. */
export class Share<Id extends SpreadId> {
  readonly #owner: CandidacyOwner<Id>;
  /** By the name of the item's lock, as are the next two. */
  readonly #candidacies = new Map<string, Candidacy<Id>>();
  readonly #failedAtMs = new Map<string, number>();
  #freeSinceMs = new Map<string, number>();
  #probeCount = 0;

  constructor(owner: Omit<CandidacyOwner<Id>, 'onFailure'>) {
    this.#owner = {
      ...owner,
      onFailure: (name) => void this.#failedAtMs.set(name, owner.context.core.timers.now().monotonicMs),
      onEnd: (name) => {
        this.#candidacies.delete(name);
        owner.onEnd(name);
      },
    };
  }

  get candidacies(): ReadonlyMap<string, Candidacy<Id>> {
    return this.#candidacies;
  }

  act(survey: Survey<Id>): Sequel {
    const { plan, self } = survey;
    const free: { readonly name: string; readonly isOwn: boolean }[] = [];
    const wanted: string[] = [];
    let [count, isAsking] = [0, false];
    for (const [name, placement] of plan.placements) {
      const candidacy = this.#candidacies.get(name);
      const isTaker = placement.type !== 'kept' && placement.taker === self;
      if (placement.type === 'free') {
        if (candidacy === undefined) free.push({ name, isOwn: isTaker });
        // A function that has lost its lock may hang, so another member will have to take its item.
        if (isTaker && candidacy?.stage !== 'running') count++;
      } else if (placement.owner === self && placement.type === 'moving') candidacy?.end();
      else if (placement.owner === self) {
        count++;
        // Other code of this client holds the lock, such as an earlier spread that is stopping.
        if (candidacy === undefined) this.#stand(name, 'wait', survey);
      } else if (!isTaker) {
        if (candidacy?.stage === 'queued') candidacy.end();
      } else if (candidacy === undefined) wanted.push(name);
      else isAsking ||= candidacy.stage === 'queued';
    }
    const share = plan.shares.get(self) ?? 0;
    const allowance = this.#allowance(survey.endMs);
    this.#claim(survey.mayClaim ? free : [], Math.max(allowance, share - this.#candidacies.size), survey);
    const asked = survey.mayMove ? this.#someOf(wanted, allowance) : [];
    for (const name of asked) this.#stand(name, 'move', survey);
    const isUnanswered = [...this.#candidacies.values()].some(({ stage }) => stage === 'asking');
    return {
      needsSurvey: isUnanswered || this.#freeSinceMs.size > 0,
      isShort: count < share,
      isAsking: isAsking || asked.length > 0,
    };
  }

  #claim(free: readonly { readonly name: string; readonly isOwn: boolean }[], limit: number, survey: Survey<Id>): void {
    const sinceMs = new Map(free.map(({ name }) => [name, this.#freeSinceMs.get(name) ?? survey.endMs]));
    const own = free.filter(({ isOwn }) => isOwn);
    const overdue = free.filter(
      ({ name, isOwn }) => !isOwn && survey.startMs >= (sinceMs.get(name) as number) + UNCLAIMED_MS,
    );
    for (const { name } of [...own, ...overdue].slice(0, limit)) {
      sinceMs.delete(name);
      this.#stand(name, survey.isInUse(name) ? 'wait' : 'try', survey);
    }
    this.#freeSinceMs = sinceMs;
  }

  /**
   * Returns how many items this member may take from others. While as many items fail here as run, that is one more
   * than run. So a broken instance disturbs one item at a time, and an outage does not make every member try every item.
   */
  #allowance(nowMs: number): number {
    for (const [name, atMs] of this.#failedAtMs) if (nowMs - atMs > FAILURE_MEMORY_MS) this.#failedAtMs.delete(name);
    const running = [...this.#candidacies.values()].filter(({ isOwner }) => isOwner).length;
    return this.#failedAtMs.size >= Math.max(1, running) ? running + 1 : Number.POSITIVE_INFINITY;
  }

  /** Picks other items each time, so that no single one suffers from all the probes of a broken instance. */
  #someOf(names: readonly string[], limit: number): readonly string[] {
    if (names.length <= limit) return names;
    const first = this.#probeCount++ % names.length;
    return [...names.slice(first), ...names.slice(0, first)].slice(0, limit);
  }

  #stand(name: string, entry: Entry, { ids }: Survey<Id>): void {
    this.#candidacies.set(name, new Candidacy(name, ids.get(name) as Id, entry, this.#owner));
  }
}
