/** The process of the `lockd` command: runs {@link main}, and ends as it says. */
import { EXIT } from './common/exit-codes.ts';
import { printError } from './common/output.ts';
import { main } from './main.ts';

/**
 * Also handles errors that are thrown from a timer or a socket. The exit code tells supervisors that the node did not
 * stop in good order.
 */
function endWithBug(error: unknown): void {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  for (const line of `lockd: a bug, please report it: ${text}`.split('\n')) printError(line);
  process.exit(EXIT.internal);
}

process.on('uncaughtException', endWithBug);
// The reader of the output may be gone. That is no reason for a node to end.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
const words = process.argv.slice(2);
main(words).then((exitCode) => {
  process.exitCode = exitCode;
  // A finished command must not wait for a socket that stays open, but it must wait for a slow reader of its output.
  if (process.stdout.writableLength === 0) end();
  process.stdout.write('', end);
}, endWithBug);

/** A list that was cut short, because the disk is full, must not look like a whole one. Nodes only say that they are ready. */
function end(): never {
  const failure: NodeJS.ErrnoException | null = process.stdout.errored;
  const isNode = words[0] === 'start' || words[0] === 'cluster';
  if (failure !== null && failure.code !== 'EPIPE' && !isNode && process.exitCode === EXIT.ok) {
    printError(`lockd: the output cannot be written: ${failure.message}`);
    process.exitCode = EXIT.failed;
  }
  process.exit();
}
