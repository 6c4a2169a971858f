import { randomInt, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { isIP, isIPv6 } from 'node:net';
import { join } from 'node:path';
import { pipeline, type Readable } from 'node:stream';
import { checkServerIdentity, connect, type PeerCertificate, type TLSSocket } from 'node:tls';
import { createGunzip } from 'node:zlib';
import { directRequest } from '@lockd/client/node';
import { printable } from '@lockd/client/portable';
import type { Random } from '@lockd/raft';
import { formatHostPort } from '../../config/addresses.ts';
import { ConfigurationError } from '../../config/config.ts';
import { type Clock, realClock, wallMsOf } from '../../support/clock.ts';
import { durationText } from '../../support/duration-text.ts';
import { addressesIn, type Pod, type PodApi, type PodListener, type PodQuery } from './pod.ts';
import { readServiceAccount, type ServiceAccount } from './service-account.ts';

const PAGE_SIZE = 250;
const MAX_PAGES = 200;
/** Size limit for one page of a list, or one event of a watch. A pod usually takes 5 to 20 KiB. */
const MAX_BODY_LENGTH = 64 * 1024 * 1024;
const REQUEST_TIMEOUT_MS = 10_000;
/**
 * The API server ends a watch after one to two times this duration. That also limits how long a dead one goes
 * unnoticed.
 */
const WATCH_SECONDS = 60;
const KEEP_ALIVE_MS = 10_000;
const MIN_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 5000;
const MAX_RETRY_AFTER_MS = 60_000;

type Parameters = Readonly<Record<string, string | undefined>>;

/** A response other than 200. */
class StatusError extends Error {
  readonly status: number;
  readonly retryAfterMs: number;

  constructor(status: number, message: string, retryAfterMs = 0) {
    super(`status ${status}${message === '' ? '' : `, ${printable(message.slice(0, 300))}`}`);
    this.status = status;
    this.retryAfterMs = retryAfterMs;
  }
}

/** The server could not be reached, or did not respond. */
class ConnectionError extends Error {}

/** The server's certificate failed verification. */
class CertificateError extends Error {}

/**
 * Reads pods from the API server with the pod's service account. A missing permission rejects with a
 * {@link ConfigurationError}. After a failure, calls fail at once for a while, so callers may retry freely.
 */
export class ApiClient implements PodApi {
  readonly #account: ServiceAccount;
  readonly #clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly #random: Random;
  #backoff: { readonly error: Error; readonly delayMs: number; readonly untilMs: number } | undefined;

  constructor(
    account: ServiceAccount,
    clock: Pick<Clock, 'nowMs' | 'after'> = realClock,
    random: Random = (bound) => randomInt(bound),
  ) {
    this.#account = account;
    this.#clock = clock;
    this.#random = random;
  }

  async list(query: PodQuery): Promise<readonly Pod[]> {
    return (await this.#list(query)).pods;
  }

  async watch(name: string, onPod: PodListener, signal: AbortSignal): Promise<void> {
    // With a label selector, the loss of the label would be reported as a deletion.
    const query = { name };
    try {
      const { pods, resourceVersion } = await this.#list(query, signal);
      onPod(pods[0], false);
      const seconds = WATCH_SECONDS + this.#random(WATCH_SECONDS);
      const parameters = { ...selectorsOf(query), watch: 'true', resourceVersion, timeoutSeconds: String(seconds) };
      await this.#get(parameters, seconds * 1000 + REQUEST_TIMEOUT_MS, signal, (body) => readEvents(body, onPod)).catch(
        (error: unknown) => {
          if (!isGone(error) && !signal.aborted) throw this.#explain(error as Error);
        },
      );
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #list(query: PodQuery, signal?: AbortSignal): Promise<Snapshot> {
    const previous = this.#backoff;
    if (previous !== undefined && this.#clock.nowMs() < previous.untilMs) throw previous.error;
    try {
      // After a 410 Gone, list from the start. The continue token in that response is for a later state, and could miss
      // a pod.
      const snapshot = await this.#readPages(query, signal).catch((error: unknown) => {
        if (!isGone(error)) throw error;
        return this.#readPages(query, signal);
      });
      this.#backoff = undefined;
      return snapshot;
    } catch (error) {
      throw this.#explain(error as Error);
    }
  }

  /** Without a `resourceVersion` the first page is a consistent read, and the others continue the same snapshot. */
  async #readPages(query: PodQuery, signal: AbortSignal | undefined): Promise<Snapshot> {
    const pods: Pod[] = [];
    let next: string | undefined;
    for (let count = 0; count < MAX_PAGES; count++) {
      const parameters = { ...selectorsOf(query), limit: String(PAGE_SIZE), continue: next };
      const text = await this.#get(parameters, REQUEST_TIMEOUT_MS, signal, readText);
      const { kind, metadata, items } = JSON.parse(text) as PodList;
      if (kind !== 'PodList' || typeof metadata?.resourceVersion !== 'string' || items === undefined)
        throw new Error('the response is not a list of pods');
      pods.push(...(items ?? []).map(podOf));
      next = metadata.continue;
      if (!next) return { pods, resourceVersion: metadata.resourceVersion };
    }
    throw new Error(`the namespace has more than ${MAX_PAGES * PAGE_SIZE} pods`);
  }

  async #get<Result>(
    parameters: Parameters,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    read: (body: Readable) => Promise<Result>,
  ): Promise<Result> {
    const { server, directory, pod } = this.#account;
    const [token, ca] = await Promise.all([
      readFile(join(directory, 'token'), 'utf8'),
      readFile(join(directory, 'ca.crt')),
    ]);
    const search = new URLSearchParams();
    for (const [name, value] of Object.entries(parameters)) if (value !== undefined) search.set(name, value);
    const sent = directRequest({
      ...server,
      defaultPort: 443,
      path: `/api/v1/namespaces/${encodeURIComponent(pod.namespace)}/pods?${search.toString()}`,
      headers: {
        authorization: `Bearer ${token.trim()}`,
        accept: 'application/json',
        'accept-encoding': 'gzip',
        'user-agent': 'lockd',
      },
      createConnection: () => connectTo(server, ca),
      signal,
    });
    let cancel = (): void => {};
    try {
      return await new Promise<Result>((resolve, reject) => {
        cancel = this.#clock.after(timeoutMs, () =>
          reject(new ConnectionError(`no response within ${durationText(timeoutMs)}`)),
        );
        sent.on('error', (error) => {
          const isUntrusted = Boolean((sent.socket as TLSSocket | null)?.authorizationError);
          reject(new (isUntrusted ? CertificateError : ConnectionError)(error.message, { cause: error }));
        });
        sent.on('socket', (socket) => socket.setKeepAlive(true, KEEP_ALIVE_MS));
        sent.on('response', (response) => void readResponse(response, read).then(resolve, reject));
        sent.end();
      });
    } finally {
      cancel();
      sent.destroy();
    }
  }

  /** Returns an error that tells the user how to fix a failed request, and starts the backoff for the next request. */
  #explain(cause: Error): Error {
    const { server, name, pod } = this.#account;
    const { status, retryAfterMs } = cause instanceof StatusError ? cause : { status: 0, retryAfterMs: 0 };
    const failure = `the request to the Kubernetes API server at ${formatHostPort(server)} failed (${cause.message})`;
    const error =
      status === 403
        ? new ConfigurationError(
            `the service account ${name} may not list and watch pods. Run: kubectl -n ${pod.namespace} create role lockd --verb=list,watch --resource=pods && kubectl -n ${pod.namespace} create rolebinding lockd-${name} --role=lockd --serviceaccount=${pod.namespace}:${name}`,
          )
        : new Error(`${failure}${remedyFor(cause, this.#account)}`, { cause });
    const delayMs = Math.min(MAX_BACKOFF_MS, 2 * (this.#backoff?.delayMs ?? MIN_BACKOFF_MS / 2));
    const untilMs = this.#clock.nowMs() + Math.max(retryAfterMs, delayMs / 2) + this.#random(Math.ceil(delayMs / 2));
    this.#backoff = { error, delayMs, untilMs };
    return error;
  }
}

/**
 * Resolves to the addresses of the started pods that match a selector in the caller's namespace. Rejects if there is
 * none.
 */
export async function podAddresses(selector: string): Promise<readonly string[]> {
  const account = readServiceAccount();
  const addresses = addressesIn(await new ApiClient(account).list({ selector }));
  if (addresses.length > 0) return addresses;
  throw new Error(`no running pod in the namespace ${account.pod.namespace} matches the selector ${selector}`);
}

interface Snapshot {
  readonly pods: readonly Pod[];
  readonly resourceVersion: string;
}

function selectorsOf({ selector, name }: PodQuery): Parameters {
  // Filter out completed pods, because a namespace may keep thousands of them.
  const fieldSelector = name === undefined ? 'status.phase!=Succeeded,status.phase!=Failed' : `metadata.name=${name}`;
  return { labelSelector: selector, fieldSelector };
}

function connectTo({ host, port }: ServiceAccount['server'], ca: Buffer): TLSSocket {
  return connect({
    host,
    port,
    servername: isIP(host) === 0 ? host : '',
    // The application's TLS settings must not send the token elsewhere.
    rejectUnauthorized: true,
    ca,
    // `ca.crt` may hold an intermediate CA without its root, which kubectl accepts too.
    allowPartialTrustChain: true,
    checkServerIdentity: (_, certificate) => checkIdentity(host, certificate),
  });
}

/** Node.js 26.5, unlike 26.1 and 26.8, treats an IPv6 address as a DNS name, and rejects a certificate that lists it. */
function checkIdentity(host: string, certificate: PeerCertificate): Error | undefined {
  if (isIPv6(host) && new X509Certificate(certificate.raw).checkIP(host.replace(/%.*/, '')) !== undefined)
    return undefined;
  return checkServerIdentity(host, certificate);
}

function remedyFor(cause: Error, { server, directory }: ServiceAccount): string {
  if (cause instanceof ConnectionError) return '. If this lasts, check that no NetworkPolicy blocks that address';
  if (cause instanceof CertificateError)
    return `. Check that its certificate is valid at this time, lists ${server.host} (KUBERNETES_SERVICE_HOST), and is signed by a CA in ${join(directory, 'ca.crt')}`;
  if (cause instanceof StatusError && cause.status === 401)
    return '. The service account token has expired, or its pod or service account was deleted';
  return '';
}

function isGone(error: unknown): boolean {
  return error instanceof StatusError && error.status === 410;
}

async function readResponse<Result>(
  response: IncomingMessage,
  read: (body: Readable) => Promise<Result>,
): Promise<Result> {
  const { statusCode = 0, headers } = response;
  const body: Readable =
    headers['content-encoding'] === 'gzip' ? pipeline(response, createGunzip(), () => {}) : response;
  body.setEncoding('utf8');
  if (statusCode === 200) return read(body);
  const message = await readText(body)
    .then((text) => (JSON.parse(text) as Status).message)
    .catch(() => undefined);
  const retryAfterMs = Math.min(MAX_RETRY_AFTER_MS, 1000 * Number(headers['retry-after'])) || 0;
  throw new StatusError(statusCode, typeof message === 'string' ? message : '', retryAfterMs);
}

async function readText(body: Readable): Promise<string> {
  let text = '';
  for await (const chunk of body) text = bounded(text + (chunk as string));
  return text;
}

async function readEvents(body: Readable, onPod: PodListener): Promise<void> {
  let rest = '';
  for await (const chunk of body) {
    const lines = (chunk as string).split('\n');
    lines[0] = bounded(rest + (lines[0] ?? ''));
    rest = lines.pop() ?? '';
    for (const line of lines.filter((each) => each.trim() !== '')) {
      const { type, object } = JSON.parse(line) as { readonly type: string; readonly object: PodObject & Status };
      if (type === 'ERROR') throw new StatusError(object.code ?? 500, object.message ?? '');
      if (['ADDED', 'MODIFIED', 'DELETED'].includes(type)) onPod(podOf(object), type === 'DELETED');
    }
  }
}

function bounded(text: string): string {
  if (text.length > MAX_BODY_LENGTH) throw new Error(`the response is larger than ${MAX_BODY_LENGTH / 2 ** 20} MiB`);
  return text;
}

// The fields of Kubernetes API objects that lockd reads ---------------------------------------------------------------

interface Status {
  readonly code?: number;
  readonly message?: string;
}

interface PodList {
  readonly kind?: string;
  readonly metadata?: { readonly resourceVersion?: string; readonly continue?: string };
  readonly items?: readonly PodObject[] | null;
}

interface ContainerStatus {
  readonly name?: string;
  readonly restartCount?: number;
  readonly containerID?: string;
  readonly state?: { readonly running?: object; readonly terminated?: object };
  readonly lastState?: ContainerStatus['state'];
}

interface PodObject {
  readonly metadata?: {
    readonly name?: string;
    readonly uid?: string;
    readonly labels?: Record<string, string>;
    readonly creationTimestamp?: string;
    readonly deletionTimestamp?: string | null;
  };
  readonly spec?: {
    readonly nodeName?: string;
    readonly terminationGracePeriodSeconds?: number;
    readonly initContainers?: readonly { readonly name?: string; readonly restartPolicy?: string }[];
  };
  readonly status?: {
    readonly phase?: string;
    readonly podIP?: string;
    readonly containerStatuses?: readonly ContainerStatus[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
  };
}

/** Throws instead of skipping a pod that cannot be read, because an omitted pod counts as stopped. */
function podOf({ metadata = {}, spec = {}, status = {} }: PodObject): Pod {
  const { name, uid, labels = {}, creationTimestamp = '', deletionTimestamp } = metadata;
  if (typeof name !== 'string' || typeof uid !== 'string') throw new Error('the response has a pod without a name');
  const sidecars = (status.initContainerStatuses ?? []).filter((container) =>
    spec.initContainers?.some((each) => each.name === container.name && each.restartPolicy === 'Always'),
  );
  return {
    name,
    uid,
    ip: status.podIP || undefined,
    node: spec.nodeName || undefined,
    labels,
    createdMs: wallMsOf(creationTimestamp) || 0,
    hasStarted: status.phase === 'Running' || [...(status.containerStatuses ?? []), ...sidecars].some(hasRun),
    hasEnded: status.phase === 'Succeeded' || status.phase === 'Failed',
    isTerminating: typeof deletionTimestamp === 'string',
    gracePeriodSeconds: spec.terminationGracePeriodSeconds ?? 30,
  };
}

function hasRun({ state, lastState, restartCount = 0, containerID }: ContainerStatus): boolean {
  const ran = state?.running ?? state?.terminated ?? lastState?.running ?? lastState?.terminated;
  return ran !== undefined || restartCount > 0 || Boolean(containerID);
}
