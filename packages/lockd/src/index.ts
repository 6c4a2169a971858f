/** `lockd` runs a node inside your own process. To run nodes as processes of their own, use the `lockd` command. */
import type { NodeConfiguration } from './config/config.ts';
import { startInCallersThread } from './embedded/callers-node.ts';
import type { EmbeddedNode, EmbeddingOptions } from './embedded/embedded-node.ts';
import { NodeThread } from './embedded/node-thread.ts';
import { checkSettings, inTermsOfCode } from './embedded/settings.ts';
import { NodeStartError } from './storage/node-error.ts';

export type { HostPort } from './config/addresses.ts';
export { ConfigurationError, type NodeConfiguration } from './config/config.ts';
export type { EmbeddedNode, EmbeddingOptions } from './embedded/embedded-node.ts';
export { NodeStartError, NodeStoppedError, type StartErrorCode } from './storage/node-error.ts';
export { createLogger, type Logger, type LogLevel, silentLogger } from './support/log.ts';

/**
 * Starts a node, in a thread of its own unless `options.thread` is `caller`. Resolves when the node has recovered its data and listens, whether it leads or
 * not. Rejects with a `NodeStartError`.
 */
export async function createNode(
  configuration: NodeConfiguration,
  options: EmbeddingOptions = {},
): Promise<EmbeddedNode> {
  const given = options ?? {};
  checkSettings(configuration, given);
  try {
    return await (given.thread === 'caller'
      ? startInCallersThread(configuration, given)
      : NodeThread.start(configuration, given));
  } catch (error) {
    throw error instanceof NodeStartError ? inTermsOfCode(error) : error;
  }
}
