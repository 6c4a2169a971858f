import type { LockClient, NameInfo } from '@lockd/client';
import { printable, shellWord } from '@lockd/client/portable';
import { printError } from '../common/output.ts';

/**
 * Prints a quoting hint if the user has copied a lock name from escaped output. A shell turns `"a\tb"` into a name with
 * a backslash, which is a different lock. `info` describes the name as it was given.
 */
export async function noteCopiedName(client: LockClient, info: NameInfo): Promise<void> {
  const original = unescaped(info.name);
  if (isInUse(info) || original === info.name || !isInUse(await client.inspect(original))) return;
  noteQuoting(original, 'is in use');
}

export function noteQuoting(name: string, state: string): void {
  printError(`lockd: ${printable(name, 'name')} ${state}: write it as ${shellWord(name)} in bash`);
}

function isInUse({ holderCount, waiterCount, reservationCount = 0 }: NameInfo): boolean {
  return holderCount + waiterCount + reservationCount > 0;
}

/** Undoes the JSON escapes in a name that was copied from output. Returns the name unchanged if they are invalid. */
export function unescaped(name: string): string {
  try {
    return JSON.parse(`"${name}"`) as string;
  } catch {
    return name;
  }
}
