/** The file that runs in the node's own thread. The application ends the thread after `refused` or `stopped`. */
import { parentPort, workerData } from 'node:worker_threads';
import { assertNever, invariant } from '@lockd/raft';
import { LockNode } from '../node/lock-node.ts';
import { NodeStartError } from '../storage/node-error.ts';
import { type Logger, silentLogger } from '../support/log.ts';
import type { MessageFromNode, MessageToNode, ThreadData } from './messages.ts';
import { PortSocket } from './port-socket.ts';

const port = parentPort;
invariant(port !== null, 'this file is run by createNode');
const { configuration, isLogged } = workerData as ThreadData;

const say = (message: MessageFromNode): void => port.postMessage(message);

const log: Logger = {
  debug: (message, fields) => say({ type: 'log', level: 'debug', message, fields }),
  info: (message, fields) => say({ type: 'log', level: 'info', message, fields }),
  warn: (message, fields) => say({ type: 'log', level: 'warn', message, fields }),
  error: (message, fields) => say({ type: 'log', level: 'error', message, fields }),
};

function serve(node: LockNode, message: MessageToNode): void {
  switch (message.type) {
    case 'client':
      node.acceptLocal(new PortSocket(message.end));
      break;
    case 'status':
      say({ type: 'status', status: node.status() });
      break;
    case 'stop':
      node.stop(message.reason).then(
        () => say({ type: 'stopped', error: undefined }),
        (error: unknown) => say({ type: 'stopped', error }),
      );
      break;
    default:
      assertNever(message);
  }
}

try {
  const node = await LockNode.start(configuration, {
    isEmbedded: true,
    log: isLogged ? log : silentLogger,
    onFatal: (reason) => say({ type: 'fatal', reason }),
  });
  port.on('message', (message: MessageToNode) => serve(node, message));
  say({ type: 'started', clientUrl: node.clientUrl, peerAddress: node.peerAddress });
} catch (error) {
  // Any other error is a bug, and ends the thread.
  if (!(error instanceof NodeStartError)) throw error;
  say({ type: 'refused', code: error.code, message: error.message, cause: error.cause });
}
