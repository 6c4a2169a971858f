import type { Print } from './simulation.ts';

/** How many of a run's final events the outline shows without filtering. */
const TAIL = 15;
/**
 * The number of final events shown, instead of `TAIL`, if the outline also has client or log events about the failure.
 * Those are more informative, so fewer final events are needed.
 */
const TAIL_OF_STORY = 3;
/** The maximum number of important events, such as faults and leader changes, shown before the final events. */
const TELLING = 60;
/** The maximum number of client and log events about the failure that the outline shows. */
const DETAILS = 12;
/** How many client and log events are buffered. Which of them matter is known only once the run has failed. */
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
  'performs',
]);
/** Events that occur at every normal node start, which the outline omits. */
const ORDINARY = /^(is joining|is serving|recovers term 1, log up to 1(,|$))/;

/** Matches the names of sessions, locks and clients in failure messages and events. */
const SUBJECTS = /\b(?:session \d+|[a-z]+:\d+|c\d+)\b/g;

const NODE = /^n\d/;

interface Shown {
  readonly event: number;
  readonly line: string;
}

/** Condenses the trace of a simulated run to about one page: faults, leader changes and the events before a failure. */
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

  /**
   * Returns the lines of the outline. Client and log events are included if they mention a session, lock or client that
   * the message `failure` names.
   */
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
