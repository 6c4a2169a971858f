/** The entry point of the node's worker thread. The application terminates the thread after `refused` or `stopped`. */
import { parentPort, workerData } from 'node:worker_threads';
import { assertNever, invariant } from '@lockd/raft';
import { LockNode } from '../node/lock-node.ts';
import { NodeStartError } from '../storage/node-error.ts';
import { silentLogger } from '../support/log.ts';
import { type MessageFromNode, type MessageToNode, postingLogger, type ThreadData } from './messages.ts';
import { PortSocket } from './port-socket.ts';

const port = parentPort;
invariant(port !== null, 'this file must be started by createNode, as a worker thread');
const { configuration, isLogged, mode } = workerData as ThreadData;

const post = (message: MessageFromNode): void => port.postMessage(message);

function serve(node: LockNode, message: MessageToNode): void {
  switch (message.type) {
    case 'client':
      node.acceptLocal(new PortSocket(message.end));
      break;
    case 'status':
      post({ type: 'status', status: node.status() });
      break;
    case 'stop':
      node.stop(message.reason).then(
        () => post({ type: 'stopped', error: undefined }),
        (error: unknown) => post({ type: 'stopped', error }),
      );
      break;
    default:
      assertNever(message);
  }
}

try {
  const node = await LockNode.start(configuration, {
    ...mode,
    isEmbedded: true,
    log: isLogged ? postingLogger(post) : silentLogger,
    onFatal: (reason) => post({ type: 'fatal', reason }),
  });
  port.on('message', (message: MessageToNode) => serve(node, message));
  post({ type: 'started', clientUrl: node.clientUrl, peerAddress: node.peerAddress });
} catch (error) {
  // Any other error is a bug, and ends the thread.
  if (!(error instanceof NodeStartError)) throw error;
  const { code, message, cause } = error;
  post({ type: 'refused', code, message, cause, causeCode: (cause as NodeJS.ErrnoException | undefined)?.code });
}
