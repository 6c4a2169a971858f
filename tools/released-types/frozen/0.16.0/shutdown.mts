// `createShutdown`, as an application wrote it for 0.16.0. Never edit this file to make the check pass.
import type { LockClient } from 'lockd';
import { type CreateShutdownOptions, createShutdown } from 'lockd/shutdown';

declare const client: LockClient;
declare const server: Exclude<CreateShutdownOptions['servers'], 'all'>[number];

export const close: () => Promise<void> = createShutdown({ client, servers: [server], log: console });

export const double: typeof createShutdown = ({ servers, stopWorkers, log }: CreateShutdownOptions) => {
  return async () => {
    if (servers !== 'all') for (const each of servers) each.close();
    await stopWorkers?.();
    log?.warn('closed');
  };
};
