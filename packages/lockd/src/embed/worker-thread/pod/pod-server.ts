import { DEFAULT_SESSION_TTL_MS } from '@lockd/client/protocol';
import { formatHostPort } from '../../../config/addresses.ts';
import type { Logger } from '../../../support/log.ts';
import { largestSessionTtlMs } from '../../discovery/session-ttls.ts';
import { ApiClient } from '../../kubernetes/api-client.ts';
import type { ServiceAccount } from '../../kubernetes/service-account.ts';
import { type InstanceConfiguration, type InstanceServer, startInstanceServer } from '../member/instance-server.ts';
import { openPodController, type PodEnvironment } from './pod-platform.ts';

export interface PodConfiguration {
  readonly account: ServiceAccount;
  readonly selector: string;
}

/** Like `startInstanceServer`, for an instance with `peers: 'kubernetes:…'`. */
export function startPodServer(
  configuration: InstanceConfiguration,
  { account, selector }: PodConfiguration,
  log: Logger,
  warn: PodEnvironment['warn'],
): Promise<InstanceServer> {
  const pod: PodEnvironment = {
    warn,
    api: new ApiClient(account),
    identity: { ...account.pod, selector },
    clientOf: (host) => `wss://${formatHostPort({ host, port: configuration.address.port })}`,
    sessionTtlMs: () => largestSessionTtlMs(configuration.dataDir) ?? DEFAULT_SESSION_TTL_MS,
  };
  return startInstanceServer(configuration, (environment) => openPodController(environment, pod), log, warn);
}
