import { execFileSync } from 'node:child_process';

/** `npm test` must give the same result on every machine. */
const QUICK_SEED = 1;

let chosen: number | undefined;

/**
 * The seed of all property tests in this run: FC_SEED, a fixed one in a quick run, or a random one. CI takes it from
 * the commit instead, so that the commit is enough to replay a failure.
 */
export function propertySeed(): number {
  if (chosen !== undefined) return chosen;
  const given = process.env['FC_SEED'];
  if (given !== undefined && given !== '') {
    const seed = Number(given);
    if (!Number.isInteger(seed) || seed !== (seed | 0)) throw new Error(`FC_SEED is not a 32-bit integer: ${given}`);
    chosen = seed;
  } else if (process.env['QUICK_TESTS'] === '1') {
    chosen = QUICK_SEED;
  } else {
    chosen = (process.env['CI'] ? seedFromCommit() : undefined) ?? (Math.random() * 0x1_0000_0000) | 0;
  }
  // Other processes of this run use the same seed.
  process.env['FC_SEED'] = String(chosen);
  return chosen;
}

/**
 * Derives the property test seed from the commit hash, so that each commit tests new cases that can be replayed.
 * Returns undefined outside a repository.
 */
function seedFromCommit(): number | undefined {
  try {
    const hash = execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
    return Number.parseInt(hash.slice(0, 8), 16) | 0;
  } catch {
    return undefined;
  }
}

/** The variables that replay a run. Without FULL_TESTS=1, a sample could end before the case that failed. */
export function replayHint(seed: number): string {
  return `property tests: FC_SEED=${seed}${process.env['FULL_TESTS'] === '1' ? ' FULL_TESTS=1' : ''}`;
}
