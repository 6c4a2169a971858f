/**
 * Resolves the endpoints, credentials and transport of `connect` from its options or the CLI's environment variables.
 */
import { credentialsIn } from '#credentials-file';
import { settingsOfEnvironment } from '#environment';
import type { Transport } from '../connection/transport.ts';
import { type TlsOptions, webSocketTransport } from '../connection/websocket-transport.ts';
import { invalid } from '../errors/errors.ts';
import { warnOnce } from '../errors/warnings.ts';
import { fileFailure, passwordIn, readEndpoints } from '../protocol/index.ts';
import type { ConnectOptions } from './connect-options.ts';

/** Options of `connect`, where `endpoints` may also be a single string. */
export type TargetOptions = Omit<ConnectOptions, 'endpoints'> & {
  readonly endpoints?: string | readonly string[] | undefined;
};

export interface EnvironmentSettings {
  readonly endpoints?: string | undefined;
  readonly clusterId?: string | undefined;
  readonly credentials?: string | undefined;
  readonly credentialsFile?: string | undefined;
  readonly tls?: TlsOptions | undefined;
}

export interface Target {
  readonly endpoints: readonly string[];
  readonly clusterId: string | undefined;
  readonly transport: Transport;
  /** Returns the auth token. Called for each connection. */
  readonly credentials: () => string | null;
}

const MAX_ENDPOINTS = 64;
const MISSING = "connect needs `endpoints`, like ['ws://127.0.0.1:7101'], or LOCKD_ENDPOINTS in the environment";

/** Resolves the connection target from the options or the environment. Throws LOCKD_INVALID. */
export function targetOf(options: TargetOptions): Target {
  const defaults = options.transport?.defaults;
  const isElsewhere = options.endpoints === undefined && options.transport === undefined;
  const variables = isElsewhere ? environment() : {};
  const endpoints = endpointsOf(options.endpoints ?? defaults?.endpoints ?? variables.endpoints, options, variables);
  const givenId: unknown = options.clusterId ?? variables.clusterId;
  // An ID read from a file may end in a newline.
  const clusterId = typeof givenId === 'string' ? givenId.trim() : undefined;
  if (givenId !== undefined && (clusterId ?? '') === '')
    throw invalid('`clusterId` must be the ID that `lockd status` shows, or be omitted');
  if (options.transport !== undefined && options.tls !== undefined)
    throw invalid('`tls` cannot be combined with `transport`: pass it to webSocketTransport() instead');
  const transport = options.transport ?? webSocketTransport({ tls: options.tls ?? variables.tls });
  if (typeof transport.open !== 'function')
    throw invalid('`transport` must have an `open` method, like the result of webSocketTransport()');
  const isGiven = (options.credentials ?? options.credentialsFile) !== undefined;
  const credentials = credentialsOf(isGiven ? options : variables);
  return {
    endpoints,
    clusterId,
    transport,
    credentials: credentials ?? (() => defaults?.credentials ?? passwordIn(endpoints) ?? null),
  };
}

function environment(): EnvironmentSettings {
  try {
    return settingsOfEnvironment();
  } catch (error) {
    throw invalid((error as Error).message);
  }
}

function endpointsOf(given: unknown, options: TargetOptions, variables: EnvironmentSettings): readonly string[] {
  const list: readonly unknown[] = typeof given === 'string' ? [given] : isIterable(given) ? [...given] : [];
  if (list.length === 0) throw invalid(MISSING);
  if (!list.every((endpoint) => typeof endpoint === 'string')) throw invalid('an endpoint must be a string');
  // Other transports have their own address formats.
  const isUrl =
    options.transport === undefined || (options.endpoints !== undefined && options.transport.takesUrls === true);
  const isTls = (options.tls ?? variables.tls) !== undefined;
  const { urls, problem, isUsable } = isUrl
    ? readEndpoints(typeof given === 'string' ? given : list, isTls ? 'wss' : 'ws')
    : { urls: list, problem: undefined, isUsable: true };
  if (urls.length === 0) throw invalid(MISSING);
  if (urls.length > MAX_ENDPOINTS) throw invalid(`connect takes at most ${MAX_ENDPOINTS} endpoints`);
  if (problem !== undefined) {
    if (!isUsable || options.strict === true) throw invalid(`\`endpoints\`: ${problem}`);
    warnOnce(`\`endpoints\`: ${problem}. It is ignored`);
  }
  return urls;
}

function isIterable(value: unknown): value is Iterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.iterator in value;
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
