import type { Internet } from 'lockd/service';
import type { Strikes } from '../world/strikes.ts';

/** Cuts links between hosts. Each cut ends by itself. */
export class StreamCuts {
  readonly #internet: Internet;
  readonly #strikes: Strikes;

  constructor(internet: Internet, strikes: Strikes) {
    this.#internet = internet;
    this.#strikes = strikes;
  }

  /** `in` cuts what `some` would receive, and `out` what they send. */
  between(some: readonly string[], rest: readonly string[], direction: 'both' | 'in' | 'out', lastsUs: number): void {
    const internet = this.#internet;
    this.#strikes.log(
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
    this.#strikes.later(lastsUs, () => {
      for (const mend of mends) mend();
    });
  }
}
