import { adaptLogger, isTypo, meantName } from '@lockd/client/node';
import { warnOnce } from '@lockd/client/portable';
import { newPathProblem } from '../config/new-path.ts';
import type { NodeConfiguration } from '../config/settings.ts';
import { NODE_SETTINGS, withOptionNames } from '../config/settings.ts';
import { loadChunk, loadOwnAddon } from '../storage/installation.ts';
import { NodeStartError, NodeStoppedError } from '../storage/node-error.ts';
import { isDeniedByPermissionModel, permissionModelError } from '../storage/permission-model.ts';
import { applicationClock } from '../support/clock.ts';
import { refuseOldRuntime } from './app-thread/runtime.ts';
import { refuseJsdom } from './app-thread/test-runners.ts';
import type { EmbeddedNode, EmbeddingOptions } from './thread-bridge/embedded-node.ts';
import { localTransport } from './thread-bridge/local-transport.ts';
import { startNodeThread } from './thread-bridge/node-thread.ts';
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
  refuseOldRuntime();
  const mistake = mistakeOf(configuration ?? {}, options ?? {});
  if (mistake !== undefined) throw new NodeStartError('configuration', mistake, undefined);
  const { log, onFatal, thread } = options ?? {};
  const given = { log: log && adaptLogger(log), onFatal, thread };
  warnOfDataDir(configuration?.dataDir);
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

/** Describes the first unknown setting or option. A misspelled `secret`, for example, would leave the node open. */
function mistakeOf(configuration: object, options: EmbeddingOptions): string | undefined {
  const setting = unknownIn(configuration, NODE_SETTINGS);
  if (setting !== undefined) {
    const hint = Object.hasOwn(OPTIONS, setting) ? ': pass it in the second argument' : hintOf(setting, NODE_SETTINGS);
    return `\`createNode\` has no setting \`${setting}\`${hint}`;
  }
  const option = unknownIn(options, OPTIONS);
  if (option !== undefined) {
    const hint = Object.hasOwn(NODE_SETTINGS, option) ? ': pass it in the first argument' : hintOf(option, OPTIONS);
    return `\`createNode\` has no option \`${option}\`${hint}`;
  }
  return [undefined, 'own', 'caller'].includes(options.thread) ? undefined : "`thread` must be 'own' or 'caller'";
}

function unknownIn(given: object, known: object): string | undefined {
  return Object.entries(given).find(([name, value]) => value !== undefined && !Object.hasOwn(known, name))?.[0];
}

function hintOf(typed: string, known: object): string {
  const names = Object.keys(known);
  const meant = meantName(typed, names, isTypo, (start, name) => name.startsWith(start));
  return meant === undefined ? `: it takes ${names.join(', ')}` : `: did you mean \`${meant}\`?`;
}

function warnOfDataDir(dataDir: unknown): void {
  const problem = typeof dataDir === 'string' ? newPathProblem(dataDir, 'directory') : undefined;
  if (problem !== undefined) warnOnce('LOCKD_DATA_DIR_PATH', `\`dataDir\` ${problem}`);
}
