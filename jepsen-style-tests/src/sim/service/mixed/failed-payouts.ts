/**
 * A batch whose first tick fails, and an operator who finishes it later, after changes of its `keep` and its list. The
 * tick stays listed while its item is unfinished, and no rerun repeats finished work that the operator has not named.
 */
import type { Tick } from '@lockd/client';
import { period } from '../../../periods.ts';
import { Violation } from '../../world/violation.ts';
import type { Drawn, Table } from './options.ts';
import { type Scope, type Stage, THROWN } from './scope.ts';

const SHORT_KEEP_MS = 8000;
const LONG_KEEP_MS = 3_600_000;
const FAILING_ITEM = 1;

export const PAYOUT_ARGS = {
  key: ['march', undefined],
  /** Whether each later tick has other items. */
  listChanges: [true, false],
  /** The `keep` of the failed run, and that of all later ones. */
  keeps: [
    [SHORT_KEEP_MS, LONG_KEEP_MS],
    [LONG_KEEP_MS, LONG_KEEP_MS],
    [LONG_KEEP_MS, SHORT_KEEP_MS],
    [SHORT_KEEP_MS, SHORT_KEEP_MS],
  ],
  /** The pause before each request for a rerun. */
  pausesMs: [[12_000], [1000, 11_000], [6000, 6000], [1000]],
  /** Whether the item fails in the first rerun too. */
  failsAgain: [false, true],
  /** How the last request is forced. */
  force: [false, false, 'with its tick', 'without a tick'],
} as const satisfies Table;

type PayoutStep = Drawn<typeof PAYOUT_ARGS>;

const counts = new WeakMap<Stage, number>();

export async function failedPayouts(scope: Scope, step: PayoutStep): Promise<void> {
  const { stage, actor } = scope;
  // In a browser, `each` would interrupt the client's jobs at `close()`, unknown to the observer.
  if (actor.options.asInBrowser === true) return;
  counts.set(stage, (counts.get(stage) ?? 0) + 1);
  const payouts = new Payouts(scope, step, `payouts ${counts.get(stage)}`);
  // In the background, because an enclosing lock would otherwise be held for long.
  stage.spawn(payouts.operate());
}

class Payouts {
  readonly #scope: Scope;
  readonly #step: PayoutStep;
  readonly #name: string;
  readonly #job: { stop(): Promise<void> };
  /** The ticks that have started, in order. */
  readonly #ticks: number[] = [];
  /** Each finished item, with its key. */
  readonly #paid = new Set<string>();
  #failureCount = 0;
  #isForced = false;

  constructor(scope: Scope, step: PayoutStep, name: string) {
    this.#scope = scope;
    this.#step = step;
    this.#name = name;
    this.#job = scope.actor.client.schedule(name, '@every 5s', { onError: () => {} }, (tick) => this.#pay(tick));
  }

  async operate(): Promise<void> {
    const { stage, actor } = this.#scope;
    const { pausesMs, force } = this.#step;
    for (let waitedMs = 0; this.#failureCount === 0 && waitedMs < 20_000; waitedMs += 500) await stage.sleep(500);
    for (const [at, pauseMs] of pausesMs.entries()) {
      await stage.sleep(pauseMs);
      let failure: unknown;
      try {
        if (at === 0) await this.#checkListed();
        if (this.#failureCount > 0) await this.#rerun(at === pausesMs.length - 1 && force);
      } catch (error) {
        if (error instanceof Violation) throw error;
        failure = error;
      }
      stage.witness.stepEnded(actor, { call: 'failedPayouts' }, failure);
    }
    await this.#job.stop();
  }

  /** After a fault or a `close()`, an item may lack its record, and a tick its failure. */
  get #isCertain(): boolean {
    const { stage, actor } = this.#scope;
    return stage.batches?.isDisturbed === false && !actor.isClosing;
  }

  #jobOf(tick: number, id: number): string {
    return `${this.#step.key ?? tick} ${id}`;
  }

  #pay({ each, scheduledAt }: Tick): Promise<unknown> {
    const { key, listChanges, keeps, failsAgain } = this.#step;
    const tick = scheduledAt.getTime();
    const isRerun = this.#ticks.includes(tick);
    if (!isRerun) this.#ticks.push(tick);
    const position = this.#ticks.indexOf(tick);
    const ids = [0, 1, 2].map((id) => id + (listChanges ? 3 * position : 0));
    const keep = period(keeps[this.#failureCount === 0 ? 0 : 1]);
    return each('pay', ids, { id: Number, key, keep }, (id) => {
      if (position === 0 && id === FAILING_ITEM && this.#failureCount < (failsAgain ? 2 : 1)) {
        this.#failureCount++;
        throw THROWN;
      }
      const job = this.#jobOf(tick, id);
      if (isRerun && this.#paid.has(job) && !this.#isForced && this.#isCertain)
        this.#scope.stage.fail(new Violation('a rerun repeats no finished item', `${this.#name} pays ${job} again`));
      this.#paid.add(job);
    });
  }

  async #checkListed(): Promise<void> {
    const [first] = this.#ticks;
    if (first === undefined || this.#step.keeps[0] !== LONG_KEEP_MS) return;
    const rows = await this.#scope.actor.client.listSchedules(this.#name);
    const unfinished = rows.find(({ name }) => name === this.#name)?.unfinished ?? [];
    if (!unfinished.includes(first) && !this.#paid.has(this.#jobOf(first, FAILING_ITEM)) && this.#isCertain)
      throw new Violation('a failure stays listed', `${this.#name} lists ${JSON.stringify(unfinished)}, not ${first}`);
  }

  async #rerun(force: PayoutStep['force']): Promise<void> {
    const [first, latest] = [this.#ticks[0] as number, this.#ticks.at(-1) as number];
    this.#isForced = force !== false;
    const { scheduledAt } = await this.#scope.actor.client.rerunSchedule(this.#name, {
      force: this.#isForced,
      scheduledAt: force === 'with its tick' ? new Date(first) : undefined,
      wait: 6000,
    });
    if (force === 'without a tick' && scheduledAt.getTime() < latest)
      throw new Violation('`force` repeats only a named tick, or the latest', `${this.#name} repeats ${first}`);
  }
}
