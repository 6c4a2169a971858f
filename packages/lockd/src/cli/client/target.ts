/** Which nodes a command connects to: --endpoints, or the instances of an application that calls `embed`. */
import { addressesOf, takesSecretVariable } from '@lockd/client/node';
import { expandEndpoints, readEndpoints, withoutSecrets } from '@lockd/client/portable';
import { formatHostPort } from '../../config/addresses.ts';
import { defaultDataDir, type LocalIdentity, readIdentity } from '../../embed/app-thread/directory.ts';
import { directoryOfPort } from '../../embed/app-thread/this-machine/port-record.ts';
import { commandDiscoveryOf, realResolver } from '../../embed/discovery/locate.ts';
import { type Peers, parsePeers, THIS_MACHINE } from '../../embed/discovery/peers.ts';
import { realClock } from '../../support/clock.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { printError } from '../common/output.ts';
import { DEFAULT_ENDPOINTS, type Settings, usage } from '../common/settings.ts';
import { noteRefusedDefaults } from './default-endpoints.ts';

const OTHER_ACCESS = ['credentials', 'credentials-file', 'tls-ca', 'tls-cert', 'tls-key'];

/** Returns the parsed --peers and --port, or undefined if the command uses --endpoints. */
export function peersOf(settings: Settings): { readonly peers: Peers; readonly port: number } | undefined {
  const given = settings.declares('peers') ? settings.text('peers') : undefined;
  if (given === undefined) return undefined;
  if (settings.text('endpoints') !== undefined) {
    if (settings.sourceOf('peers') === 'flag' && settings.sourceOf('endpoints') === 'flag')
      throw usage('use --endpoints or --peers, not both');
    if (settings.precedence('endpoints') >= settings.precedence('peers')) return undefined;
  }
  if (given.trim() !== THIS_MACHINE && settings.text('secret') === undefined) {
    // Ignore LOCKD_PEERS without a secret, because older scripts may use that variable for their own purposes.
    if (settings.sourceOf('peers') === 'environment') return undefined;
    throw usage("--peers needs the application's secret: set LOCKD_SECRET");
  }
  return parsePeers(given, settings.text('port'), { peers: '--peers', port: '--port' });
}

export function usesDefaultEndpoints(settings: Settings): boolean {
  return (settings.text('endpoints') ?? peersOf(settings)) === undefined;
}

/** Returns the unparsed shared secret if it applies to this command's connection, and otherwise undefined. */
export function secretOf(settings: Settings): string | undefined {
  const peers = peersOf(settings)?.peers;
  if (peers !== undefined) return peers.type === 'this-machine' ? undefined : settings.text('secret');
  const other = OTHER_ACCESS.find((name) => settings.text(name) !== undefined);
  if (settings.sourceOf('secret') === 'environment') {
    const endpoints = settings.text('endpoints');
    const isMeant = other === undefined && endpoints !== undefined && takesSecretVariable(endpoints);
    return isMeant ? settings.text('secret') : undefined;
  }
  const secret = settings.secret('secret');
  if (secret !== undefined && other?.startsWith('tls-')) throw usage(`use --secret or --${other}, not both`);
  return secret;
}

/** With `--peers this-machine`, returns the application's data directory, with its auth token and cluster ID. */
export function localIdentityOf(settings: Settings): (LocalIdentity & { readonly dataDir: string }) | undefined {
  const dataDir = localDirectoryOf(settings);
  if (dataDir === undefined) return undefined;
  let reason = 'no application has used this directory';
  try {
    const identity = readIdentity(dataDir);
    if (identity !== undefined) return { ...identity, dataDir };
  } catch (error) {
    reason = (error as Error).message;
  }
  throw new CommandFailure(
    `cannot read the auth token in ${dataDir} (${reason}): run this as the application's user, with its --port and --data-dir`,
    EXIT.unavailable,
  );
}

/** With `--peers this-machine`, names the host of an unavailable node, whose URL is the same in every container. */
export async function noteLastHost(settings: Settings): Promise<void> {
  const dataDir = localDirectoryOf(settings);
  const name = dataDir && (await import('../../this-machine/local-machine.ts')).lastHostName(dataDir);
  if (name)
    printError(
      `lockd: the node of ${dataDir} last ran on ${name}. If the application there is frozen or unreachable, resume or restart it`,
    );
}

function localDirectoryOf(settings: Settings): string | undefined {
  const { peers, port } = peersOf(settings) ?? {};
  if (peers?.type !== 'this-machine' || port === undefined) return undefined;
  return settings.text('data-dir') ?? applicationDirectory(peers, port);
}

/**
 * Ensures that the warning about two data directories is printed only once, although a command may connect many times.
 */
let hasWarned = false;

/** Returns the directory that `embed` would use in this environment. */
function applicationDirectory(peers: Peers, port: number): string {
  const { dataDir, conflict } = directoryOfPort(port, defaultDataDir(peers, port), 'read');
  if (conflict !== undefined && !hasWarned) printError(`lockd: ${conflict}`);
  hasWarned ||= conflict !== undefined;
  return dataDir;
}

/** Returns the endpoints as WebSocket URLs or unresolved `dns:NAME:PORT`. Empty for `--peers kubernetes:…`. */
export function givenEndpoints(settings: Settings): readonly string[] {
  const { peers, port } = peersOf(settings) ?? {};
  if (peers?.type === 'this-machine') return [`ws://127.0.0.1:${port}`];
  if (peers?.type === 'dns') return [`dns:${peers.name}:${port}`];
  if (peers?.type === 'kubernetes') return [];
  if (peers?.type === 'list') return peers.addresses.map((address) => `wss://${formatHostPort(address)}`);
  const given = settings.text('endpoints');
  const scheme = schemeOf(settings);
  if (given === undefined) return DEFAULT_ENDPOINTS.map((endpoint) => endpoint.replace('ws:', `${scheme}:`));
  const { urls, problem, isUsable } = readEndpoints(given, scheme);
  if (!isUsable) throw usage(`--endpoints ${problem ?? 'is empty: expected ws://HOST:PORT,…'}`);
  const plain = secretOf(settings) === undefined ? undefined : urls.find((url) => url.startsWith('ws://'));
  if (plain !== undefined)
    throw usage(`--secret needs TLS, but ${withoutSecrets(plain)} has none: use wss://, or HOST:PORT`);
  return urls;
}

/** Resolves to the endpoints as WebSocket URLs. Rejects with a {@link CommandFailure}. */
export async function endpointsOf(settings: Settings): Promise<readonly string[]> {
  if (usesDefaultEndpoints(settings)) await noteRefusedDefaults(settings);
  const given = peersOf(settings);
  const resolving =
    given?.peers.type === 'kubernetes' || given?.peers.type === 'list'
      ? commandDiscoveryOf(given.peers, given.port, realResolver, realClock)()
      : expandEndpoints(givenEndpoints(settings), schemeOf(settings), addressesOf);
  return resolving.catch((error: unknown) => {
    throw new CommandFailure(`cannot resolve the endpoints: ${(error as Error).message}`, EXIT.unavailable);
  });
}

function schemeOf(settings: Settings): 'ws' | 'wss' {
  return settings.text('tls-ca') !== undefined || secretOf(settings) !== undefined ? 'wss' : 'ws';
}
