/** Parses the `peers` and `port` settings of `embed` and of the CLI. */
import {
  hostProblem,
  isDnsEndpoint,
  listed,
  printableJson,
  withoutQuotes,
  withoutSecrets,
} from '@lockd/client/portable';
import { formatHostPort, type HostPort, PEER_PORT_OFFSET } from '../../config/addresses.ts';
import { ConfigurationError, parseHostPort } from '../../config/config.ts';
import { DEFAULTS } from '../../config/settings.ts';
import { parseSelector } from '../kubernetes/selector.ts';

const MAX_PORT = 65_535 - PEER_PORT_OFFSET;
/** Differs from the default port of other nodes, so that an application can run beside `lockd cluster`. */
export const THIS_MACHINE_PORT = 7100;
const MAX_PEERS = 1024;

export const THIS_MACHINE = 'this-machine';
const FORMS = `'${THIS_MACHINE}', 'kubernetes:SELECTOR', 'dns:NAME', a list of HOST or HOST:PORT, or a function that returns such a list`;
/** Matches the prefix of `kubernetes:SELECTOR`, but not `kubernetes:7101`, which is a host and a port. */
const KUBERNETES = /^(kubernetes|k8s):(?!\d+([\s,]|$))/i;

/** How instances find each other. Every address has an instance's client port. */
export type Peers =
  | { readonly type: 'this-machine' }
  /** The A and AAAA records of `name`, with the caller's port. */
  | { readonly type: 'dns'; readonly name: string }
  /** The pods of the caller's namespace that match a label selector, with the caller's port. */
  | { readonly type: 'kubernetes'; readonly selector: string }
  | { readonly type: 'list'; readonly addresses: readonly HostPort[] }
  /** `list` rejects if the application's function fails or returns an invalid list. It has no timeout. */
  | { readonly type: 'function'; readonly list: () => Promise<readonly HostPort[]> };

/** Names of the two settings in error messages. */
interface SettingNames {
  readonly peers: string;
  readonly port: string;
}

/** Parses both settings, and applies the default port. Throws a {@link ConfigurationError}. */
export function parsePeers(
  given: unknown,
  givenPort: unknown,
  names: SettingNames,
): { readonly peers: Peers; readonly port: number } {
  const text = typeof given === 'string' ? withoutQuotes(given).trim() : undefined;
  if (given === undefined || given === null || text === '')
    throw new ConfigurationError(`${names.peers} is missing, and has no default: use ${FORMS}`);
  const port = parsePort(givenPort, names.port) ?? (text === THIS_MACHINE ? THIS_MACHINE_PORT : DEFAULTS.clientPort);
  if (text === THIS_MACHINE) return { peers: { type: 'this-machine' }, port };
  if (typeof given === 'function') {
    const list = async (): Promise<readonly HostPort[]> =>
      parseList(await (given as () => unknown)(), port, `the result of ${names.peers}`);
    return { peers: { type: 'function', list }, port };
  }
  if (text !== undefined && KUBERNETES.test(text)) return { peers: parseKubernetes(text, names), port };
  if (text !== undefined && isDnsEndpoint(text) && !/[\s,]/.test(text)) return { peers: parseDns(text, names), port };
  const addresses = parseList(given, port, names.peers);
  if (addresses.length === 0) throw new ConfigurationError(`${names.peers} is empty: use ${FORMS}`);
  return { peers: { type: 'list', addresses }, port };
}

/** Parses a client port. Accepts a string of digits too, because the value may come from an environment variable. */
function parsePort(given: unknown, what: string): number | undefined {
  const value = typeof given === 'string' ? withoutQuotes(given) : given;
  if (value === undefined || value === null || value === '') return undefined;
  const port = typeof value === 'string' && /^\s*\d+\s*$/.test(value) ? Number(value) : value;
  if (typeof port === 'number' && Number.isInteger(port) && port >= 1 && port <= MAX_PORT) return port;
  throw new ConfigurationError(
    `${what} must be a whole number from 1 to ${MAX_PORT}, because the peer port is this port plus ${PEER_PORT_OFFSET}`,
  );
}

function parseKubernetes(text: string, names: SettingNames): Peers {
  const parsed = /^k8s/i.test(text)
    ? { problem: "write 'kubernetes:SELECTOR'" }
    : parseSelector(text.slice('kubernetes:'.length));
  if ('problem' in parsed) throw new ConfigurationError(`${names.peers} ${shown(text)}: ${parsed.problem}`);
  return { type: 'kubernetes', selector: parsed.selector };
}

function parseDns(text: string, names: SettingNames): Peers {
  const name = text.slice('dns:'.length);
  const problem = /:\d+$/.test(name)
    ? `set the port with ${names.port}`
    : /^$|[:[]/.test(name)
      ? 'expected dns:NAME, such as dns:shop-headless'
      : hostProblem(name);
  if (problem !== undefined) throw new ConfigurationError(`${names.peers} ${shown(text)}: ${problem}`);
  return { type: 'dns', name };
}

/** Parses a list of addresses, and removes duplicates. `port` is the default port. */
function parseList(given: unknown, port: number, what: string): readonly HostPort[] {
  const list: readonly unknown[] = Array.isArray(given) ? [...(given as unknown[])] : [given];
  if (!list.every((each) => typeof each === 'string'))
    throw new ConfigurationError(`${what} must be a string or an array of strings`);
  const entries = listed(list.flatMap((each) => each.split(/[\s,]+/)));
  if (entries.length > MAX_PEERS) throw new ConfigurationError(`${what} lists more than ${MAX_PEERS} addresses`);
  if (/^this[\s_-]?machine$/i.test(withoutQuotes(list.join()).trim())) throw notAlone(what, list.join());
  const addresses = entries.map((entry) => parseEntry(entry, port, what));
  return [...new Map(addresses.map((address) => [formatHostPort(address), address])).values()];
}

function parseEntry(entry: string, port: number, what: string): HostPort {
  if (entry === THIS_MACHINE || isDnsEndpoint(entry) || KUBERNETES.test(entry)) throw notAlone(what, entry);
  return parseAddress(entry, port, what);
}

/** Parses `HOST` or `HOST:PORT`, where `PORT` is a client port. Throws a {@link ConfigurationError}. */
export function parseAddress(entry: string, port: number, what: string): HostPort {
  if (/^\d+$|[/=]/.test(entry)) throw new ConfigurationError(`${what} ${shown(entry)}: expected HOST or HOST:PORT`);
  const address = parseHostPort(/:[^\]]*$/.test(entry) ? entry : `${entry}:${port}`, what);
  parsePort(address.port, `${what} ${shown(entry)}: the port`);
  return address;
}

function notAlone(what: string, entry: string): ConfigurationError {
  return new ConfigurationError(
    `${what} ${shown(entry)}: '${THIS_MACHINE}', 'kubernetes:SELECTOR' and 'dns:NAME' must be spelled like this, and cannot be part of a list`,
  );
}

function shown(text: string): string {
  return printableJson(withoutSecrets(text));
}
