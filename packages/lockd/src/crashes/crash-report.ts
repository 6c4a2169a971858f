/** The most lives in one crash report. */
export const MAX_LIVES = 256;

/** What a probe has found in a data directory. `ended` is proved, but only to the leader of `term`. */
export interface CrashReport {
  readonly suspected: readonly string[];
  readonly ended: readonly string[];
  readonly term: number;
}

/** The suspected lives that have a session, and those of them with a session that is connected to the leader. */
export interface CrashAnswer {
  readonly lives: readonly string[];
  readonly connected: readonly string[];
  readonly term: number;
}
