/**
 * Resolves the endpoints, credentials and transport of `connect` from its options or the CLI's environment variables.
 */
import { credentialsIn } from '#credentials-file';
import { settingsOfEnvironment } from '#environment';
import type { ConnectOptions } from '../api/options/connect-options.ts';
import type { Transport } from '../connection/transport.ts';
import { type TlsOptions, transportFor } from '../connection/websocket-transport.ts';
import { invalid } from '../errors/errors.ts';
import { passwordIn } from '../settings/client-urls.ts';
import { fileFailure } from '../settings/file-failure.ts';
import type { HttpHeaders } from '../settings/http.ts';
import { type ParsedEndpoints, parseEndpoints } from './endpoints.ts';

export interface EnvironmentSettings {
  readonly endpoints?: string | undefined;
  readonly clusterId?: string | undefined;
  readonly credentials?: string | undefined;
  readonly credentialsFile?: string | undefined;
  readonly tls?: TlsOptions | undefined;
  readonly headers?: HttpHeaders | undefined;
  readonly secret?: string | undefined;
  /** Whether `secret` comes from LOCKD_SECRET, which any other credentials override. */
  readonly isSecretVariable?: boolean | undefined;
}

export interface Target extends ParsedEndpoints {
  readonly clusterId: string | undefined;
  readonly transport: Transport;
  /** Returns the auth token. Called for each connection. */
  readonly credentials: () => string | null;
}

/** Resolves the connection target from the options or the environment. Throws LOCKD_INVALID. */
export function targetOf(options: ConnectOptions): Target {
  const defaults = options.transport?.defaults;
  const isElsewhere = options.endpoints === undefined && options.transport === undefined;
  const variables = isElsewhere ? environment() : {};
  const isGiven = (options.credentials ?? options.credentialsFile) !== undefined;
  const isOverridden = options.tls !== undefined || (isGiven && variables.isSecretVariable === true);
  const secret = options.secret ?? (isOverridden ? undefined : variables.secret);
  const tls = options.tls ?? (options.secret === undefined ? variables.tls : undefined);
  // Only WebSocket endpoints are parsed as URLs. A custom transport may use another address format.
  const isUrl =
    options.transport === undefined || (options.endpoints !== undefined && options.transport.takesUrls === true);
  const parsed = parseEndpoints(options.endpoints ?? defaults?.endpoints ?? variables.endpoints, {
    scheme: !isUrl ? undefined : (tls ?? secret) === undefined ? 'ws' : 'wss',
    hasSecret: secret !== undefined,
  });
  const givenId: unknown = options.clusterId ?? variables.clusterId;
  // An ID read from a file may end in a newline.
  const clusterId = typeof givenId === 'string' ? givenId.trim() : undefined;
  if (givenId !== undefined && (clusterId ?? '') === '')
    throw invalid('`clusterId` must be the ID that `lockd status` shows, or be omitted');
  for (const name of ['tls', 'secret', 'headers', 'agent'] as const)
    if (options.transport !== undefined && options[name] !== undefined)
      throw invalid(`\`${name}\` cannot be combined with \`transport\`: pass it to webSocketTransport() instead`);
  const headers = options.headers ?? variables.headers;
  const transport = options.transport ?? transportFor('application', { tls, secret, headers, agent: options.agent });
  if (typeof transport.open !== 'function')
    throw invalid('`transport` must have an `open` method, like the result of webSocketTransport()');
  const credentials = credentialsOf(isGiven ? options : variables);
  let resolved: readonly string[] = [];
  const { resolveEndpoints } = parsed;
  return {
    ...parsed,
    resolveEndpoints:
      resolveEndpoints &&
      (async () => {
        resolved = await resolveEndpoints();
        return resolved;
      }),
    clusterId,
    transport,
    credentials:
      credentials ?? (() => defaults?.credentials ?? passwordIn(parsed.endpoints) ?? passwordIn(resolved) ?? null),
  };
}

function environment(): EnvironmentSettings {
  try {
    return settingsOfEnvironment();
  } catch (error) {
    throw invalid((error as Error).message);
  }
}

function credentialsOf({
  credentials,
  credentialsFile,
}: Pick<EnvironmentSettings, 'credentials' | 'credentialsFile'>): (() => string) | undefined {
  if (credentials !== undefined && typeof (credentials as unknown) !== 'string')
    throw invalid('`credentials` must be a string: put quotes around a numeric auth token');
  if (credentialsFile === undefined) return credentials === undefined ? undefined : () => credentials;
  if (credentials !== undefined) throw invalid('give `credentials` or `credentialsFile`, not both');
  try {
    return credentialsIn(credentialsFile);
  } catch (error) {
    throw invalid(`\`credentialsFile\` ${fileFailure(credentialsFile, error)}`);
  }
}
