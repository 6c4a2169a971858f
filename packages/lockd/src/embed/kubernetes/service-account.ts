/** Reads the service account from the files and environment variables that Kubernetes gives to a container. */
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import type { HostPort } from '../../config/addresses.ts';
import { ConfigurationError } from '../../config/config.ts';
import type { PodIdentity } from './pod.ts';

const MOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';

/** Where the API server is, and which pod calls it. */
export interface ServiceAccount {
  readonly server: HostPort;
  /** Contains `token` and `ca.crt`, which the kubelet replaces while the pod runs. */
  readonly directory: string;
  readonly name: string;
  readonly pod: Omit<PodIdentity, 'selector'>;
}

/** Throws a {@link ConfigurationError} outside a pod, or if the pod has no usable token. */
export function readServiceAccount(
  environment: NodeJS.ProcessEnv = process.env,
  mount: string = MOUNT,
): ServiceAccount {
  const host = environment['KUBERNETES_SERVICE_HOST']?.trim().replace(/^\[(.*)\]$/, '$1');
  const port = Number(environment['KUBERNETES_SERVICE_PORT'] || 443);
  if (!host)
    throw new ConfigurationError(
      "'kubernetes:SELECTOR' works only inside a pod, and KUBERNETES_SERVICE_HOST is not set. In a pod, pass that variable on to this process. For development, use 'this-machine'",
    );
  if (!Number.isInteger(port) || port < 1 || port > 65_535)
    throw new ConfigurationError('KUBERNETES_SERVICE_PORT must be the port of the Kubernetes API server');
  let directory: string;
  let token: string;
  try {
    directory = realpathSync(mount);
    token = readFileSync(join(directory, 'token'), 'utf8');
    readFileSync(join(directory, 'ca.crt'));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const remedy = code === 'EACCES' ? 'securityContext.fsGroup' : 'automountServiceAccountToken: true';
    throw new ConfigurationError(`cannot read the service account token (${message}). Set ${remedy} in the pod's spec`);
  }
  const claims = claimsOf(token);
  if (claims === undefined)
    throw new ConfigurationError(
      `the token in ${mount} is not bound to a pod. Do not mount a Secret there, and set automountServiceAccountToken: true in the pod's spec`,
    );
  return { server: { host, port }, directory, ...claims };
}

interface Claims {
  readonly namespace?: unknown;
  readonly serviceaccount?: { readonly name?: unknown };
  readonly pod?: { readonly name?: unknown; readonly uid?: unknown };
}

/**
 * Reads the service account and the pod from the token. The host name is not the pod's name with `hostNetwork`,
 * `spec.hostname` or a long pod name.
 */
function claimsOf(token: string): Pick<ServiceAccount, 'name' | 'pod'> | undefined {
  try {
    const payload = Buffer.from(token.split('.')[1] ?? '', 'base64url').toString();
    const { namespace, serviceaccount, pod } = (JSON.parse(payload) as { 'kubernetes.io': Claims })['kubernetes.io'];
    const [account, name, uid] = [serviceaccount?.name, pod?.name, pod?.uid];
    if (typeof namespace !== 'string' || typeof account !== 'string') return undefined;
    if (typeof name !== 'string' || typeof uid !== 'string') return undefined;
    return { name: account, pod: { namespace, name, uid } };
  } catch {
    return undefined;
  }
}
