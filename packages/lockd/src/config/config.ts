import { printable, printableJson, withoutSecrets } from '@lockd/client/protocol';
import { FIRST_LEVEL, LATEST_LEVEL } from '../lock-table/commands/levels.ts';
import {
  clientUrlProblem,
  formatHostPort,
  type HostPort,
  hostPortProblem,
  isLoopback,
  splitHostPort,
} from './addresses.ts';

/** A setting of the node is wrong. The message tells the operator what to correct. It is thrown before anything is opened. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError';

  constructor(message: string) {
    super(printable(message));
  }
}

/** Paths of PEM files. The node reads them once a minute, so that a renewed certificate needs no restart. */
export interface TlsFiles {
  /** This node's certificate, followed by the intermediate certificates up to its authority. */
  readonly cert: string;
  readonly key: string;
  /** Authorities that sign the certificates of those who connect to this node. */
  readonly ca?: string | undefined;
}

/** Settings of one node, for `createNode`. */
export interface NodeConfiguration {
  /** Name of the node, unique in the cluster: letters, digits, `.`, `_` and `-`. */
  readonly name: string;
  /** Data directory. It is created if it does not exist. No other node may use it. */
  readonly dataDir: string;
  readonly listenClient: HostPort;
  readonly listenPeer: HostPort;
  /** WebSocket URL at which clients reach this node. Default: made from `listenClient`. */
  readonly advertiseClient?: string | undefined;
  /** Address at which peers reach this node. Default: its address in `initialCluster`. */
  readonly advertisePeer?: string | undefined;
  /** Name and peer address (`host:port`) of every founding member, including this node. Leave it empty if you give `join`. */
  readonly initialCluster: ReadonlyMap<string, string>;
  /** Instead of `initialCluster`: some members of the cluster to which this node is added (`lockd member add`). */
  readonly join?: ReadonlyMap<string, string> | undefined;
  /**
   * Found the cluster although some members of `initialCluster` are missing. A majority is enough. Set this once, on one node only: if machines always start
   * with it, emptied ones would found a second cluster beside the data of the rest. Default false.
   */
  readonly found?: boolean | undefined;
  /**
   * Confirms that `dataDir` was moved here and is not a copy, so that the node takes part at once.
   * Without it, a leader has to admit the node first. Default false.
   */
  readonly moved?: boolean | undefined;
  /** The election time-out is drawn from [T, 2T), where T is this many milliseconds, from 50 to 60000. Default 500. */
  readonly electionTimeoutMs?: number | undefined;
  /** Time between two heartbeats, from 5 ms to a fifth of `electionTimeoutMs`. Default 100. */
  readonly heartbeatMs?: number | undefined;
  /** A snapshot is made after at least this many bytes of log. Default 64 MiB. */
  readonly snapshotMinBytes?: number | undefined;
  /**
   * Highest cluster level that this node takes part in. As long as one member stays at a level, every node can go back to the version of that level. Default:
   * the latest level that this version understands.
   */
  readonly clusterLevel?: number | undefined;
  /** Token that clients have to show (`credentials` in their hello). Default: they need none. */
  readonly clientToken?: string | undefined;
  /** Further tokens that are accepted. Give the old and the new one while clients change from one to the other. */
  readonly clientTokens?: readonly string[] | undefined;
  /** Files with further tokens, one on each line. The node reads them once a minute, so that a new token needs no restart. */
  readonly clientTokenFiles?: readonly string[] | undefined;
  /**
   * Matters only if clients need no token: web sites whose pages may use this node, such as `https://admin.example`, besides pages from the members' own hosts
   * and from this machine. Default: none.
   */
  readonly allowOrigins?: readonly string[] | undefined;
  /** Speak TLS with clients (`wss://`). If `ca` is given, only clients with a certificate of that authority are let in. Default: no TLS. */
  readonly clientTls?: TlsFiles | undefined;
  /** Speak TLS with the other nodes. `ca` is required, and both sides show a certificate of that authority. Default: no TLS. */
  readonly peerTls?: TlsFiles | undefined;
  /** Accept clients from other machines although nothing proves who they are. Default false. */
  readonly insecureListen?: boolean | undefined;
  /** Accept peers from other machines although nothing proves who they are. Default false. */
  readonly insecurePeerListen?: boolean | undefined;
}

/** Settings that say which tokens clients may show. */
export type TokenSettings = Pick<NodeConfiguration, 'clientToken' | 'clientTokens' | 'clientTokenFiles'>;

export const DEFAULTS = {
  electionTimeoutMs: 500,
  heartbeatMs: 100,
  clientPort: 7101,
  peerPort: 7201,
  dataDir: '.lockd',
} as const;

export const NODE_NAME_RULE = 'up to 64 letters, digits, ".", "_" and "-"';

export function isNodeName(text: string): boolean {
  return /^[A-Za-z0-9._-]{1,64}$/.test(text);
}

/** Throws a {@link ConfigurationError} that says what is wrong and how to correct it. */
export function checkConfiguration(configuration: NodeConfiguration): void {
  checkTypes(configuration);
  const { name, initialCluster } = configuration;
  if (!isNodeName(name)) throw new ConfigurationError(`--name ${JSON.stringify(name)}: ${NODE_NAME_RULE}`);
  if (configuration.dataDir === '') throw new ConfigurationError('--data-dir is empty');
  if (configuration.join !== undefined) {
    if (initialCluster.size > 0) throw new ConfigurationError('give --initial-cluster or --join, not both');
    if (configuration.found === true)
      throw new ConfigurationError('--found begins a new cluster, --join goes to one that is there: give one of them');
    if (configuration.join.size === 0) throw new ConfigurationError('--join names nobody: give n1=HOST:PORT,…');
  } else if (!initialCluster.has(name)) {
    throw new ConfigurationError(
      `--initial-cluster does not name this node: ${name} is not one of ${[...initialCluster.keys()].join(', ')}. Add ${name}=HOST:PORT, or correct --name; a node that was added later takes --join instead`,
    );
  }
  const flag = configuration.join === undefined ? '--initial-cluster' : '--join';
  // An application may give addresses without a port. The node would dial them at the web's port, for ever and without an error.
  for (const [member, address] of configuration.join ?? initialCluster) parseHostPort(address, `${flag} ${member}`);
  const { advertiseClient, advertisePeer } = configuration;
  const problem = advertiseClient === undefined ? undefined : clientUrlProblem(advertiseClient);
  if (advertiseClient !== undefined && problem !== undefined)
    throw new ConfigurationError(`--advertise-client ${printableJson(withoutSecrets(advertiseClient))}: ${problem}`);
  if (configuration.clientTls !== undefined && advertiseClient?.startsWith('ws://') === true) {
    throw new ConfigurationError(
      `--advertise-client ${withoutSecrets(advertiseClient)}: this node speaks TLS with clients, so give wss://`,
    );
  }
  if (configuration.peerTls !== undefined && configuration.peerTls.ca === undefined) {
    throw new ConfigurationError('--peer-tls-ca is missing: who signs the certificates of the other nodes?');
  }
  if (advertisePeer !== undefined) parseHostPort(advertisePeer, '--advertise-peer');
  if (configuration.clientToken !== undefined && bareToken(configuration.clientToken) === '')
    throw new ConfigurationError('--client-token is empty: whoever shows nothing would be let in');
  if (configuration.clientTokens?.length === 0 || configuration.clientTokens?.map(bareToken).includes(''))
    throw new ConfigurationError(
      '`clientTokens` (--second-client-token) is empty, or holds an empty token: whoever shows nothing would be let in',
    );
  if (configuration.clientTokenFiles?.length === 0)
    throw new ConfigurationError('--client-token-file names no file: whoever shows nothing would be let in');
  for (const origin of configuration.allowOrigins ?? []) {
    if (siteOf(origin) === undefined)
      throw new ConfigurationError(
        `--allow-origin ${JSON.stringify(origin)}: give a web site such as https://admin.example, without a path`,
      );
  }
  const electionTimeoutMs = configuration.electionTimeoutMs ?? DEFAULTS.electionTimeoutMs;
  const heartbeatMs = configuration.heartbeatMs ?? DEFAULTS.heartbeatMs;
  if (!Number.isInteger(electionTimeoutMs) || electionTimeoutMs < 50 || electionTimeoutMs > 60_000) {
    throw new ConfigurationError(`--election-timeout ${electionTimeoutMs}: whole milliseconds from 50 to 60000`);
  }
  if (!Number.isInteger(heartbeatMs) || heartbeatMs < 5 || heartbeatMs > electionTimeoutMs / 5) {
    throw new ConfigurationError(
      `--heartbeat ${heartbeatMs}: whole milliseconds from 5 to a fifth of --election-timeout (${Math.floor(electionTimeoutMs / 5)})`,
    );
  }
  const { clusterLevel = LATEST_LEVEL } = configuration;
  if (!Number.isInteger(clusterLevel) || clusterLevel < FIRST_LEVEL || clusterLevel > LATEST_LEVEL)
    throw new ConfigurationError(
      `--cluster-level ${clusterLevel}: this version knows the levels ${FIRST_LEVEL} to ${LATEST_LEVEL}`,
    );
  const { listenClient, listenPeer } = configuration;
  if (listenClient.port !== 0 && formatHostPort(listenClient) === formatHostPort(listenPeer))
    throw new ConfigurationError(
      `--listen-client and --listen-peer are both ${formatHostPort(listenPeer)}: give each a port of its own`,
    );
  if (
    !isLoopback(configuration.listenClient.host) &&
    !asksForToken(configuration) &&
    configuration.clientTls?.ca === undefined &&
    configuration.insecureListen !== true
  ) {
    throw new ConfigurationError(
      `--listen-client ${formatHostPort(configuration.listenClient)} is reachable beyond this machine, and nothing proves who connects: ` +
        'give --client-token or --client-tls-ca, or --insecure-listen if the network itself is trusted',
    );
  }
  if (
    !isLoopback(configuration.listenPeer.host) &&
    configuration.peerTls === undefined &&
    configuration.insecurePeerListen !== true
  ) {
    throw new ConfigurationError(
      `--listen-peer ${formatHostPort(configuration.listenPeer)} is reachable beyond this machine, and nothing proves who connects: ` +
        'give --peer-tls-cert, --peer-tls-key and --peer-tls-ca, or --insecure-peer-listen if the network itself is trusted',
    );
  }
}

/** Checks the types of the settings. An application in JavaScript has no compiler for that, and mistakes would only show halfway through. */
function checkTypes(configuration: NodeConfiguration): void {
  const given: { readonly [Key in keyof NodeConfiguration]?: unknown } = configuration ?? {};
  for (const key of ['name', 'dataDir'] as const) {
    if (typeof given[key] !== 'string') throw new ConfigurationError(`\`${key}\` is missing, or no string`);
  }
  for (const key of ['listenClient', 'listenPeer'] as const) {
    const { host, port } = (given[key] ?? {}) as { readonly host?: unknown; readonly port?: unknown };
    if (typeof host !== 'string' || !isPort(port))
      throw new ConfigurationError(`\`${key}\` is an address like { host: '127.0.0.1', port: 7101 }`);
  }
  const example = "a Map of names and peer addresses, like new Map([['n1', '127.0.0.1:7201']])";
  if (!isMap(given.initialCluster))
    throw new ConfigurationError(`\`initialCluster\` is ${example}; an empty one beside \`join\``);
  if (given.join !== undefined && !isMap(given.join)) throw new ConfigurationError(`\`join\` is ${example}`);
  for (const key of ['clientTls', 'peerTls'] as const) {
    const files = given[key] as Readonly<Record<string, unknown>> | undefined;
    if (files === undefined) continue;
    const { cert, key: privateKey, ca } = files ?? {};
    if (typeof cert !== 'string' || typeof privateKey !== 'string' || (ca !== undefined && typeof ca !== 'string'))
      throw new ConfigurationError(
        `\`${key}\` is paths of PEM files, like { cert: 'n1.pem', key: 'n1.key', ca: 'ca.pem' }`,
      );
  }
  if (given.allowOrigins !== undefined && !isList(given.allowOrigins, (site) => isString(site) || site instanceof URL))
    throw new ConfigurationError("`allowOrigins` is a list like ['https://admin.example']");
  for (const key of ['clientTokens', 'clientTokenFiles'] as const) {
    if (given[key] !== undefined && !isList(given[key], isString))
      throw new ConfigurationError(`\`${key}\` is a list of strings`);
  }
  for (const key of ['clientToken', 'advertiseClient', 'advertisePeer'] as const) {
    if (given[key] !== undefined && !isString(given[key])) throw new ConfigurationError(`\`${key}\` is a string`);
  }
  for (const key of ['electionTimeoutMs', 'heartbeatMs', 'clusterLevel', 'snapshotMinBytes'] as const) {
    const value = given[key] ?? 0;
    if (!(typeof value === 'number' || isString(value)) || Number.isNaN(Number(value)))
      throw new ConfigurationError(`\`${key}\` is a number`);
  }
  for (const key of ['found', 'moved', 'insecureListen', 'insecurePeerListen'] as const) {
    if (!SWITCH_VALUES.has(given[key])) throw new ConfigurationError(`\`${key}\` is true or false`);
  }
}

/** Booleans, and values from the environment that are as truthy as they look. The string 'false' is not. */
const SWITCH_VALUES: ReadonlySet<unknown> = new Set([undefined, null, true, false, 0, 1, '', '1', 'true']);

function isString(value: unknown): value is string {
  return typeof value === 'string';
}

function isPort(value: unknown): boolean {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 65_535;
}

function isList(value: unknown, isItem: (item: unknown) => boolean): boolean {
  // Spreading makes the holes of a sparse array visible to `every`.
  return Array.isArray(value) && [...(value as unknown[])].every(isItem);
}

/** Whether the value is a map from strings to strings. It may come from another realm, as under Jest. */
function isMap(value: unknown): boolean {
  const map = value as Partial<ReadonlyMap<unknown, unknown>> | null | undefined;
  const methods = [map?.has, map?.get, map?.keys, map?.[Symbol.iterator]];
  if (!methods.every((method) => typeof method === 'function')) return false;
  return [...(map as ReadonlyMap<unknown, unknown>)].every((entry) => isList(entry, isString));
}

/** Returns a web site as browsers write it: in small letters, and without a slash at its end. Returns undefined if `text` is no web site. */
export function siteOf(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const { origin, href } = new URL(text);
  return href === `${origin}/` ? origin : undefined;
}

/**
 * Returns a token without the spaces, line ends and quotes around it. They come from files and from copying, such as a Kubernetes secret that was made with `echo`
 * or from a file of variables.
 */
export function bareToken(token: string): string {
  const bare = token.trim();
  return /^(["'])(.+)\1$/s.exec(bare)?.[2] ?? bare;
}

/** Whether clients have to show a token. */
export function asksForToken({ clientToken, clientTokens, clientTokenFiles }: TokenSettings): boolean {
  return clientToken !== undefined || clientTokens !== undefined || clientTokenFiles !== undefined;
}

/** Parses `HOST:PORT`, with an IPv6 host in brackets. Throws a {@link ConfigurationError} that names the setting `what`. */
export function parseHostPort(text: string, what: string, use?: 'connect' | 'listen'): HostPort {
  const problem = hostPortProblem(text, use);
  if (problem !== undefined) throw new ConfigurationError(`${what} ${printableJson(withoutSecrets(text))}: ${problem}`);
  return splitHostPort(text);
}

/** Parses `n1=HOST:PORT,n2=HOST:PORT,…` to addresses by name. Throws a {@link ConfigurationError} that names `flag`. */
export function parseInitialCluster(text: string, flag = '--initial-cluster'): Map<string, string> {
  const members = new Map<string, string>();
  // A pattern such as /\s*=/ would take quadratic time for a long run of spaces.
  const parts = text
    .split('=')
    .map((part) => part.trim())
    .join('=')
    .split(/[\s,]+/);
  for (const part of parts.filter((given) => given !== '')) {
    const [name, address, ...rest] = part.split('=');
    if (name === undefined || !isNodeName(name) || address === undefined || rest.length > 0) {
      throw new ConfigurationError(`${flag}: ${JSON.stringify(withoutSecrets(part))} is not NAME=HOST:PORT`);
    }
    if (members.has(name)) throw new ConfigurationError(`${flag} names ${name} twice`);
    const hostPort = formatHostPort(parseHostPort(address, `${flag} ${name}`));
    for (const [other, taken] of members) {
      if (taken === hostPort)
        throw new ConfigurationError(`${flag} gives ${other} and ${name} the same address ${hostPort}`);
    }
    members.set(name, hostPort);
  }
  return members;
}
