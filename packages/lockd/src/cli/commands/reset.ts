import { printable } from '@lockd/client/protocol';
import { statementOf } from '../client/admin-client.ts';
import { withClient } from '../client/connection.ts';
import { EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';

/** `lockd reset NAME --key KEY` and `lockd reset NAME --latch`. Fails if there is nothing to reset, which is usually a typo. */
export async function reset(name: string, settings: Settings): Promise<number> {
  const key = settings.text('key');
  if ((key === undefined) !== settings.flag('latch'))
    throw usage('give either --key KEY or --latch (lockd inspect NAME shows the keys)');
  const options = { metadata: { ...statementOf(settings) } };
  const existed = await withClient(
    settings,
    (client) =>
      // The count does not matter for a reset.
      key === undefined ? client.latch(name, { count: 1 }).reset(options) : client.resetCompletion(name, key, options),
    { isRead: false },
  );
  const shown = printable(name, 'name');
  const what = key === undefined ? `latch ${shown}` : `key ${printable(key, 'name')} of ${shown}`;
  if (settings.isJson) printJson({ ok: existed, name, key });
  else if (existed) print(`${what} is reset`);
  else printError(`lockd: there is no record of ${what}: lockd inspect NAME shows the latest keys`);
  return existed ? EXIT.ok : EXIT.failed;
}
