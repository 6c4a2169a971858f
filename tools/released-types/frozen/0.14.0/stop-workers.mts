// The plugin's `stopWorkers`, as an application wrote it for 0.14.0. Never edit this file to make the check pass.
import type { LockClient } from 'lockd';
import type { LockdPluginOptions } from 'lockd/fastify';

declare const client: LockClient;
declare const workers: { close(): Promise<void> }[];

export const settings: LockdPluginOptions[] = [
  { client, stopWorkers: () => Promise.allSettled(workers.map((worker) => worker.close())) },
  { client, stopWorkers: () => {} },
  { client, stopWorkers: undefined },
];

export function stop(options: LockdPluginOptions): PromiseLike<unknown> | void {
  return options.stopWorkers?.();
}
