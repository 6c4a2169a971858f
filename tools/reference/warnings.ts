// The page of warning codes.
import { WARNINGS } from '../../packages/client/src/warnings/warning-codes.ts';
import type { Blocks } from './markdown.ts';

export function warningsPage(): Blocks {
  return [
    '# Warning codes',
    'lockd emits process warnings of the type `LockdWarning`, or prints them on the console of a browser. With the option `log` of `connect` or `embed`, they go to that logger instead. To silence a process warning, start Node.js with `--disable-warning=CODE`.',
    'A warning about a mistake, such as a dropped lock object, appears once in a process. A warning about an event, such as a lost lock or tick, appears each time, with a rate limit: three at once for each client, code and lock, and then one every 30 minutes. That one has the count of the events since the last warning, and names the ticks of up to 40. Beyond 100 locks, the others share one rate limit.',
    "`close()` reports the counts of the client's locks and schedules at once. A process that ends without it loses them. Callbacks such as `onError` have no rate limit.",
    'An error that no call can report, such as that of a `lockd/redis` command, becomes a warning with its [error code](errors.md).',
    ...Object.entries(WARNINGS)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([code, { meaning, cure }]) => [`## ${code}`, meaning, `**Cure:** ${cure}`]),
  ];
}
