import type { Stage } from './stage.ts';

/** The duration of one wait. A wait that has not ended counts until now, so that a failure is never the faster result. */
export class Wait {
  readonly #stage: Stage;
  readonly #startMs: number;
  #endMs: number | undefined;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#startMs = stage.nowMs;
  }

  get hasEnded(): boolean {
    return this.#endMs !== undefined;
  }

  get ms(): number {
    return (this.#endMs ?? this.#stage.nowMs) - this.#startMs;
  }

  end(): void {
    this.#endMs ??= this.#stage.nowMs;
  }
}
