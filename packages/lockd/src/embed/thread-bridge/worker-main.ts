/**
 * Runs a server in its worker thread. The application terminates the thread when the server has stopped, or has failed
 * to start.
 */
import { randomUUID } from 'node:crypto';
import { parentPort, workerData } from 'node:worker_threads';
import type { WarningCode } from '@lockd/client/portable';
import { assertNever, invariant } from '@lockd/raft';
import { createCrashProbe, lifeSystem, warningOnce } from '../../crashes/life.ts';
import { LockNode } from '../../node/lock-node.ts';
import { NodeStartError, withCauses } from '../../storage/node-error.ts';
import { keptAlive, realClock } from '../../support/clock.ts';
import { type Logger, loggerOf, silentLogger } from '../../support/log.ts';
import { heartbeatFile, type Silence, startHeartbeat } from '../../this-machine/heartbeat.ts';
import {
  CHECKED,
  type Discovered,
  type MessageFromServer,
  type MessageToServer,
  type ServerDescription,
  type Servers,
  START_ID,
  type ThreadData,
} from './messages.ts';
import { PortSocket } from './port-socket.ts';

type Server = Servers[keyof Servers];

const port = parentPort;
invariant(port !== null, 'this file must be started by embed or createNode, as a worker thread');
const data = workerData as ThreadData;

const post = (message: MessageFromServer): void => port.postMessage(message);
const warn = (code: WarningCode, message: string): void => post({ type: 'warning', code, message });
const log: Logger = data.isLogged
  ? loggerOf((level, message, fields) => post({ type: 'log', level, message, fields }))
  : silentLogger;

/** The pending discovery request to the application's thread. Any earlier request has timed out. */
let discovery: { resolve(discovered: Discovered): void; reject(error: Error): void } | undefined;

function discover(): Promise<Discovered> {
  return new Promise((resolve, reject) => {
    discovery = { resolve, reject };
    post({ type: 'discover' });
  });
}

async function open(server: ServerDescription): Promise<Server> {
  // A short script needs no instance. Keep this the only `import()`: each one splits the bundle into more files, and
  // every file slows the start.
  if (server.type === 'instance') return (await import('./open-instance.ts')).openInstance(server, discover, log, warn);
  const onFatal = (reason: string): void => post({ type: 'fatal', reason });
  const { configuration, mode } = server;
  const endHeartbeat = mode.heartbeatAfter && (await guardDirectory(configuration.dataDir, mode.heartbeatAfter));
  const onDisplaced = (): never =>
    abandon(
      'LOCKD_DIRECTORY_TAKEN',
      `this process has stopped its node, because the file host in ${configuration.dataDir} names another process, which may have granted the same locks. Never delete or overwrite files there, and use lockd backup instead of copying them`,
    );
  const crashProbe = mode.singleNode && createCrashProbe(lifeSystem(configuration.dataDir), warningOnce(warn));
  const node = await LockNode.start(configuration, {
    ...mode,
    isEmbedded: true,
    log,
    onFatal,
    onDisplaced,
    crashProbe,
  }).catch((error: unknown) => {
    endHeartbeat?.();
    throw error;
  });
  return {
    acceptLocal: (socket) => node.acceptLocal(socket),
    addresses: () => ({ clientUrl: node.clientUrl, peerAddress: node.peerAddress }),
    status: () => node.status(),
    trimLog: (timeoutMs: number) => node.trimLog(timeoutMs),
    stop: (reason: string) => node.stop(reason).finally(endHeartbeat),
  };
}

/** Ends the thread, because a graceful shutdown would write to another host's log. */
function abandon(code: WarningCode, message: string): never {
  warn(code, message);
  throw new Error(message);
}

/** The heartbeat runs in this thread, so that a busy application does not silence it. */
function guardDirectory(dataDir: string, silence: Silence): Promise<() => void> {
  const onLost = (): never => {
    const message = `this process has stopped its node, because the file heartbeat in ${dataDir} was replaced or deleted. Another container may have granted the same locks: on this file system, run one container only`;
    return abandon('LOCKD_HEARTBEAT_FILE', message);
  };
  const onWriteFailure = (error: Error): void => {
    const message = `cannot write the file heartbeat in ${dataDir} (${error.message}), so a second container could grant the same locks: run one container only`;
    warn('LOCKD_HEARTBEAT_FILE', message);
  };
  const file = heartbeatFile(dataDir);
  return keptAlive(startHeartbeat({ ...silence, file, clock: realClock, id: randomUUID(), onLost, onWriteFailure }));
}

function invoke(server: Server, method: string, args: readonly unknown[]): unknown {
  return Reflect.apply(Reflect.get(server, method), server, args);
}

async function answer(server: Server, id: number, method: string, args: readonly unknown[]): Promise<void> {
  try {
    post({ type: 'returned', id, value: await invoke(server, method, args) });
  } catch (error) {
    post({ type: 'threw', id, error });
  }
}

function serve(server: Server, message: MessageToServer): void {
  switch (message.type) {
    case 'client':
      server.acceptLocal(new PortSocket(message.end));
      break;
    case 'call':
      void answer(server, message.id, message.method, message.args);
      break;
    case 'check':
      Atomics.store(message.result, 0, invoke(server, message.method, []) === true ? CHECKED.yes : CHECKED.no);
      Atomics.notify(message.result, 0);
      break;
    case 'discovered':
      discovery?.resolve(message.discovered);
      break;
    case 'discovery-failed':
      discovery?.reject(new Error(message.reason));
      break;
    default:
      assertNever(message);
  }
}

try {
  const server = await open(data.server);
  port.on('message', (message: MessageToServer) => serve(server, message));
  post({ type: 'returned', id: START_ID, value: undefined });
} catch (error) {
  // Any other error is a bug, and ends the thread.
  if (!(error instanceof NodeStartError)) throw error;
  const { code, message, cause } = error;
  post({ type: 'refused', code, message, cause, causeCodes: withCauses(cause).map((each) => each.code) });
}
