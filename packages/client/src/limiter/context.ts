import type { ClientParts } from '../api/acquiring.ts';
import type { NameInfo } from '../protocol/index.ts';
import type { Pauses } from './pauses.ts';
import type { PoolRegistry } from './pool-registry.ts';

/** The state that all limiters of one client share. */
export interface LimiterContext {
  readonly parts: ClientParts;
  readonly pools: PoolRegistry;
  readonly pauses: Pauses;
  /**
   * For each rate, by its `wireName`, a promise for the latest excess whose acquire is queued. The promise resolves
   * when the acquire is granted or fails, and never rejects.
   */
  readonly waitingExcesses: Map<string, Promise<unknown>>;
  /** For each rate, by its `wireName`, the pending `inspect` request for the rate's semaphore. */
  readonly rateReads: Map<string, Promise<NameInfo>>;
  /**
   * The shortest time in which the cluster has granted a concurrency permit. This time serves as the approximate
   * duration of a commit.
   */
  fastestCommitMs: number;
}
