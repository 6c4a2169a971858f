import type { Print } from './simulation.ts';

/** How many of the last events are shown, whatever they are. */
const TAIL = 15;
/**
 * How many of the last events are shown if there are client or log events about the failure, which are more
 * informative.
 */
const TAIL_OF_STORY = 3;
/** At most this many important events before the last ones are shown. */
const TELLING = 60;
/** At most this many lines of clients and the log are shown, of those that concern the failure. */
const DETAILS = 12;
/** How many lines of clients and the log are kept until the failure shows which of them matter. */
const DETAILS_KEPT = 5_000;

/** Events that the outline shows besides faults and role changes: nodes that start and stop, and membership changes. */
const TELLING_EVENTS: ReadonlySet<string> = new Set([
  'recovers',
  'is',
  'is killed',
  'loses power',
  'receives SIGTERM',
  'has stopped',
  'exits',
  'comes back with an empty disk',
  'takes a snapshot',
  'works with',
]);
/** Every start has these events, so they are left out. */
const ORDINARY = /^(is joining|is serving|recovers term 1, log up to 1(,|$))/;

/** The names of locks, sessions and clients in failures and events. */
const SUBJECTS = /\b(?:session \d+|[a-z]+:\d+|c\d+)\b/g;

const NODE = /^n\d/;

interface Shown {
  readonly event: number;
  readonly line: string;
}

/** Collects what a reader needs to follow a run. That is one page, however long the run was. */
export class Outline {
  #events = 0;
  #dropped = 0;
  readonly #telling: Shown[] = [];
  /** Events of clients and the log, with the names that they mention. */
  readonly #details: (Shown & { readonly subjects: readonly string[] })[] = [];
  #tail: Shown[] = [];
  readonly #leaders = new Set<string>();
  #members = '';

  readonly print: Print = (line, who, what) => {
    this.#events += 1;
    const shown = { event: this.#events, line };
    if (this.#tail.length === TAIL) this.#tail.shift();
    this.#tail.push(shown);
    const text = line.slice(line.indexOf(what));
    if (this.#isTelling(who, what, text)) {
      this.#telling.push(shown);
      if (this.#telling.length > TELLING + TAIL) {
        this.#telling.shift();
        this.#dropped += 1;
      }
    } else if (!NODE.test(who)) {
      this.#details.push({ ...shown, subjects: [who, ...(text.match(SUBJECTS) ?? [])] });
      if (this.#details.length > 2 * DETAILS_KEPT) this.#details.splice(0, DETAILS_KEPT);
    }
  };

  /** The outline. `failure` is its message: events of clients and the log are shown if they mention the same names. */
  lines(failure = ''): string[] {
    const subjects = new Set(failure.match(SUBJECTS));
    const aboutIt = this.#details.filter((details) => details.subjects.some((subject) => subjects.has(subject)));
    const tail = aboutIt.length > 0 ? this.#tail.slice(-TAIL_OF_STORY) : this.#tail;
    const firstOfTail = this.#events - tail.length + 1;
    const before = this.#telling.filter(({ event }) => event < firstOfTail);
    const telling = before.slice(-TELLING);
    const dropped = this.#dropped + before.length - telling.length;
    const details = aboutIt.filter(({ event }) => event < firstOfTail).slice(-DETAILS);
    const shown = [...telling, ...details].sort((left, right) => left.event - right.event);
    const skipped = this.#events - tail.length - shown.length;
    return [
      ...(dropped > 0 ? [`              … ${dropped} telling events before that`] : []),
      ...shown.map(({ line }) => line),
      ...(skipped > 0 ? [`              … ${skipped} others so far; from here on everything`] : []),
      ...tail.map(({ line }) => line),
    ];
  }

  #isTelling(who: string, what: string, text: string): boolean {
    if (who === 'nemesis') return true;
    if (what === 'becomes') return this.#isTellingRole(who, text);
    if (what === 'works with') {
      const isNews = text !== this.#members;
      this.#members = text;
      return isNews;
    }
    return TELLING_EVENTS.has(what) && !ORDINARY.test(text);
  }

  /** Whether the event shows a node becoming candidate or leader, or stepping down. */
  #isTellingRole(who: string, text: string): boolean {
    const hasLed = this.#leaders.delete(who);
    if (text.startsWith('becomes leader')) this.#leaders.add(who);
    return hasLed || /^becomes (leader|candidate)/.test(text);
  }
}
