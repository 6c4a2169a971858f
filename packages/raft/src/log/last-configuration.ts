import type { Configuration } from '../core/configuration.ts';
import { decodeConfiguration } from '../core/configuration-codec.ts';
import { ENTRY_KIND } from '../core/entry-run.ts';
import { logIndex } from '../core/ids.ts';
import type { Recovered } from './storage.ts';

/** Returns the configuration at the end of a recovered log, committed or not. */
export function lastConfigurationIn({ runs, snapshot }: Recovered): Configuration | undefined {
  for (const run of runs.toReversed())
    for (let index = run.lastIndex; index >= run.firstIndex; index = logIndex(index - 1))
      if (run.kindOf(index) === ENTRY_KIND.configuration) return decodeConfiguration(run.entry(index).subarray(1));
  return snapshot?.configuration;
}
