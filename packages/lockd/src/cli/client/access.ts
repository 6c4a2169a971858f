import { readSecrets, readTextFile, secretTls, tlsInFiles } from '@lockd/client/node';
import { fileFailure, passwordIn, readHeaders, tokensIn } from '@lockd/client/portable';
import type { Access } from '../../support/node-connection.ts';
import { directoryAgent } from '../../this-machine/directory-socket.ts';
import { type Settings, usage } from '../common/settings.ts';
import { givenEndpoints, localIdentityOf, secretOf } from './target.ts';

export type { Access };

/** All connections of a command share the last good set of certificates. */
const tlsBySettings = new WeakMap<Settings, Access['tls']>();

export function accessOf(settings: Settings): Access {
  const read = readHeaders(settings.text('header') ?? '');
  if ('problem' in read) throw usage(`--header (or LOCKD_HEADER): ${read.problem}`);
  return { ...identityOf(settings), headers: read.headers };
}

function identityOf(settings: Settings): Access {
  const clusterId = settings.text('cluster-id')?.trim();
  const local = localIdentityOf(settings);
  if (local !== undefined)
    return {
      credentials: local.token,
      clusterId: local.clusterId,
      tls: undefined,
      agent: directoryAgent(local),
    };
  const secret = secretOf(settings);
  if (secret !== undefined) return { credentials: undefined, clusterId, tls: tlsFromSecret(secret) };
  const tls = tlsBySettings.get(settings) ?? tlsFromFiles(settings);
  tlsBySettings.set(settings, tls);
  return { ...credentialsOf(settings), clusterId, tls };
}

function tlsFromFiles(settings: Settings): Access['tls'] {
  const [ca, cert, key] = ['tls-ca', 'tls-cert', 'tls-key'].map((name) => settings.text(name));
  if ((ca ?? cert ?? key) === undefined) return undefined;
  let tls: Access['tls'];
  try {
    tls = tlsInFiles({ ca, cert, key }, { labelOf: (part) => `--tls-${part}:`, isStrict: true });
  } catch (error) {
    throw usage((error as Error).message);
  }
  if ((cert === undefined) !== (key === undefined)) throw usage('--tls-cert and --tls-key must be used together');
  return tls;
}

/**
 * Derives the client certificate and the trusted CAs from `--secret`. Throws a usage error if the secret is invalid.
 */
export function tlsFromSecret(secret: string): ReturnType<typeof secretTls> {
  const read = readSecrets(secret);
  if ('problem' in read) throw usage(`--secret (or LOCKD_SECRET) ${read.problem}`);
  return secretTls(read.secrets);
}

function credentialsOf(settings: Settings): Pick<Access, 'credentials' | 'credentialsFile'> {
  const credentials = settings.text('credentials');
  const credentialsFile = settings.text('credentials-file');
  const isFileMeant =
    credentials === undefined || settings.precedence('credentials-file') > settings.precedence('credentials');
  if (credentialsFile === undefined || !isFileMeant)
    return { credentials: credentials ?? passwordIn(givenEndpoints(settings)) };
  try {
    return { credentials: tokensIn(readTextFile(credentialsFile))[0], credentialsFile };
  } catch (error) {
    throw usage(`--credentials-file ${fileFailure(credentialsFile, error)}`);
  }
}
