import type { Internet } from 'lockd/service';
import type { FaultInjector } from '../world/fault-injector.ts';

/** Cuts links between hosts. Each cut ends by itself. */
export class StreamCuts {
  readonly #internet: Internet;
  readonly #injector: FaultInjector;

  constructor(internet: Internet, injector: FaultInjector) {
    this.#internet = internet;
    this.#injector = injector;
  }

  /**
   * Cuts the links between the hosts `some` and `rest` for `lastsUs`. `in` drops only traffic to `some`, and `out` only
   * traffic from them.
   */
  between(some: readonly string[], rest: readonly string[], direction: 'both' | 'in' | 'out', lastsUs: number): void {
    const internet = this.#internet;
    this.#injector.log(
      'cuts',
      `${some.join(' ')} from ${rest.join(' ')} (${direction}) for ${Math.floor(lastsUs / 1000)} ms`,
    );
    const mends: (() => void)[] = [];
    for (const one of some) {
      for (const other of rest) {
        if (direction !== 'in') mends.push(internet.cut(one, other));
        if (direction !== 'out') mends.push(internet.cut(other, one));
      }
    }
    this.#injector.later(lastsUs, () => {
      for (const mend of mends) mend();
    });
  }
}
