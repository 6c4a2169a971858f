import { hostname, userInfo } from 'node:os';
import { shortened } from '@lockd/client/protocol';
import type { Settings } from '../common/settings.ts';

/**
 * Who gives this command, and why, for the log of the nodes. This is a type and not an interface, so that it counts as
 * a map of strings.
 */
export type Statement = { readonly by: string; readonly reason?: string };

/** A node logs no more characters of a reason than this. */
const MAX_REASON_LENGTH = 200;

export function statementOf(settings: Settings): Statement {
  const reason = settings.text('reason');
  return {
    by: `${userName()}@${hostname()}`,
    ...(reason === undefined ? {} : { reason: shortened(reason, MAX_REASON_LENGTH) }),
  };
}

/** In containers, the user may be a number without a name. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.() ?? 'unknown');
  }
}
