import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePorts, until } from '@lockd/testkit';
import { TestAuthority } from './certificates.ts';

/**
 * Whether tests that need `kube-apiserver` and `etcd` on the PATH are skipped. With CI_REQUIRE_ALL=1 they run, and
 * fail.
 */
export const lacksKubernetes: boolean =
  process.env['CI_REQUIRE_ALL'] !== '1' &&
  ['etcd', 'kube-apiserver'].some((program) => spawnSync(program, ['--version']).error !== undefined);

/** The fields of API objects that tests read. */
export interface ApiObject {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly status: { readonly token: string; readonly allowed?: boolean };
}

/** A real API server with RBAC on loopback. It has no controllers and no kubelet, so tests write the status of pods. */
export class KubeApiServer {
  readonly port: number;
  /** Path of a kubeconfig file with all rights. */
  readonly kubeconfig: string;
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockd-kube-'));
  readonly #authority = new TestAuthority();
  readonly #token = randomUUID();
  readonly #children: ChildProcess[] = [];

  private constructor(port: number) {
    this.port = port;
    this.kubeconfig = join(this.#directory, 'kubeconfig');
  }

  static async start(): Promise<KubeApiServer> {
    const [port, etcdPort, etcdPeerPort] = (await freePorts(3)) as [number, number, number];
    const server = new KubeApiServer(port);
    try {
      await server.#launch(`http://127.0.0.1:${etcdPort}`, `http://127.0.0.1:${etcdPeerPort}`);
      return server;
    } catch (error) {
      const log = readFileSync(join(server.#directory, 'log'), 'utf8').slice(-3000);
      await server.stop();
      throw new Error(`${(error as Error).message}\n${log}`, { cause: error });
    }
  }

  /** Sends a request with all rights. A PATCH is a JSON merge patch. Rejects unless it succeeds. */
  async request(method: string, path: string, body?: object): Promise<ApiObject> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const json = body === undefined ? '' : JSON.stringify(body);
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': type,
      'content-length': Buffer.byteLength(json),
    };
    const ca = readFileSync(this.#authority.ca);
    const sent = request({ host: '127.0.0.1', port: this.port, method, path, headers, ca }).end(json);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const answer = await text(response);
    if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path}: ${response.statusCode} ${answer}`);
    return (answer.startsWith('{') ? JSON.parse(answer) : {}) as ApiObject;
  }

  /**
   * Writes the files that the kubelet mounts into a pod, with a token that is bound to it. Resolves to their directory.
   */
  async mountServiceAccount(namespace: string, account: string, pod: ApiObject['metadata']): Promise<string> {
    const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: pod.name, uid: pod.uid };
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`;
    const { status } = await this.request('POST', path, { spec: { boundObjectRef } });
    const directory = join(this.#directory, pod.uid);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'token'), status.token);
    copyFileSync(this.#authority.ca, join(directory, 'ca.crt'));
    return directory;
  }

  async stop(): Promise<void> {
    const running = this.#children.filter(({ pid, exitCode, signalCode }) => pid && (exitCode ?? signalCode) === null);
    await Promise.all(running.map(async (child) => child.kill('SIGKILL') && (await once(child, 'exit'))));
    this.#authority.remove();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #launch(etcd: string, etcdPeer: string): Promise<void> {
    const url = `https://127.0.0.1:${this.port}`;
    const log = openSync(join(this.#directory, 'log'), 'a');
    const { cert, key, ca } = this.#authority.sign('kube-apiserver');
    const tokens = join(this.#directory, 'tokens.csv');
    writeFileSync(tokens, `${this.#token},admin,admin,system:masters\n`);
    const kubeconfig = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server: url, 'certificate-authority': ca } }],
      users: [{ name: 'admin', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    };
    writeFileSync(this.kubeconfig, JSON.stringify(kubeconfig));
    let failure: Error | undefined;
    const run = (program: string, flags: Record<string, string | number>): void => {
      const parameters = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
      // Pass only PATH, so that the programs cannot find a real Kubernetes cluster in which this test may be running.
      const child = spawn(program, parameters, { env: { PATH: process.env['PATH'] }, stdio: ['ignore', log, log] });
      child.on('error', (error) => (failure ??= error));
      child.on('exit', (code) => (failure ??= new Error(`${program} exited with ${code}`)));
      this.#children.push(child);
    };
    run('etcd', {
      'data-dir': join(this.#directory, 'etcd'),
      'unsafe-no-fsync': 'true',
      'log-level': 'error',
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': etcdPeer,
    });
    run('kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': this.port,
      'tls-cert-file': cert,
      'tls-private-key-file': key,
      'token-auth-file': tokens,
      'authorization-mode': 'RBAC',
      'service-account-issuer': url,
      'service-account-key-file': cert,
      'service-account-signing-key-file': key,
      'service-cluster-ip-range': '10.0.0.0/24',
    });
    const isReady = async (): Promise<boolean> => {
      if (failure !== undefined) throw failure;
      await new Promise((resolve) => setTimeout(resolve, 250));
      return (await this.request('GET', '/readyz').catch(() => undefined)) !== undefined;
    };
    await until('kube-apiserver to be ready', isReady, 120_000);
  }
}
