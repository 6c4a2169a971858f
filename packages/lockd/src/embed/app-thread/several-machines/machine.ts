/** What `Clustered` needs from its process and machine. The simulator has the other implementation. */
import { connect } from 'node:tls';
import type { Connection, ConnectionHandler, Transport } from '@lockd/client';
import { transportFor } from '@lockd/client/for-embed';
import { directSocket, secretTls, withSecureContext } from '@lockd/client/node';
import { type WarningCode, warn } from '@lockd/client/portable';
import type { HostPort } from '../../../config/addresses.ts';
import { loadOwnAddon } from '../../../storage/installation.ts';
import { type Clock, keptAlive, realClock } from '../../../support/clock.ts';
import type { Dialer } from '../../discovery/control-connection.ts';
import { dialControl } from '../../discovery/dial.ts';
import { readDirectoryId } from '../../discovery/directory-id.ts';
import { type Resolver, realResolver } from '../../discovery/locate.ts';
import type { Registration, Report } from '../../discovery/protocol.ts';
import { openPort } from '../../thread-bridge/local-transport.ts';
import { ServerThread, type ServerThreadOptions } from '../../thread-bridge/server-thread.ts';
import type { InstanceConfiguration } from '../../worker-thread/member/instance-server.ts';
import { containerMountOf, type Mount } from '../container.ts';
import { HostElection } from '../host-election.ts';
import type { InstanceSettings } from '../options.ts';
import { scrape } from '../scrape.ts';
import { startMarker } from '../start-marker.ts';
import { warnAtExit } from './exit-warning.ts';
import { InPod } from './in-pod.ts';

/** At process exit, wait at most this long for the instance's thread to report whether it is still a voter. */
const EXIT_CHECK_MS = 500;

/** The instance in a worker thread of this process. */
export interface HostedInstance {
  /** Connects a client without a socket. Returns undefined if the thread has ended. */
  connect(handler: ConnectionHandler): Connection | undefined;
  report(): Promise<Report>;
  register(isLeaving: boolean, isHurried: boolean): Promise<Registration>;
  /** Blocks this thread. Returns undefined if the instance does not respond in time. */
  isLastOfVoter(): boolean | undefined;
  /** May be called repeatedly. */
  stop(reason: string): Promise<void>;
}

export type Election = Pick<HostElection<HostedInstance>, 'server' | 'failure' | 'findOrHost' | 'resign' | 'stop'>;

export interface Machine extends Dialer {
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly resolver: Resolver;
  /** Connects clients to instances in other processes. */
  readonly sockets: Transport;
  /** Set with `peers: 'kubernetes:…'`. */
  readonly pod: Pick<InPod, 'locate' | 'failureDomain'> | undefined;
  election(start: () => Promise<HostedInstance>): Election;
  startInstance(configuration: InstanceConfiguration, options: ServerThreadOptions): Promise<HostedInstance>;
  /** Reads the `/metrics` of an instance, within a bounded time. */
  scrape(address: HostPort): Promise<string>;
  readDirectoryId(): string;
  readonly keptAlive: typeof keptAlive;
  readonly warnAtExit: typeof warnAtExit;
  warn(code: WarningCode, message: string): void;
  /** The mount of the data directory. Undefined outside a container. */
  readonly mount?: Mount | undefined;
}

/** Throws a `ConfigurationError` for `'kubernetes:…'` outside a pod. */
export function realMachine(settings: InstanceSettings): Machine {
  const { peers, secrets, dataDir } = settings;
  const pod = peers.type === 'kubernetes' ? new InPod(settings, peers.selector, realClock) : undefined;
  const tls = withSecureContext(secretTls(secrets));
  return {
    clock: realClock,
    resolver: realResolver,
    sockets: transportFor('embed', { secret: secrets }),
    pod,
    // Control sockets are unreferenced, so that only pending calls keep the process alive.
    dial: (client) => dialControl(client, tls).on('upgrade', ({ socket }) => socket.unref()),
    election: (start) => new HostElection({ marker: startMarker(dataDir, realClock), clock: realClock, start }),
    async startInstance(configuration, options) {
      await loadOwnAddon();
      const thread = await ServerThread.start({ type: 'instance', configuration, pod: pod?.configuration }, options);
      return {
        connect(handler) {
          const end = thread.connect();
          return end && openPort(end, handler);
        },
        report: () => thread.call('report'),
        register: (isLeaving, isHurried) => thread.call('registerHost', isLeaving, isHurried),
        isLastOfVoter: () => thread.checkSync('isLastOfVoter', EXIT_CHECK_MS),
        stop: (reason) => thread.stop(reason),
      };
    },
    scrape(address) {
      const socket = directSocket(() => connect({ ...tls, ...address }));
      return scrape(address, socket, realClock);
    },
    readDirectoryId: () => readDirectoryId(dataDir),
    keptAlive,
    warnAtExit,
    warn: (code, message) => warn(code, message, { clock: realClock, subject: dataDir }),
    mount: containerMountOf(dataDir),
  };
}
