import { type ConnectOptions, connect, type LockClient, LockdError } from '@lockd/client';
import { keepAlive } from '../../support/clock.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { printError } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';
import { accessOf } from './access.ts';
import { queryFor } from './query.ts';
import { endpointsOf, givenEndpoints, peersOf, usesDefaultEndpoints } from './target.ts';

/** Connects a client for one command. Rejects with a {@link CommandFailure}. */
export async function connectFor(settings: Settings, more: Partial<ConnectOptions> = {}): Promise<LockClient> {
  const { credentials, credentialsFile, clusterId, tls, headers, agent } = accessOf(settings);
  const type = peersOf(settings)?.peers.type;
  const endpoints =
    type === 'list' || usesDefaultEndpoints(settings) ? await endpointsOf(settings) : givenEndpoints(settings);
  try {
    return await connect({
      endpoints: type === 'kubernetes' ? () => endpointsOf(settings) : endpoints,
      clusterId,
      clientName: 'lockd-cli',
      ...(credentialsFile === undefined ? { credentials } : { credentialsFile }),
      tls,
      headers,
      agent,
      ...more,
    });
  } catch (error) {
    throw failureOf(error);
  }
}

/**
 * Connects a client, runs `use`, and closes the client. Rejects with a {@link CommandFailure}. Unless `isRead` is
 * false, prints a note to stderr if the credential cannot see all locks.
 */
export async function withClient<Value>(
  settings: Settings,
  use: (client: LockClient) => Promise<Value>,
  { isRead = true }: { readonly isRead?: boolean } = {},
): Promise<Value> {
  const release = keepAlive();
  try {
    const client = await connectFor(settings);
    const noted = isRead ? noteFiltering(settings) : undefined;
    try {
      return await use(client);
    } catch (error) {
      throw failureOf(error);
    } finally {
      await Promise.all([client.close(), noted]);
    }
  } finally {
    release();
  }
}

/**
 * Prints a note if the credential cannot see all locks. That needs a separate connection, because the SDK does not
 * expose the node's `welcome` message. Never rejects.
 */
async function noteFiltering(settings: Settings): Promise<void> {
  try {
    const { credentials, credentialsFile, tls } = accessOf(settings);
    if ((credentials ?? credentialsFile ?? tls?.cert) !== undefined)
      await (await queryFor(settings))((id) => ['status', id]);
  } catch (error) {
    printError(`lockd: cannot check whether this credential hides locks: ${(error as Error).message}`);
  }
}

/** Turns an error of the SDK into the failure of a command. Returns other errors unchanged. */
export function failureOf(error: unknown): unknown {
  if (!(error instanceof LockdError)) return error;
  switch (error.code) {
    case 'LOCKD_INVALID':
      return new CommandFailure(error.message, EXIT.usage);
    case 'LOCKD_NO_QUORUM':
    case 'LOCKD_OUTCOME_UNKNOWN':
    case 'LOCKD_UNAUTHORIZED':
    case 'LOCKD_PROTOCOL':
    case 'LOCKD_OVERLOADED':
      return new CommandFailure(`${error.message} (${error.code})`, EXIT.unavailable);
    default:
      return new CommandFailure(`${error.message} (${error.code})`, EXIT.failed);
  }
}
