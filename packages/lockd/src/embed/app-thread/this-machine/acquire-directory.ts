/**
 * With `'this-machine'`, only `acquireDirectory` takes the data directory. Four checks decide whether a process calls
 * it, and for which directory. None of them excludes a second host.
 * - Port record (`port-record.ts`): Processes without `dataDir` choose one directory for a port, even if their `HOME`
 *   differs.
 * - Instance map (`shared-instance.ts`): All clients and copies of lockd in a thread share one instance, and so one
 *   attempt.
 * - Identity (`this-machine.ts`): The directory is still the one that this process joined, so a start creates no second
 *   cluster.
 * - `starting` (`start-marker.ts`): Probably no other process is starting the node. This only saves work.
 *
 * `acquireDirectory` then passes these guards, in this order. The node's thread holds all but the claim set, so that a
 * busy application cannot interrupt them.
 * 1. `socket` (`directory-socket.ts`) proves: no host listens in this directory, in any container. It misses: a deleted
 *    socket, and systems other than Linux.
 * 2. `host` (`host-claim.ts`) proves: no host is about to restore a deleted socket. It misses: a host that is frozen
 *    meanwhile, which stops when it resumes.
 * 3. `heartbeat` (`heartbeat.ts`) proves: no host is writing, even where file locks do not reach. Used only on such
 *    file systems. It misses: a paused host.
 * 4. Claim set (`directory-claim.ts`) proves: this thread has started no other node on the directory, under any path.
 *    It misses: other threads.
 * 5. Descriptor scan (`directory-claim.ts`) proves: no thread of this process holds `LOCK`, which a refused second open
 *    would drop. It misses: a thread that has not opened it yet.
 * 6. `LOCK` (LevelDB) proves: no other process has the log open, even a frozen one. It misses: a host that has closed
 *    any descriptor of this file, as a copy of the directory does, and file systems without shared locks.
 * 7. Port (`listeners.ts`) proves: no other host has this port, whatever its directory. It misses: other containers,
 *    and another `port`.
 *
 * The new host creates `socket` and writes `host` last. `flock` would make `host`, the claim set and the scan
 * unnecessary, but it needs another native addon, and the last release shares the directory.
 */

import { spaceRemedy } from '../../../node/remedies.ts';
import { NodeStartError } from '../../../storage/node-error.ts';
import { type Clock, keptAlive } from '../../../support/clock.ts';
import { isListeningInDirectory, socketProblem } from '../../../this-machine/directory-socket.ts';
import { awaitSilence, heartbeatFile } from '../../../this-machine/heartbeat.ts';
import { awaitVacancy } from '../../../this-machine/host-claim.ts';
import { dialProvenHost, type HostedDirectory, UnprovenHostError } from '../../../this-machine/host-proof.ts';
import { lastHostName } from '../../../this-machine/local-machine.ts';
import { THIS_MACHINE } from '../../discovery/peers.ts';
import { type NodeThread, startNodeThread } from '../../thread-bridge/node-thread.ts';
import type { LocalIdentity } from '../directory.ts';
import { isDirectoryLocked } from '../host-election.ts';
import type { InstanceSettings } from '../options.ts';

export const HOST = '127.0.0.1';
const TAKE_OVER = 'Stop it, and this process takes over';

/**
 * Takes the data directory of `'this-machine'`, and starts its node, which holds the guards until it stops. Rejects
 * with a {@link NodeStartError}, and then holds none.
 */
export async function acquireDirectory(
  settings: InstanceSettings,
  { token, clusterId }: LocalIdentity,
  { clock, needsHeartbeat, onFatal }: { clock: Clock; needsHeartbeat: boolean; onFatal: (reason: string) => void },
): Promise<NodeThread> {
  const { dataDir, port, log, node: options } = settings;
  const configuration = {
    name: THIS_MACHINE,
    dataDir,
    listenClient: { host: HOST, port },
    listenPeer: { host: HOST, port: 0 },
    initialCluster: new Map([[THIS_MACHINE, `${HOST}:0`]]),
    clientToken: token,
  };
  try {
    // Watch from this thread, so that a waiter starts no thread while the host is alive.
    await keptAlive(awaitVacancy(dataDir, clock));
    const heartbeatAfter = needsHeartbeat ? await keptAlive(awaitSilence(heartbeatFile(dataDir), clock)) : undefined;
    // This claims the directory within the process. The thread then takes `heartbeat`, `LOCK`, the port and the socket.
    const mode = { singleNode: { clusterId }, options, heartbeatAfter };
    return await startNodeThread(configuration, { log, onFatal }, mode);
  } catch (error) {
    if (!(error instanceof NodeStartError)) throw error;
    throw isDirectoryLocked(error) ? await explainedLock(error, settings, token) : explained(error, settings);
  }
}

/** Names the container of the hosting process, for an error message. */
export function hostNote({ dataDir }: InstanceSettings): string {
  const name = lastHostName(dataDir);
  return name ? ` (last host name: ${name})` : '';
}

/** Explains a locked data directory. A frozen host still listens. */
async function explainedLock(
  { code, cause }: NodeStartError,
  settings: InstanceSettings,
  token: string,
): Promise<Error> {
  const { dataDir, port } = settings;
  const problem = (await isListeningInDirectory(dataDir))
    ? 'does not respond: it is frozen or overloaded. Resume it, or stop it'
    : await portProblem({ dataDir, token }, port);
  return new NodeStartError(code, `another process uses ${dataDir}${hostNote(settings)}, but ${problem}`, cause);
}

async function portProblem(directory: HostedDirectory, port: number): Promise<string> {
  const ofSocket = await socketProblem(directory.dataDir);
  const withoutSocket = ofSocket === undefined ? '' : `, and ${ofSocket}`;
  try {
    (await dialProvenHost(directory, { host: HOST, port })).destroy();
  } catch (error) {
    if (error instanceof UnprovenHostError) return `${error.message}${withoutSocket}. ${TAKE_OVER}`;
    if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED')
      return `nothing listens on ${HOST}:${port}. Unless that process is starting or stopping, it runs in another container or has another \`port\`${withoutSocket}. ${TAKE_OVER}`;
  }
  return `does not respond on port ${port}: it is frozen, or has another \`port\`${withoutSocket}`;
}

/** Rewrites a start error for users of `embed`. The original advice is meant for the operator of a standalone node. */
export function explained(error: NodeStartError, { dataDir }: InstanceSettings): Error {
  const { code, message } = (error.cause ?? {}) as Partial<NodeJS.ErrnoException>;
  if (code === 'STORAGE_FULL' || code === 'ENOSPC' || code === 'EDQUOT')
    return new NodeStartError(
      error.code,
      `the disk is full${message ? `: ${message}` : ''}. ${spaceRemedy(dataDir)}`,
      error.cause,
    );
  if (error.code !== 'listen') return error;
  const remedy = `Choose another \`port\`. Processes that share a port must have the same \`dataDir\`, and this one has ${dataDir}`;
  return new NodeStartError(error.code, `${error.message}. ${remedy}`, error.cause);
}
