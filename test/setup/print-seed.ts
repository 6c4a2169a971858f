import { propertySeed, replayHint } from '../../scripts/lib/property-seed.ts';

/** Prints the property test seed once for all vitest projects. Set `FC_SEED=<seed>` to replay the run. */
export function setup(): void {
  if (process.env['FC_SEED_PRINTED'] !== undefined) return;
  process.env['FC_SEED_PRINTED'] = '1';
  process.stdout.write(`${replayHint(propertySeed())}\n`);
}
