// Options of the plugin and the module, as an application wrote them for 0.13.0. Never edit this file to make the check pass.
import type { EmbeddedCluster, LockClient } from 'lockd';
import type { AppClient, LockdPluginOptions } from 'lockd/fastify';
import type { LockdModuleOptions, Locks } from 'lockd/nestjs';

declare const client: LockClient;

export const ofPlugin: LockdPluginOptions = { client, requestDrain: '4s', drain: 3000, handover: undefined };
export const ofModule: LockdModuleOptions = { useFactory: () => client, inject: [], imports: [], handover: '8s' };
export const double: AppClient & Locks = client;
export const cluster: EmbeddedCluster | undefined = double.cluster;

export function readLimits(options: LockdPluginOptions | LockdModuleOptions): (string | number | undefined)[] {
  return [options.requestDrain, options.drain, options.handover];
}
