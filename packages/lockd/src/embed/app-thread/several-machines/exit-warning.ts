/**
 * Warns when the last process of a voter exits without handing its vote over. A deploy can lose the cluster that way.
 */

import { writeSync } from 'node:fs';
import { logWarning } from '@lockd/client/node';
import type { WarningCode } from '@lockd/client/portable';
import { atExit } from '../../../support/at-exit.ts';

const STDERR = 2;
const CODE: WarningCode = 'LOCKD_EXIT_WITHOUT_LEAVE';
const MESSAGE =
  'this process exits before locks.cluster.leave() or locks.close() has finished, and it is the last process of a lockd voter. The vote was not handed over, so a deploy that replaces the disks loses the cluster. In a handler for SIGTERM and SIGINT, await close() before the process exits. In Next.js, also set NEXT_MANUAL_SIG_HANDLE=true';

const checks = new Set<() => boolean>();

/** Prints the warning at exit if `isVoteAbandoned` returns true then. Returns a function that cancels this. */
export function warnAtExit(isVoteAbandoned: () => boolean): () => void {
  const cancel = atExit(onExit);
  checks.add(isVoteAbandoned);
  return () => {
    checks.delete(isVoteAbandoned);
    if (checks.size === 0) cancel();
  };
}

function onExit(): void {
  if (!checks.values().some((check) => check())) return;
  if (logWarning(CODE, MESSAGE)) return;
  // Node.js sets this undocumented member if warnings are turned off.
  if (Reflect.get(process, 'noProcessWarnings') === true || process.env['NODE_NO_WARNINGS'] === '1') return;
  const flags = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ');
  if (new RegExp(`--disable-warning[= ]+"?(?:${CODE}|LockdWarning)\\b`).test(flags)) return;
  // Write synchronously: `process.emitWarning` needs the event loop, which has stopped, and so may `process.stderr`.
  writeSync(STDERR, `(node:${process.pid}) [${CODE}] LockdWarning: ${MESSAGE}\n`);
}
