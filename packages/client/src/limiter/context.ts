import type { ClientParts } from '../api/acquiring.ts';
import type { NameInfo } from '../protocol/index.ts';
import type { Pauses } from './pauses.ts';
import type { PoolRegistry } from './pool-registry.ts';

/** The state that the calls of all limiters of one client share. */
export interface LimiterContext {
  readonly parts: ClientParts;
  readonly pools: PoolRegistry;
  readonly pauses: Pauses;
  /**
   * For each rate, by its `wireName`, the latest excess cost that is waiting for permits. The promise resolves when
   * that wait has ended, and never rejects.
   */
  readonly waitingExcesses: Map<string, Promise<unknown>>;
  /** For each rate, by its `wireName`, the `inspect` of its semaphore that is in flight. */
  readonly rateReads: Map<string, Promise<NameInfo>>;
  /** The shortest time in which the cluster has granted a concurrency permit. It estimates the duration of a commit. */
  fastestCommitMs: number;
}
