import { isIP } from 'node:net';
import { resolve } from 'node:path';
import type { ConnectOptions } from '@lockd/client';
import { readSecrets } from '@lockd/client/node';
import { hostProblem, printableJson } from '@lockd/client/protocol';
import { ConfigurationError } from '../config/config.ts';
import { newPathProblem } from '../config/new-path.ts';
import { LOG_LEVELS, type Logger } from '../support/log.ts';
import { defaultDataDir } from './directory.ts';
import { type Peers, parsePeers, THIS_MACHINE } from './peers.ts';

/** Options of `connect` that `embed` sets itself. */
const TARGET_OPTIONS = [
  'endpoints',
  'clusterId',
  'transport',
  'tls',
  'headers',
  'agent',
  'credentials',
  'credentialsFile',
] as const;

/**
 * Misspellings and synonyms of the options of `embed`, in lower case and without separators. They are rejected, because a
 * process that falls back to another port or directory may not share its locks. `connect` warns about other unknown names.
 */
const MEANT = {
  peers: /^(peer\w*|nodes|hosts|members|seeds|initialcluster)$/,
  secret: /^(shared|cluster)?secrets?$/,
  dataDir: /^(data\w*|dir|directory|path|folder)$/,
  host: /^(host(name)?|address|bind|listen\w*)$/,
  port: /^(client)?ports?$/,
  log: /^log(ger|ging)?$/,
} as const;

/** The options of `connect` that `embed` passes on. */
export type SessionOptions = Omit<ConnectOptions, (typeof TARGET_OPTIONS)[number] | 'secret'>;

/** Options of `embed`, including those of `connect` that it passes on. */
export interface EmbedOptions extends SessionOptions {
  /**
   * How the instances of the application find each other: `'this-machine'`, `'dns:NAME'` (A and AAAA records), a list of
   * `HOST` or `HOST:PORT` (an array, or one string with commas), or a function that returns such a list. `undefined`, as
   * from an unset environment variable, is rejected.
   */
  readonly peers:
    | string
    | readonly string[]
    | (() => string | readonly string[] | Promise<string | readonly string[]>)
    | undefined;
  /**
   * Encrypts and authenticates all connections. At least 32 characters. The mTLS certificates are derived from this
   * secret. If you pass several secrets, the first one signs this process's certificates, and certificates signed with
   * any of them are trusted. Required, except with `'this-machine'`, which ignores it.
   */
  readonly secret?: string | readonly string[] | undefined;
  /**
   * Data directory. It must be the same after a restart.
   *
   * @default a directory under `lockd/` in the user's state directory
   */
  readonly dataDir?: string | undefined;
  /**
   * Address to bind and advertise. Ignored if `peers` is `'this-machine'`.
   *
   * @default this machine's own address among those that `peers` resolves to
   */
  readonly host?: string | undefined;
  /** Client port, from 1 to 65435. The peer port is 100 higher. @default 7101, or 7100 with `'this-machine'` */
  readonly port?: number | string | undefined;
  /** Receives the log of the node, while this process hosts it. @default silent */
  readonly log?: Logger | undefined;
  /** Resolves without waiting for a session. If false, `embed` waits for one like `connect`. @default true */
  readonly background?: boolean | undefined;
}

/** The validated options that select and configure an instance. */
export interface InstanceSettings {
  readonly peers: Peers;
  /** The first signs, and all are trusted. Empty for `'this-machine'`. */
  readonly secrets: readonly string[];
  /** An absolute path. */
  readonly dataDir: string;
  readonly isDataDirGiven: boolean;
  /** An IPv6 address has no brackets. Undefined if none was given, and for `'this-machine'`. */
  readonly host: string | undefined;
  readonly port: number;
  readonly log: Logger | undefined;
}

/** Validates the options of `embed`, except those that it passes to `connect`. Throws a {@link ConfigurationError}. */
export function parseOptions(options: EmbedOptions): {
  readonly settings: InstanceSettings;
  readonly session: SessionOptions;
} {
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw new ConfigurationError(`embed needs an object with options, such as { peers: '${THIS_MACHINE}' }`);
  const { peers: givenPeers, secret, dataDir: givenDir, host: givenHost, port: givenPort, log, ...session } = options;
  for (const [name, value] of Object.entries(session)) if (value !== undefined) checkName(name);
  const { peers, port } = parsePeers(givenPeers, givenPort, { peers: '`peers`', port: '`port`' });
  const isLocal = peers.type === 'this-machine';
  const secrets = isLocal ? [] : parseSecret(secret);
  const host = isLocal ? undefined : parseHost(givenHost);
  const dataDir = parseDataDir(givenDir);
  if (log !== undefined && !LOG_LEVELS.every((level) => typeof log?.[level] === 'function'))
    throw new ConfigurationError(`\`log\` must have the methods ${LOG_LEVELS.join(', ')}, like console`);
  return {
    settings: {
      peers,
      secrets,
      dataDir: dataDir ?? defaultDataDir(peers, port, host),
      isDataDirGiven: dataDir !== undefined,
      host,
      port,
      log,
    },
    session,
  };
}

function checkName(name: string): void {
  const normal = name.toLowerCase().replace(/[-_]/g, '');
  const meant = Object.entries(MEANT).find(([, pattern]) => pattern.test(normal))?.[0];
  if (meant !== undefined) throw new ConfigurationError(`embed has no option \`${name}\`: did you mean \`${meant}\`?`);
  if (normal === 'accessfile')
    throw new ConfigurationError(
      `embed has no option \`${name}\`, because every instance has all rights: use createNode or lockd start`,
    );
  if (TARGET_OPTIONS.some((each) => each === name))
    throw new ConfigurationError(
      `embed has no option \`${name}\`: use \`peers\` and \`secret\`, or call connect to use a standalone cluster`,
    );
}

function parseSecret(given: unknown): readonly string[] {
  if (given === undefined || given === null)
    throw new ConfigurationError(
      `\`secret\` is required unless \`peers\` is '${THIS_MACHINE}': generate one with openssl rand -hex 32, and give it to every instance`,
    );
  const read = readSecrets(given);
  if ('problem' in read) throw new ConfigurationError(`\`secret\` ${read.problem}`);
  return read.secrets;
}

function parseHost(given: unknown): string | undefined {
  const host = optionalText(given, '`host`')
    ?.trim()
    .replace(/^\[(.*)\]$/, '$1');
  if (host === undefined) return undefined;
  const problem = /^[0.:]+$/.test(host)
    ? 'other instances cannot connect to a wildcard address: use the address of this machine, or omit `host`'
    : isIP(host) !== 0
      ? undefined
      : host.includes(':')
        ? 'expected a host name or an IP address: set the port with `port`'
        : hostProblem(host);
  if (problem !== undefined) throw new ConfigurationError(`\`host\` ${printableJson(host)}: ${problem}`);
  return host;
}

function parseDataDir(given: unknown): string | undefined {
  const path = optionalText(given, '`dataDir`');
  if (path === undefined) return undefined;
  const problem = newPathProblem(path, 'directory');
  if (problem !== undefined) throw new ConfigurationError(`\`dataDir\` ${problem}`);
  return resolve(path);
}

/** An empty string, as from an empty environment variable, selects the default. */
function optionalText(given: unknown, what: string): string | undefined {
  if (given === undefined || given === null || given === '') return undefined;
  if (typeof given !== 'string') throw new ConfigurationError(`${what} must be a string`);
  return given;
}
