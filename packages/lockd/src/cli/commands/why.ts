import { realClock } from '../../support/clock.ts';
import { chainFrom, explain, isCycle } from '../../support/lock-text.ts';
import { withClient } from '../client/connection.ts';
import { EXIT } from '../common/exit-codes.ts';
import { print, printJson } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';
import { noteCopiedName } from './copied-name.ts';

/** `lockd why NAME`: explains what blocks a lock. */
export async function why(name: string, settings: Settings): Promise<number> {
  const names = await withClient(settings, async (client) => {
    const chain = await chainFrom(name, (next) => client.inspect(next));
    if (chain[0] !== undefined) await noteCopiedName(client, chain[0]);
    return chain;
  });
  const sentences = explain(names, realClock.wallMs());
  if (settings.isJson) printJson({ name, sentences, isCycle: isCycle(names), names });
  else print(...sentences);
  return EXIT.ok;
}
