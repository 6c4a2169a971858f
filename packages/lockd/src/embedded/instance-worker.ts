/** The entry point of an embedded instance's thread. The application terminates the thread after `refused` or `stopped`. */
import { parentPort, workerData } from 'node:worker_threads';
import { assertNever, invariant } from '@lockd/raft';
import { type InstanceServer, startInstanceServer } from '../discovery/instance-server.ts';
import { NodeStartError } from '../storage/node-error.ts';
import { silentLogger } from '../support/log.ts';
import {
  type InstanceThreadData,
  type MessageFromInstance,
  type MessageToInstance,
  postingLogger,
} from './messages.ts';
import { PortSocket } from './port-socket.ts';

const port = parentPort;
invariant(port !== null, 'this file must be started by embed, as a worker thread');
const { configuration, isLogged } = workerData as InstanceThreadData;

const post = (message: MessageFromInstance): void => port.postMessage(message);

/** The latest call of discovery. The controller has abandoned any earlier one. */
let discovery: { resolve(clients: readonly string[]): void; reject(error: Error): void } | undefined;

function discover(): Promise<readonly string[]> {
  return new Promise((resolve, reject) => {
    discovery = { resolve, reject };
    post({ type: 'discover' });
  });
}

function serve(server: InstanceServer, message: MessageToInstance): void {
  switch (message.type) {
    case 'client':
      server.acceptLocal(new PortSocket(message.end));
      break;
    case 'discovered':
      discovery?.resolve(message.clients);
      break;
    case 'discovery-failed':
      discovery?.reject(new Error(message.reason));
      break;
    case 'leave':
      void server.leave(message.timeoutMs).then(() => post({ type: 'left' }));
      break;
    case 'stop':
      void server.stop().then(() => post({ type: 'stopped' }));
      break;
    default:
      assertNever(message);
  }
}

try {
  const server = await startInstanceServer(configuration, discover, isLogged ? postingLogger(post) : silentLogger);
  port.on('message', (message: MessageToInstance) => serve(server, message));
  post({ type: 'started' });
} catch (error) {
  // Any other error is a bug, and ends the thread.
  if (!(error instanceof NodeStartError)) throw error;
  const isLocked = (error.cause as NodeJS.ErrnoException | undefined)?.code === 'STORAGE_LOCKED';
  post({ type: 'refused', code: error.code, message: error.message, isLocked });
}
