import type { Session } from './session.ts';
import type { Revisit, WorkItem } from './state.ts';

/** Work that is left, in order. Adding and removing an item takes no longer if there are many. */
export class WorkQueue {
  #items: WorkItem[] = [];
  /** Index of the first item that is not done. */
  #head = 0;
  readonly #revisits: Map<Session, Revisit> = new Map();

  get length(): number {
    return this.#items.length - this.#head;
  }

  get first(): WorkItem | undefined {
    return this.#items[this.#head];
  }

  /** Returns the only `revisit` that the session can have, or undefined. */
  revisitOf(session: Session): Revisit | undefined {
    return this.#revisits.get(session);
  }

  push(item: WorkItem): void {
    this.#items.push(item);
    if (item.type === 'revisit') this.#revisits.set(item.session, item);
  }

  /** Removes the first item. Call this when it is done. */
  shift(): void {
    const { first } = this;
    if (first?.type === 'revisit') this.#revisits.delete(first.session);
    this.#head++;
    if (this.#head * 2 < this.#items.length) return;
    this.#items = this.#items.slice(this.#head);
    this.#head = 0;
  }

  toArray(): WorkItem[] {
    return this.#items.slice(this.#head);
  }
}
