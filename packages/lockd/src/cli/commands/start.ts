import { withoutSecrets } from '@lockd/client/portable';
import { readConfiguration } from '../../config/settings.ts';
import { LockNode } from '../../node/lock-node.ts';
import { restrictUmask } from '../../storage/data-directory.ts';
import { NodeStartError, type StartErrorCode } from '../../storage/node-error.ts';
import { isDeniedByPermissionModel, permissionModelError } from '../../storage/permission-model.ts';
import { realClock } from '../../support/clock.ts';
import { createCommandLogger, LOG_LEVELS } from '../../support/log.ts';
import { CommandFailure, EXIT, INTERRUPTIONS } from '../common/exit-codes.ts';
import { print, printJson } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';

const EXIT_CODES: Readonly<Record<StartErrorCode, number>> = {
  configuration: EXIT.usage,
  listen: EXIT.listen,
  'data-directory': EXIT.dataDirectory,
};

/** `lockd start`: runs one node in the foreground. Resolves to the exit code when the node has stopped. */
export async function start(settings: Settings): Promise<number> {
  const configuration = readConfiguration(settings);
  const log = createCommandLogger({
    level: settings.oneOf('log-level', LOG_LEVELS) ?? 'info',
    format: settings.oneOf('log-format', ['human', 'json'] as const) ?? (process.stderr.isTTY ? 'human' : 'json'),
    write: (line) => process.stderr.write(line),
    clock: realClock,
    name: configuration.name,
  });
  for (const { variable, meant } of settings.misspelt)
    log.warn('ignoring an environment variable that matches no setting', { variable, meant });
  if (configuration.secret === undefined && settings.sourceOf('secret') !== undefined)
    log.warn('ignoring LOCKD_SECRET, because auth tokens or certificate files are set');
  let stop: (reason: string, exitCode: number) => void = () => {};
  const stopped = new Promise<{ readonly reason: string; readonly exitCode: number }>((resolve) => {
    stop = (reason, exitCode) => resolve({ reason, exitCode });
  });
  for (const signal of INTERRUPTIONS) process.on(signal, () => stop(signal, EXIT.ok));
  // `lockd cluster` holds the other end of this channel. If it exits, nothing else would stop this node.
  const onOrphaned = (): void => stop('the parent process has exited', EXIT.ok);
  process.on('disconnect', onOrphaned);
  // The channel may have closed before the listener was added, and there is no second event.
  if (process.send !== undefined && !process.connected) onOrphaned();

  restrictUmask();
  const node = await LockNode.start(configuration, {
    log,
    onFatal: (reason) => {
      log.error('fatal error: the node is stopping', { reason });
      stop(reason, EXIT.storage);
    },
  }).catch((thrown: unknown) => {
    const error = isDeniedByPermissionModel(thrown) ? permissionModelError(thrown) : thrown;
    throw error instanceof NodeStartError ? new CommandFailure(error.message, EXIT_CODES[error.code]) : error;
  });
  const { clientUrl, peerAddress, name } = node;
  if (settings.isJson) {
    printJson({ event: 'ready', name, client: clientUrl, peer: peerAddress, pid: process.pid });
  } else {
    const address = withoutSecrets(clientUrl);
    print(`${name} is listening for clients on ${address} and for peers on ${peerAddress}. Press Ctrl-C to stop.`);
  }
  // When every socket is closed, nothing else keeps the process alive.
  const { reason, exitCode } = await stopped;
  await node.stop(reason);
  return exitCode;
}
