import type { NodeConfiguration } from '../config/config.ts';
import { LockNode } from '../node/lock-node.ts';
import { NodeStoppedError } from '../storage/node-error.ts';
import type { EmbeddedNode, EmbeddingOptions } from './embedded-node.ts';
import { localTransport } from './local-transport.ts';
import { PortSocket, portSocketEnds } from './port-socket.ts';

/** Starts a node in the caller's thread. It can be used like one that has its own. */
export async function startInCallersThread(
  configuration: NodeConfiguration,
  { log, onFatal }: EmbeddingOptions,
): Promise<EmbeddedNode> {
  const node = await LockNode.start(configuration, { log, onFatal, isEmbedded: true });
  const { name, clientUrl, peerAddress } = node;
  let isStopping = false;
  const connect = () => {
    if (isStopping) return undefined;
    const [near, far] = portSocketEnds();
    node.acceptLocal(new PortSocket(far));
    return near;
  };
  return {
    name,
    clientUrl,
    peerAddress,
    status: async () => {
      if (isStopping) throw new NodeStoppedError(name);
      return node.status();
    },
    localTransport: (toOthers) => localTransport({ clientUrl, configuration, connect }, toOthers),
    stop: (reason) => {
      isStopping = true;
      return node.stop(reason);
    },
  };
}
