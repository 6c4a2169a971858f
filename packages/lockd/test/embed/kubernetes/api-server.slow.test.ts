import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '@lockd/client';
import { LockdProcess, neighbouringPorts, Release, until } from '@lockd/testkit';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ApiClient } from '../../../src/embed/kubernetes/api-client.ts';
import { readServiceAccount } from '../../../src/embed/kubernetes/service-account.ts';
import type { EmbedOptions, InstanceStatus } from '../../../src/index.ts';
import { startWorker, type Worker } from '../../support/embed-worker.ts';
import { KubeApiServer, lacksKubernetes } from '../../support/kube-api-server.ts';

const PEERS = 'kubernetes:app=shop';
const SECRET = 'a secret with at least thirty-two characters';
const PRELOAD = `--require ${JSON.stringify(fileURLToPath(new URL('mount.cjs', import.meta.url)))}`;

interface TestPod {
  readonly name: string;
  readonly ip: string;
  readonly dataDir: string;
  readonly environment: Record<string, string>;
}

const hasIpv6 = Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === '::1'));

let server: KubeApiServer;
let namespaceCount = 0;

/**
 * A Kubernetes namespace in which the test plays the controllers and the kubelet. Each pod has its own loopback
 * address.
 */
class Namespace {
  readonly name = `test-${++namespaceCount}`;
  readonly pods = `/api/v1/namespaces/${this.name}/pods`;
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockd-pods-'));
  #podCount = 0;
  port = 0;

  static async create(verbs = ['list', 'watch']): Promise<Namespace> {
    const namespace = new Namespace();
    onTestFinished(() => rmSync(namespace.#directory, { recursive: true, force: true, maxRetries: 5 }));
    namespace.port = await neighbouringPorts(101);
    const { name } = namespace;
    const metadata = { name: 'default' };
    const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${name}`;
    await server.request('POST', '/api/v1/namespaces', { metadata: { name } });
    await server.request('POST', `/api/v1/namespaces/${name}/serviceaccounts`, { metadata });
    await server.request('POST', `${rbac}/roles`, {
      metadata,
      rules: [{ apiGroups: [''], resources: ['pods'], verbs }],
    });
    await server.request('POST', `${rbac}/rolebindings`, {
      metadata,
      roleRef: { kind: 'Role', ...metadata },
      subjects: [{ kind: 'ServiceAccount', namespace: name, ...metadata }],
    });
    // The API server's authorizer picks up a new Role and RoleBinding asynchronously.
    const resourceAttributes = { namespace: name, resource: 'pods', verb: verbs[0] };
    const spec = { user: `system:serviceaccount:${name}:default`, resourceAttributes };
    await until('the role to apply', async () => {
      const review = await server.request('POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec });
      return review.status.allowed;
    });
    return namespace;
  }

  async createPod(name: string, labels: object = { app: 'shop' }): Promise<TestPod> {
    const spec = { nodeName: `node-of-${name}`, containers: [{ name: 'app', image: 'app' }] };
    const { metadata } = await server.request('POST', this.pods, { metadata: { name, labels }, spec });
    const environment = {
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: String(server.port),
      TEST_SERVICE_ACCOUNT: await server.mountServiceAccount(this.name, 'default', metadata),
      NODE_OPTIONS: PRELOAD,
    };
    return { name, ip: `127.0.0.${10 + this.#podCount++}`, dataDir: join(this.#directory, name), environment };
  }

  async markStarted(pod: TestPod): Promise<TestPod> {
    const containerStatuses = [{ name: 'app', image: 'app', state: { running: {} } }];
    const status = { phase: 'Running', podIP: pod.ip, podIPs: [{ ip: pod.ip }], containerStatuses };
    await server.request('PATCH', `${this.pods}/${pod.name}/status`, { status });
    return pod;
  }

  async startPod(name: string, labels?: object): Promise<TestPod> {
    return this.markStarted(await this.createPod(name, labels));
  }

  embed({ dataDir, environment }: TestPod, more: Partial<EmbedOptions> = {}, lockd?: string): Promise<Worker> {
    const options: EmbedOptions = { peers: PEERS, secret: SECRET, port: this.port, dataDir, sessionTtl: '5s', ...more };
    return startWorker(options, PRELOAD, lockd, environment);
  }

  async run(name: string): Promise<Worker> {
    return this.embed(await this.startPod(name));
  }

  /** Deletes a pod. With a grace period it stays listed, because no kubelet confirms that it has stopped. */
  async delete(name: string, gracePeriodSeconds: number): Promise<void> {
    await server.request('DELETE', `${this.pods}/${name}`, { gracePeriodSeconds });
  }

  async lockd({ environment }: TestPod, ...args: string[]): Promise<LockdProcess> {
    const run = new LockdProcess([...args, '--port', String(this.port)], { ...environment, LOCKD_SECRET: SECRET });
    await run.ended();
    return run;
  }
}

async function statusWhen(worker: Worker, holds: (status: InstanceStatus) => boolean): Promise<InstanceStatus> {
  let status: InstanceStatus | undefined;
  const poll = async () => {
    await new Promise((resolve) => setTimeout(resolve, 100));
    status = await worker.call<InstanceStatus>('status');
    return holds(status) && status;
  };
  return until('a status', poll, 120_000).catch((error: unknown) => {
    throw new Error(`${String(holds)} does not hold for ${JSON.stringify(status)}`, { cause: error });
  });
}

const isReady = ({ state }: InstanceStatus): boolean => state === 'ready';
const votersIn = ({ node }: InstanceStatus): string[] =>
  (node?.members ?? []).flatMap(({ role, client }) => (role === 'voter' ? new URL(client ?? 'ws://x').hostname : []));
const hasThreeVoters = (status: InstanceStatus): boolean => isReady(status) && votersIn(status).length === 3;

// Only Linux has more than one loopback address by default.
describe.skipIf(lacksKubernetes || process.platform !== 'linux')(
  "peers: 'kubernetes:…' with a real API server (needs kube-apiserver and etcd on the PATH)",
  { timeout: 240_000 },
  () => {
    beforeAll(async () => {
      server = await KubeApiServer.start();
      return () => server.stop();
    }, 150_000);

    it('the Kubernetes client lists pods across several pages, and only those that match the selector and have not ended', async () => {
      const namespace = await Namespace.create();
      const { environment } = await namespace.startPod('own');
      const spec = { containers: [{ name: 'app', image: 'app' }] };
      for (let count = 0; count < 260; count++) {
        const metadata = { name: `pod-${count}`, labels: { app: count === 0 ? 'other' : 'shop' } };
        await server.request('POST', namespace.pods, { metadata, spec });
      }
      await server.request('PATCH', `${namespace.pods}/pod-1/status`, { status: { phase: 'Failed' } });
      const api = new ApiClient(readServiceAccount(environment, environment['TEST_SERVICE_ACCOUNT']));
      const pods = await api.list({ selector: 'app in (shop,web)' });
      expect(new Set(pods.map(({ uid }) => uid)).size).toBe(259);
      expect(pods.filter(({ hasStarted }) => hasStarted)).toMatchObject([{ name: 'own', node: 'node-of-own' }]);
    });

    it.each<[string, (namespace: Namespace) => Promise<unknown>]>([
      ['is force-deleted', (namespace) => namespace.delete('a', 0)],
      ['loses its label', ({ pods }) => server.request('PATCH', `${pods}/a`, { metadata: { labels: { app: null } } })],
    ])(
      "an instance's watch on a real Kubernetes API server detects a change of its own pod (the pod %s)",
      async (expected, change) => {
        const namespace = await Namespace.create();
        const { environment } = await namespace.startPod('a');
        const api = new ApiClient(readServiceAccount(environment, environment['TEST_SERVICE_ACCOUNT']));
        const [seen, watching] = [[] as (string | undefined)[], new AbortController()];
        const ended = api.watch(
          'a',
          (pod, isDeleted) =>
            seen.push(isDeleted ? 'is force-deleted' : pod?.labels['app'] ? pod.name : 'loses its label'),
          watching.signal,
        );
        await until('the pod', () => seen.includes('a'));
        await new Promise((resolve) => setTimeout(resolve, 500));
        await change(namespace);
        await until('the change', () => seen.includes(expected));
        watching.abort();
        await ended;
      },
    );

    it("in a pod, embed() rejects with advice for a missing permission, token or label, and for another pod's data directory", async () => {
      const forbidden = await Namespace.create(['get']);
      await expect(forbidden.run('a')).rejects.toThrow(`--serviceaccount=${forbidden.name}:default`);

      const namespace = await Namespace.create();
      const unlabelled = await namespace.startPod('unlabelled', { app: 'shpo' });
      await expect(namespace.embed(unlabelled)).rejects.toThrow(
        'does not match this pod, unlabelled (its labels: app=shpo)',
      );
      const first = await namespace.startPod('first');
      const environment = { ...first.environment, TEST_SERVICE_ACCOUNT: join(first.dataDir, 'none') };
      await expect(namespace.embed({ ...first, environment })).rejects.toThrow('automountServiceAccountToken: true');
      await (await namespace.embed(first)).call('close');
      const second = { ...(await namespace.startPod('second')), dataDir: first.dataDir };
      await expect(namespace.embed(second)).rejects.toThrow('was written by another pod, first');
    });

    it("pods create a cluster automatically, hand a deleted pod's vote over, and create a new cluster after all pods are lost", async () => {
      const namespace = await Namespace.create();
      await namespace.createPod('never-started');
      const podA = await namespace.createPod('a');
      const a = await namespace.embed(podA);
      await statusWhen(a, ({ reason }) => reason?.includes('does not show the pod a as started') === true);
      await namespace.markStarted(podA);
      const [b, ...others] = (await Promise.all(['b', 'c', 'd'].map((name) => namespace.run(name)))) as [Worker];
      const created = await statusWhen(a, hasThreeVoters);
      expect(created.warnings.join()).toContain('was created automatically');
      const shown = await namespace.lockd(podA, 'status', '--peers', PEERS);
      expect(shown.stdout).toContain(created.clusterId);

      const endpoints = [11, 12, 13, 14, 15].map((host) => `127.0.0.${host}:${namespace.port}`);
      const outside = await connect({ endpoints, secret: SECRET, sessionTtl: '5s' });
      onTestFinished(() => outside.close({ force: true }));

      await namespace.delete('a', 600);
      await statusWhen(
        b,
        (status) => hasThreeVoters(status) && !JSON.stringify(status.node?.members).includes(podA.ip),
      );
      const token = await a.call<number>('cycle', 'order');

      for (const { child } of [a, b, ...others]) child.kill('SIGKILL');
      for (const name of ['b', 'c', 'd']) await namespace.delete(name, 0);
      const next = await namespace.run('next');
      const blocked = await statusWhen(next, ({ state }) => state === 'uninitialized');
      expect(blocked.reason).toMatch(/a is terminating, does not respond .* --force$/);
      await namespace.delete('a', 0);
      await statusWhen(next, isReady);
      expect(await outside.withLock('order', { wait: '60s' }, (lock) => lock.token)).toBeGreaterThan(token);
      expect(await next.call<number>('cycle', 'order')).toBeGreaterThan(token);
    });

    it("pods replace a cluster that has lost its quorum only when Kubernetes no longer lists the dead voters' pods", {
      tags: 'full',
    }, async () => {
      const namespace = await Namespace.create();
      const [a, ...lost] = (await Promise.all(['a', 'b', 'c'].map((name) => namespace.run(name)))) as [Worker];
      const { clusterId } = await statusWhen(a, hasThreeVoters);
      const token = await a.call<number>('cycle', 'order');
      for (const { child } of lost as Worker[]) child.kill('SIGKILL');
      const { reason } = await statusWhen(a, (status) => status.reason?.includes('Do not force-delete') === true);
      expect(reason).toMatch(/b does not respond .* c does not respond/);
      expect(reason).toContain(`--replaces ${clusterId} --force`);

      for (const name of ['b', 'c']) await namespace.delete(name, 0);
      const newcomer = await namespace.run('d');
      const replaced = await statusWhen(a, isReady);
      expect(replaced.warnings.join()).toMatch(new RegExp(`replaced cluster ${clusterId} .* after log entry \\d+`));
      expect((await statusWhen(newcomer, isReady)).clusterId).toBe(replaced.clusterId);
      expect(await a.call<number>('cycle', 'order')).toBeGreaterThan(token);
    });

    it('lockd init --force creates a cluster despite an unresponsive pod, and an instance restarts while the Kubernetes API is down', async () => {
      const namespace = await Namespace.create();
      await namespace.startPod('crashing');
      const pod = await namespace.startPod('a');
      const a = await namespace.embed(pod);
      await statusWhen(a, ({ reason }) => reason?.includes('crashing does not respond') === true);
      expect((await namespace.lockd(pod, 'init', '--peers', PEERS)).stderr).toContain('cannot be reached');
      expect((await namespace.lockd(pod, 'init', '--peers', PEERS, '--force')).stdout).toContain('was created');
      const { clusterId } = await statusWhen(a, isReady);
      await a.call('acquire', 'order');
      expect((await namespace.lockd(pod, 'ls', '--peers', PEERS)).stdout).toContain('order');

      a.child.kill('SIGKILL');
      const environment = { ...pod.environment, KUBERNETES_SERVICE_PORT: String(namespace.port + 1) };
      expect((await statusWhen(await namespace.embed({ ...pod, environment }), isReady)).clusterId).toBe(clusterId);
    });

    it.each([{}, { app: 'shop' }])(
      "a new pod joins the cluster of a pod of the last release with a list of peers, and clients switch to its replacement after all pods are lost (old pod's labels: %o)",
      async (labels) => {
        const release = new Release();
        onTestFinished(() => release.remove());
        const namespace = await Namespace.create();
        const pod = await namespace.startPod('old', labels);
        const old = await namespace.embed(pod, { peers: pod.ip }, release.urlOf('lockd/dist/esm/index.js'));
        await namespace.lockd(pod, 'init', '--peers', pod.ip);
        const { clusterId } = await statusWhen(old, isReady);

        const next = await namespace.run('new');
        expect(await next.call('settled')).toBe('ready');
        await next.call('acquire', 'order');
        const endpoints = [10, 11, 12].map((host) => `127.0.0.${host}:${namespace.port}`);
        const outside = await connect({ endpoints, secret: SECRET, sessionTtl: '5s' });
        onTestFinished(() => outside.close({ force: true }));
        await old.call('close');
        await namespace.delete('old', 0);
        await next.call('cycle', 'other');
        expect(await next.call('isHeld', 'order')).toBe(true);
        expect((await statusWhen(next, isReady)).clusterId).toBe(clusterId);

        const cycle = (): Promise<number> => outside.withLock('outside', { wait: '60s' }, (lock) => lock.token);
        const token = await cycle();
        next.child.kill('SIGKILL');
        await namespace.delete('new', 0);
        await statusWhen(await namespace.run('last'), isReady);
        expect(await cycle()).toBeGreaterThan(token);
      },
    );

    it.skipIf(!hasIpv6)('a pod with an IPv6 address creates a cluster, and the CLI can reach it', async () => {
      const namespace = await Namespace.create();
      const pod = await namespace.markStarted({ ...(await namespace.createPod('a')), ip: '::1' });
      const a = await namespace.embed(pod);
      expect(votersIn(await statusWhen(a, isReady))).toEqual(['[::1]']);
      await a.call('acquire', 'order');
      expect((await namespace.lockd(pod, 'ls', '--peers', PEERS)).stdout).toContain('order');
    });

    it('a pod that loses its label gives up its vote, and gets it back when the label returns', {
      tags: 'full',
    }, async () => {
      const namespace = await Namespace.create();
      const [a] = (await Promise.all(['a', 'b', 'c'].map((name) => namespace.run(name)))) as [Worker];
      await statusWhen(a, hasThreeVoters);
      const label = (app: string | null) =>
        server.request('PATCH', `${namespace.pods}/a`, { metadata: { labels: { app } } });
      await label(null);
      await statusWhen(a, (status) => isReady(status) && status.warnings.join().includes('has left'));
      await label('shop');
      await statusWhen(a, hasThreeVoters);
    });

    it("with peers: 'kubernetes:…', embed() rejects a volume whose member data is older than the pod", async () => {
      const namespace = await Namespace.create();
      const pod = await namespace.startPod('later');
      const member = join(pod.dataDir, 'member', 'member.json');
      mkdirSync(dirname(member), { recursive: true });
      writeFileSync(member, '{}');
      utimesSync(member, 0, 0);
      await expect(namespace.embed(pod)).rejects.toThrow('was written by an earlier pod');
    });
  },
);
