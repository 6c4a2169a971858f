import { meantName } from '@lockd/client/internal';
import { warnOnce } from '@lockd/client/protocol';
import { newPathProblem } from '../config/new-path.ts';
import type { NodeConfiguration } from '../config/settings.ts';
import { NODE_SETTINGS, withOptionNames } from '../config/settings.ts';
import { loadChunk, loadOwnAddon } from '../storage/installation.ts';
import { NodeStartError, NodeStoppedError } from '../storage/node-error.ts';
import { applicationClock } from '../support/clock.ts';
import { adaptLogger } from '../support/log-adapter.ts';
import { refuseJsdom } from './app-thread/test-runners.ts';
import type { EmbeddedNode, EmbeddingOptions } from './thread-bridge/embedded-node.ts';
import { localTransport } from './thread-bridge/local-transport.ts';
import { startNodeThread } from './thread-bridge/node-thread.ts';
import { isDeniedByPermissionModel, permissionModelError } from './thread-bridge/permission-model.ts';
import { PortSocket, portSocketEnds } from './thread-bridge/port-socket.ts';

const OPTIONS: Readonly<Record<keyof EmbeddingOptions, true>> = { log: true, onFatal: true, thread: true };

/**
 * Starts a node inside this process, in a worker thread unless `options.thread` is `'caller'`. Resolves when the node
 * has recovered its data and is listening, even if the cluster has no leader yet. Rejects with a `NodeStartError`.
 *
 * @example
 * const node = await createNode({
 *   name: 'n1',
 *   dataDir: './data/n1',
 *   listenClient: { host: '127.0.0.1', port: 7101 },
 *   listenPeer: { host: '127.0.0.1', port: 7201 },
 *   initialCluster: new Map([['n1', '127.0.0.1:7201']]),
 * });
 * const locks = await connect({ transport: node.localTransport() });
 */
export async function createNode(
  configuration: NodeConfiguration,
  options: EmbeddingOptions = {},
): Promise<EmbeddedNode> {
  const { log, onFatal, thread } = options ?? {};
  const given = { log: log && adaptLogger(log), onFatal, thread };
  warnOfMistakes(configuration, given);
  refuseJsdom();
  try {
    return await (given.thread === 'caller'
      ? startInCallersThread(configuration, given)
      : startNodeThread(configuration, given));
  } catch (error) {
    if (isDeniedByPermissionModel(error)) throw permissionModelError(error);
    if (!(error instanceof NodeStartError)) throw error;
    const message = withOptionNames(error.message);
    throw message === error.message ? error : new NodeStartError(error.code, message, error.cause);
  }
}

async function startInCallersThread(
  configuration: NodeConfiguration,
  { log, onFatal }: EmbeddingOptions,
): Promise<EmbeddedNode> {
  await loadOwnAddon();
  // The node is imported only now, because most processes run none in this thread.
  const { LockNode } = await loadChunk('lock-node', () => import('../node/lock-node.ts'));
  const node = await LockNode.start(configuration, { log, onFatal, isEmbedded: true, clock: applicationClock });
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

/** Warns about unknown options, which have no effect, and about a data directory whose name is probably a mistake. */
function warnOfMistakes(configuration: NodeConfiguration, { thread }: EmbeddingOptions): void {
  if (thread !== undefined && thread !== 'own' && thread !== 'caller')
    warnOnce('LOCKD_IGNORED_OPTION', "`thread` must be 'own' or 'caller': using 'own'");
  const problem =
    typeof configuration?.dataDir === 'string' ? newPathProblem(configuration.dataDir, 'directory') : undefined;
  if (problem !== undefined) warnOnce('LOCKD_DATA_DIR_PATH', `\`dataDir\` ${problem}`);
  for (const given of Object.keys(configuration ?? {})) {
    if (Object.hasOwn(NODE_SETTINGS, given)) continue;
    const meant = meantName(given, Object.keys(NODE_SETTINGS), (typed, known) => known.startsWith(typed));
    const suggestion = meant === undefined ? '' : `: did you mean \`${meant}\`?`;
    const hint = Object.hasOwn(OPTIONS, given) ? ': pass it in the second argument' : suggestion;
    warnOnce('LOCKD_IGNORED_OPTION', `\`createNode\` has no setting \`${given}\`${hint}`);
  }
}
