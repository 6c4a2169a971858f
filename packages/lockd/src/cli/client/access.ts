import { readFileSync } from 'node:fs';
import { readSecrets, secretTls } from '@lockd/client/node';
import { fileFailure, passwordIn, readHeaders, tokensIn } from '@lockd/client/protocol';
import { pemProblem, readPem } from '../../security/pem-files.ts';
import { directoryAgent } from '../../storage/directory-socket.ts';
import type { Access } from '../../support/node-connection.ts';
import { type Settings, usage } from '../common/settings.ts';
import { givenEndpoints, localIdentityOf, secretOf } from './target.ts';

export type { Access };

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
      agent: directoryAgent(local.dataDir),
    };
  const secret = secretOf(settings);
  if (secret !== undefined) return { credentials: undefined, clusterId, tls: tlsFromSecret(secret) };
  const [ca, cert, key] = (['tls-ca', 'tls-cert', 'tls-key'] as const).map((name) => pemFile(settings, name));
  if ((cert === undefined) !== (key === undefined)) throw usage('--tls-cert and --tls-key must be used together');
  const files = { ca: settings.text('tls-ca'), cert: settings.text('tls-cert'), key: settings.text('tls-key') };
  const problem = pemProblem(files, { ca, cert, key });
  if (problem !== undefined) throw usage(`--tls-${problem.part}: ${problem.text}`);
  return {
    ...credentialsOf(settings),
    clusterId,
    tls:
      ca === undefined && cert === undefined
        ? undefined
        : { ...(ca === undefined ? {} : { ca }), ...(cert === undefined || key === undefined ? {} : { cert, key }) },
  };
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
    return { credentials: tokensIn(readFileSync(credentialsFile, 'utf8'))[0], credentialsFile };
  } catch (error) {
    throw usage(`--credentials-file ${fileFailure(credentialsFile, error)}`);
  }
}

function pemFile(settings: Settings, name: string): string | undefined {
  const path = settings.text(name);
  if (path === undefined) return undefined;
  try {
    return readPem(readFileSync(path)).pem;
  } catch (error) {
    throw usage(`--${name}: ${fileFailure(path, error)}`);
  }
}
