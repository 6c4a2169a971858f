import type { InContext } from '../time/context.ts';
import { nodeModule } from '../time/node-module.ts';

interface Events {
  readonly setMaxListeners?: (count: number, signal: AbortSignal) => void;
  readonly getEventListeners?: (signal: AbortSignal, type: string) => readonly (() => void)[];
}

const events = nodeModule<Events>('node:events');

/** Does something that only Node can do with a signal. */
function inNode(action: (node: Events) => void): void {
  try {
    if (events !== undefined) action(events);
  } catch {
    // A test with an imitation of a page has other signals, which Node does not know.
  }
}

/** A signal for the program. Its listeners run in the async context in which the signal was first read. */
export class ListenedSignal {
  readonly #controller: AbortController = new AbortController();
  readonly #inContext: InContext;

  constructor(inContext: InContext) {
    this.#inContext = inContext;
    // Work passes the signal to any number of requests. Node would warn of a leak from the eleventh listener on.
    inNode((node) => node.setMaxListeners?.(0, this.signal));
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason: unknown): void {
    const { signal } = this;
    this.#inContext(() => this.#controller.abort(reason));
    // They are never called again. Aborted signals are kept for long, and with them the listeners would keep all their data.
    inNode((node) => {
      for (const listener of node.getEventListeners?.(signal, 'abort') ?? [])
        for (const capture of [false, true]) signal.removeEventListener('abort', listener, { capture });
    });
  }
}
