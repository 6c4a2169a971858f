import { execFileSync } from 'node:child_process';

let chosen;

/**
 * The seed of all property tests in this run: FC_SEED, or a random one. In CI FC_SEED must be set, so that every
 * failure can be replayed.
 */
export function propertySeed() {
  if (chosen !== undefined) return chosen;
  const given = process.env.FC_SEED;
  if (given !== undefined && given !== '') {
    const seed = Number(given);
    if (!Number.isInteger(seed) || seed !== (seed | 0)) throw new Error(`FC_SEED is not a 32-bit integer: ${given}`);
    chosen = seed;
  } else {
    if (process.env.CI)
      throw new Error('CI needs an explicit seed: set FC_SEED, or run `npm test`, which takes it from the commit');
    chosen = (Math.random() * 0x1_0000_0000) | 0;
    // Other processes of this run use the same seed.
    process.env.FC_SEED = String(chosen);
  }
  return chosen;
}

/**
 * Derives the property test seed from the commit hash, so that each commit tests new cases that can be replayed.
 * Returns undefined outside a repository.
 */
export function seedFromCommit() {
  try {
    const hash = execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
    return Number.parseInt(hash.slice(0, 8), 16) | 0;
  } catch {
    return undefined;
  }
}
