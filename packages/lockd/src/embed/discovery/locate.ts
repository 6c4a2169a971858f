/** Resolves `peers` to the addresses of the instances, and finds this instance's own address among them. */
import { createSocket } from 'node:dgram';
import { isIP, isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { addressesOf } from '@lockd/client/node';
import { shellWord } from '@lockd/client/portable';
import { formatHostPort, type HostPort, isLoopback, isWildcard } from '../../config/addresses.ts';
import { ConfigurationError } from '../../config/config.ts';
import { loadChunk } from '../../storage/installation.ts';
import { type Clock, within } from '../../support/clock.ts';
import { isListening } from '../../support/listening.ts';
import type { Peers } from './peers.ts';
import type { Discover } from './prober.ts';

/** To find its own address, an instance checks the routes to at most this many other instances. */
const ROUTES_CHECKED = 8;

/** Time limit for finding out whether a listed name is this machine's own. */
const OWN_ENTRY_MS = 2000;

/** A machine's view of the network. */
export interface Resolver {
  /** Resolves to the IP addresses of a name. Has no timeout. */
  addressesOf(name: string): Promise<readonly string[]>;
  isLocal(host: string): boolean;
  /** Resolves to the local address from which a host is reached, or to undefined without a route. */
  sourceOf(address: HostPort): Promise<string | undefined>;
  isListening(address: HostPort): Promise<boolean>;
}

export const realResolver: Resolver = { addressesOf: ipAddressesOf, isLocal, sourceOf, isListening };

/** The address at which an instance should listen. */
export interface Choice {
  readonly host: string;
  /** False if the address is configured, or listed and not loopback. A guess may be wrong while the network starts. */
  readonly isGuess: boolean;
  /** Why the guess is likely to be wrong. */
  readonly doubt?: string | undefined;
  /** The listed names of this machine that resolve to loopback here, although `host` is not loopback. */
  readonly aliases?: readonly string[];
}

export type ClusterPeers = Exclude<Peers, { readonly type: 'this-machine' }>;

/** The options of `embed` that decide where an instance listens. */
interface Listening {
  readonly host: string | undefined;
  readonly port: number;
  readonly advertise: HostPort | undefined;
}

/** The addresses of an instance's client port. */
export interface OwnAddresses {
  readonly bound: HostPort;
  /**
   * The address at which other machines reach the instance. From inside the instance's own container, this address may
   * be unreachable.
   */
  readonly advertised: HostPort;
  /** The address at which processes on the same machine reach the instance. */
  readonly local: HostPort;
}

/** Returns the addresses of an instance that listens on `host`. */
export function ownAddresses(host: string, { port, advertise }: Listening): OwnAddresses {
  const bound = { host, port };
  const loopback = isIPv4(host) ? '127.0.0.1' : '::1';
  return { bound, advertised: advertise ?? bound, local: isWildcard(host) ? { host: loopback, port } : bound };
}

/** Returns the address to listen on, unless it must be discovered. */
export function configuredHost({ host, advertise }: Listening): string | undefined {
  if (host !== undefined || advertise === undefined) return host;
  return isIP(advertise.host) === 6 ? '::' : '0.0.0.0';
}

/**
 * Returns the advertised host as the failure domain, because instances with the same host run on one machine. The OS
 * host name is less reliable: each container has its own, and cloned machines share one. Returns undefined for
 * loopback, a development setup that needs no warning about running on one machine.
 */
export function defaultFailureDomain({ host }: HostPort): string | undefined {
  return isLoopback(host) ? undefined : host.toLowerCase();
}

export function clientUrlOf(address: HostPort): string {
  return `wss://${formatHostPort(address)}`;
}

/**
 * Returns the addresses of the instances. Rejects if DNS, the API or the application's function fails. Has no timeout.
 */
export async function resolvePeers(
  peers: ClusterPeers,
  port: number,
  resolver: Resolver,
): Promise<readonly HostPort[]> {
  if (peers.type === 'list') return peers.addresses;
  if (peers.type === 'function') return peers.list();
  if (peers.type === 'kubernetes') {
    const { podAddresses } = await loadChunk('api-client', () => import('../kubernetes/api-client.ts'));
    return (await podAddresses(peers.selector)).map((host) => ({ host, port }));
  }
  return (await resolver.addressesOf(peers.name)).map((host) => ({ host, port }));
}

export function discoveryOf(peers: ClusterPeers, port: number, resolver: Resolver): Discover {
  return async () => (await resolvePeers(peers, port, resolver)).map(clientUrlOf);
}

/**
 * Like `discoveryOf`, for a command that must reach every instance. Debian resolves a machine's own name to loopback,
 * where its instance does not listen. Such an entry gets the address that an instance would choose.
 */
export function commandDiscoveryOf(
  peers: ClusterPeers,
  port: number,
  resolver: Resolver,
  clock: Pick<Clock, 'after'>,
): Discover {
  return async () => {
    const entries = await lookUpBriefly(await resolvePeers(peers, port, resolver), resolver, clock);
    const reachable = entries.map(async ({ address, ip }) => {
      if (!isAlias({ address, ip }) || (await resolver.isListening(address))) return address;
      const { host } = await chooseAmong(entries, address.port, resolver).catch(() => address);
      return (await resolver.isListening({ ...address, host })) ? { ...address, host } : address;
    });
    return (await Promise.all(reachable)).map(clientUrlOf);
  };
}

/** Returns the listed names that resolve to loopback on this machine. */
export async function aliasesAmong(
  addresses: readonly HostPort[],
  resolver: Resolver,
  clock: Pick<Clock, 'after'>,
): Promise<string[]> {
  return (await lookUpBriefly(addresses, resolver, clock)).filter(isAlias).map(({ address }) => address.host);
}

function lookUpBriefly(
  addresses: readonly HostPort[],
  resolver: Resolver,
  clock: Pick<Clock, 'after'>,
): Promise<Entry[]> {
  return Promise.all(
    addresses.map(async (address) => (await within(clock, OWN_ENTRY_MS, lookUp(address, resolver))) ?? { address }),
  );
}

/** Returns the `lockd init` command for these instances. */
export function initCommandOf(peers: ClusterPeers, port: number, defaultPort: number): string {
  if (peers.type === 'function') return 'lockd init --peers HOST:PORT,…';
  if (peers.type === 'list') return `lockd init --peers ${shellWord(peers.addresses.map(formatHostPort).join())}`;
  const text = peers.type === 'dns' ? `dns:${peers.name}` : `kubernetes:${peers.selector}`;
  return `lockd init --peers ${shellWord(text)}${port === defaultPort ? '' : ` --port ${port}`}`;
}

/**
 * Chooses this instance's IP address: the discovered address that is local, or otherwise the source address of the
 * routes to the other instances. Rejects with a {@link ConfigurationError} if there are several, and with another error
 * if there is none yet. Beside a running node, `lookups` must be `serial`, because they share the threads of its log.
 */
export async function chooseAddress(
  discovered: readonly HostPort[],
  port: number,
  resolver: Resolver,
  lookups: 'parallel' | 'serial',
): Promise<Choice> {
  const entries: Promise<Entry>[] = [];
  for (const address of discovered) {
    if (lookups === 'serial') await entries.at(-1);
    entries.push(lookUp(address, resolver));
  }
  return chooseAmong(await Promise.all(entries), port, resolver);
}

/** A discovered address, and the result of its lookup. */
interface Entry {
  readonly address: HostPort;
  readonly ip?: string | undefined;
  readonly failure?: Error;
}

async function lookUp(address: HostPort, resolver: Resolver): Promise<Entry> {
  if (isIP(address.host) !== 0) return { address, ip: address.host };
  return resolver.addressesOf(address.host).then(
    ([ip]) => ({ address, ip }),
    (failure: Error) => ({ address, failure }),
  );
}

function isAlias({ address, ip }: Entry): boolean {
  return ip !== undefined && ip !== address.host && isLoopback(ip);
}

async function chooseAmong(entries: readonly Entry[], port: number, resolver: Resolver): Promise<Choice> {
  const all = entries.flatMap(({ address, ip }) => (ip === undefined ? [] : { ...address, host: ip }));
  const failure = entries.find((entry) => entry.failure !== undefined)?.failure;
  if (all.length === 0 && failure !== undefined) throw failure;
  // A machine may resolve its own name to loopback, where the other machines cannot reach it.
  const remote = all.filter(({ host }) => !isLoopback(host));
  const candidates = remote.length > 0 ? remote : all;
  const local = candidates.filter((address) => address.port === port && resolver.isLocal(address.host));
  const found =
    local.length > 0
      ? local.map(({ host }) => host)
      : await Promise.all(candidates.slice(0, ROUTES_CHECKED).map((address) => resolver.sourceOf(address)));
  const [host, ...others] = new Set(found.filter((each) => each !== undefined));
  if (host === undefined)
    throw new Error(entries.length === 0 ? 'discovery returned no address' : 'no discovered address has a route');
  if (others.length > 0)
    throw new ConfigurationError(`this instance could be at ${[host, ...others].join(' or ')}: set \`host\``);
  if (isLoopback(host)) return { host, isGuess: true, doubt: failure?.message };
  if (local.length > 0) return { host, isGuess: false };
  const aliases = entries.flatMap((entry) => (isAlias(entry) && entry.address.port === port ? entry.address.host : []));
  const doubt = aliases.length > 0 ? undefined : (failure?.message ?? 'no address of `peers` belongs to this machine');
  return { host, isGuess: true, doubt, aliases };
}

/**
 * Resolves a DNS name. Uses AAAA records only if there are no A records, because a dual-stack name has both for each
 * instance, and an instance listens on only one.
 */
async function ipAddressesOf(name: string): Promise<readonly string[]> {
  const addresses = await addressesOf(name);
  return addresses.some(isIPv4) ? addresses.filter(isIPv4) : addresses;
}

export function isLocal(host: string): boolean {
  if (isLoopback(host)) return true;
  if (isIP(host) === 0) return false;
  const normal = (address: string): string => (isIPv4(address) ? address : new URL(`ws://[${address}]`).hostname);
  return Object.values(networkInterfaces()).some((list) =>
    list?.some(({ address }) => normal(address) === normal(host)),
  );
}

/**
 * Returns the local address from which a host is reached. Connecting a UDP socket selects a route, and sends nothing.
 */
function sourceOf({ host, port }: HostPort): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket(isIPv4(host) ? 'udp4' : 'udp6');
    const end = (source: string | undefined): void => {
      socket.close();
      resolve(source);
    };
    socket.once('error', () => end(undefined));
    socket.once('connect', () => end(socket.address().address));
    // Without `exclusive`, a worker of node:cluster would ask its primary for the socket.
    socket.bind({ port: 0, exclusive: true }, () => socket.connect(port, host));
  });
}
