import type { Logger } from '../../support/log.ts';
import type { Discover } from '../discovery/prober.ts';
import { startListServer } from '../worker-thread/list/list-server.ts';
import { Controller } from '../worker-thread/member/controller.ts';
import { type InstanceServer, startInstanceServer } from '../worker-thread/member/instance-server.ts';
import type { Warn } from '../worker-thread/member/new-cluster-warning.ts';
import { startPodServer } from '../worker-thread/pod/pod-server.ts';
import type { ServerDescription } from './messages.ts';

/** Starts an embedded instance of any platform in the worker thread. `discover` asks the application's thread. */
export function openInstance(
  { configuration, pod }: Extract<ServerDescription, { readonly type: 'instance' }>,
  discover: Discover,
  log: Logger,
  warn: Warn,
): Promise<InstanceServer> {
  const { listId, fixedPeers } = configuration;
  if (pod !== undefined) return startPodServer(configuration, pod, log, warn);
  if (listId !== undefined) return startListServer(configuration, listId, log, warn);
  return startInstanceServer(
    configuration,
    // A fixed list needs no answer from the application's thread, which may be too busy for the startup probe.
    (environment) => Controller.open({ ...environment, discover: async () => fixedPeers ?? discover() }),
    log,
    warn,
  );
}
