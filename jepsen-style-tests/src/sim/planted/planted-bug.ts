import type { Limits, WorldName } from '../simulation.ts';
import type { Edit } from './edit.ts';

/**
 * A bug known from other systems, which the simulator must find. Its edits replace text in modules while one
 * process loads them, so shipped code needs no test switches. Each edit must match exactly once.
 */
export interface PlantedBug {
  readonly name: string;
  /** The number of this bug in test/faults.test.ts, if it is listed there. */
  readonly row?: number;
  readonly what: string;
  readonly edits: readonly Edit[];
  readonly shownBy: Showing;
}

/**
 * A simulated run that exposes an injected bug. If the code has changed since, one of the next seeds should expose it.
 */
export interface Showing {
  readonly world: WorldName;
  readonly seed: number;
  /** The kinds of faults to draw. Default: each seed chooses its own. */
  readonly faults?: readonly string[];
  /** Limits that omit the parts of the run that are not needed to expose the bug. */
  readonly limits?: Limits;
  /** The check that must fail. Default: any. */
  readonly promise?: string;
}
