import type { LockClient, NameInfo } from '@lockd/client';
import { printable } from '@lockd/client/protocol';
import { shellWord } from '../../support/shell-word.ts';
import { printError } from '../common/output.ts';

/**
 * Tells the user how to write a name that was copied from the output of a command, where it is escaped. Of `"a\nb"` a shell makes a name with a backslash, which is
 * free. `info` is what the cluster says about the name that was given.
 */
export async function noteCopiedName(client: LockClient, info: NameInfo): Promise<void> {
  const original = unescaped(info.name);
  if (isInUse(info) || original === info.name || !isInUse(await client.inspect(original))) return;
  printError(`lockd: ${printable(original, 'name')} is in use: write it as ${shellWord(original)} in bash`);
}

function isInUse({ holderCount, waiterCount, reservationCount = 0 }: NameInfo): boolean {
  return holderCount + waiterCount + reservationCount > 0;
}

function unescaped(name: string): string {
  try {
    return JSON.parse(`"${name}"`) as string;
  } catch {
    return name;
  }
}
