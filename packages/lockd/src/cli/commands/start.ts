import { withoutSecrets } from '@lockd/client/protocol';
import {
  ConfigurationError,
  DEFAULTS,
  type NodeConfiguration,
  parseHostPort,
  parseInitialCluster,
  type TlsFiles,
} from '../../config/config.ts';
import { LockNode } from '../../node/lock-node.ts';
import { closeNewFiles } from '../../storage/data-directory.ts';
import { NodeStartError, type StartErrorCode } from '../../storage/node-error.ts';
import { realClock } from '../../support/clock.ts';
import { createLogger, LOG_LEVELS } from '../../support/log.ts';
import { durationSetting } from '../common/duration.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { say, sayJson } from '../common/output.ts';
import { clientUrl, dataDirectory, type Settings, tokenSettings, usage } from '../common/settings.ts';

const EXIT_CODES: Readonly<Record<StartErrorCode, number>> = {
  configuration: EXIT.usage,
  listen: EXIT.listen,
  'data-directory': EXIT.dataDirectory,
};

/** `lockd start`: runs one node in the foreground. Resolves to the exit code when the node has stopped. */
export async function start(settings: Settings): Promise<number> {
  const configuration = nodeConfiguration(settings);
  const log = createLogger({
    level: settings.oneOf('log-level', LOG_LEVELS) ?? 'info',
    format: settings.oneOf('log-format', ['human', 'json'] as const) ?? (process.stderr.isTTY ? 'human' : 'json'),
    write: (line) => process.stderr.write(line),
    clock: realClock,
    name: configuration.name,
  });
  for (const { variable, meant } of settings.misspelt)
    log.warn('a variable has no effect, because no setting has this name', { variable, meant });
  let stop: (reason: string, exitCode: number) => void = () => {};
  const stopped = new Promise<{ readonly reason: string; readonly exitCode: number }>((resolve) => {
    stop = (reason, exitCode) => resolve({ reason, exitCode });
  });
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => stop(signal, EXIT.ok));
  // `lockd cluster` holds the other end of this channel. If it is gone, nobody is left to stop this node.
  const onOrphaned = (): void => stop('the process that started this node is gone', EXIT.ok);
  process.on('disconnect', onOrphaned);
  // The channel may have closed before the listener was added, and there is no second event.
  if (process.send !== undefined && !process.connected) onOrphaned();

  closeNewFiles();
  const node = await LockNode.start(configuration, {
    log,
    onFatal: (reason) => {
      log.error('the node cannot go on', { reason });
      stop(reason, EXIT.storage);
    },
  }).catch((error: unknown) => {
    throw error instanceof NodeStartError ? new CommandFailure(error.message, EXIT_CODES[error.code]) : error;
  });
  const { clientUrl, peerAddress, name } = node;
  if (settings.isJson) {
    sayJson({ event: 'ready', name, client: clientUrl, peer: peerAddress, pid: process.pid });
  } else {
    const address = withoutSecrets(clientUrl);
    say(`${name} listens for clients on ${address} and for peers on ${peerAddress}. Ctrl-C stops it.`);
  }
  // When every socket is closed, nothing else keeps the process alive.
  const { reason, exitCode } = await stopped;
  await node.stop(reason);
  return exitCode;
}

function nodeConfiguration(settings: Settings): NodeConfiguration {
  try {
    return configurationFrom(settings);
  } catch (error) {
    throw error instanceof ConfigurationError ? usage(error.message) : error;
  }
}

function configurationFrom(settings: Settings): NodeConfiguration {
  const name = settings.required('name', 'n1').trim();
  const join = settings.text('join');
  const advertiseClient = settings.text('advertise-client');
  const clientTls = tlsFiles(settings, 'client-tls');
  return {
    name,
    dataDir: dataDirectory(settings.required('data-dir', `./data/${name}`)),
    listenClient: parseHostPort(
      settings.required('listen-client', `127.0.0.1:${DEFAULTS.clientPort}`).trim(),
      '--listen-client',
      'listen',
    ),
    listenPeer: parseHostPort(
      settings.required('listen-peer', `127.0.0.1:${DEFAULTS.peerPort}`).trim(),
      '--listen-peer',
      'listen',
    ),
    initialCluster:
      join !== undefined && settings.text('initial-cluster') === undefined
        ? new Map()
        : parseInitialCluster(
            settings.required('initial-cluster', 'n1=127.0.0.1:7201,n2=127.0.0.1:7202,n3=127.0.0.1:7203'),
          ),
    join: join === undefined ? undefined : parseInitialCluster(join, '--join'),
    found: settings.flag('found'),
    moved: settings.flag('moved'),
    advertiseClient:
      advertiseClient === undefined ? undefined : clientUrl(advertiseClient, clientTls === undefined ? 'ws' : 'wss'),
    advertisePeer: settings.text('advertise-peer')?.trim(),
    electionTimeoutMs: durationSetting(settings, 'election-timeout', 'milliseconds'),
    heartbeatMs: durationSetting(settings, 'heartbeat', 'milliseconds'),
    snapshotMinBytes: settings.integer('snapshot-min-bytes'),
    clusterLevel: settings.integer('cluster-level'),
    ...tokenSettings(settings),
    allowOrigins: settings.list('allow-origin'),
    clientTls,
    peerTls: tlsFiles(settings, 'peer-tls'),
    insecureListen: settings.flag('insecure-listen'),
    insecurePeerListen: settings.flag('insecure-peer-listen'),
  };
}

/** Returns the files of `--client-tls-cert` and the flags that belong to it, or of those for peers. */
function tlsFiles(settings: Settings, prefix: 'client-tls' | 'peer-tls'): TlsFiles | undefined {
  const [cert, key, ca] = ['cert', 'key', 'ca'].map((file) => settings.text(`${prefix}-${file}`));
  if (cert !== undefined && key !== undefined) return { cert, key, ca };
  if (cert === undefined && key === undefined && ca === undefined) return undefined;
  throw usage(
    `--${prefix}-${cert === undefined ? 'cert' : 'key'} is missing: a node shows a certificate and has its key`,
  );
}
