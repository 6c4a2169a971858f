/** Runs lockd inside your own process. To run nodes as separate processes, use the `lockd` command. */
export type { HostPort } from './config/addresses.ts';
export { ConfigurationError } from './config/config.ts';
export type { NodeConfiguration } from './config/settings.ts';
export type { EmbeddedCluster, InitOptions, LeaveOptions } from './embed/app-thread/cluster-api.ts';
export type { EmbedOptions } from './embed/app-thread/options.ts';
export type { InstanceStatus, SettledState } from './embed/app-thread/shared-instance.ts';
export { createNode } from './embed/create-node.ts';
export type { InitResult } from './embed/discovery/init.ts';
export { InitError, type InitErrorCode } from './embed/discovery/init-error.ts';
export { type EmbeddedClient, type EmbeddedCloseOptions, embed } from './embed/embed.ts';
export type { EmbeddedNode, EmbeddingOptions } from './embed/thread-bridge/embedded-node.ts';
export { NodeStartError, NodeStoppedError, type StartErrorCode } from './storage/node-error.ts';
export { createLogger, type Logger, type LogLevel, silentLogger } from './support/log.ts';
