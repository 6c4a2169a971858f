/** Applies the manifests in deploy/ to a real API server. */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { LAST_RELEASE } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ApiClient } from '../../../src/embed/kubernetes/api-client.ts';
import type { Pod } from '../../../src/embed/kubernetes/pod.ts';
import { readServiceAccount } from '../../../src/embed/kubernetes/service-account.ts';
import { KubeApiServer, lacksKubernetes } from '../../support/kube-api-server.ts';

type Labels = Readonly<Record<string, string>>;

interface Selector {
  readonly matchLabels?: Labels;
  readonly matchExpressions?: readonly { readonly key: string }[];
}

interface PodTemplate {
  readonly metadata: { readonly labels: Labels };
  readonly spec: {
    readonly serviceAccountName?: string;
    readonly volumes?: readonly object[];
    readonly topologySpreadConstraints?: readonly { readonly topologyKey: string; readonly labelSelector: Selector }[];
    readonly containers: readonly [
      {
        readonly env: readonly { readonly name: string; readonly value?: string }[];
        readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
        readonly volumeMounts: readonly { readonly mountPath: string }[];
      },
    ];
  };
}

/** The fields that these tests read, from Kubernetes objects of any kind. */
interface ApiObject {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly selector?: Labels & Selector;
    readonly template?: PodTemplate;
    readonly volumeClaimTemplates?: readonly { readonly metadata: { readonly name: string } }[];
    readonly podMetricsEndpoints?: readonly [{ readonly port: string; readonly scheme?: string }];
  };
}

const STANDALONE = 'kubernetes.yaml';
const EMBEDDED = 'kubernetes-embedded.yaml';
const WITH_VOLUMES = 'kubernetes-embedded-volumes.yaml';
const MANIFESTS = [STANDALONE, EMBEDDED, WITH_VOLUMES];

const lacksKubectl = process.env['CI_REQUIRE_ALL'] !== '1' && spawnSync('kubectl', ['--help']).error !== undefined;
const isSkipped = lacksKubernetes || lacksKubectl;

const pathOf = (path: string): string => fileURLToPath(new URL(`../../../../../${path}`, import.meta.url));
const current = (name: string): string => readFileSync(pathOf(`deploy/${name}`), 'utf8');

function released(name: string): string {
  return execFileSync('git', ['show', `${LAST_RELEASE.commit}:deploy/${name}`], { cwd: pathOf('.'), encoding: 'utf8' });
}

function matches({ matchLabels = {}, matchExpressions = [] }: Selector, labels: Labels): boolean {
  const hasValues = Object.entries(matchLabels).every(([key, value]) => labels[key] === value);
  return hasValues && matchExpressions.every(({ key }) => key in labels);
}

function templateOf(objects: readonly ApiObject[]): PodTemplate {
  return objects.find(({ spec }) => spec?.template !== undefined)?.spec.template as PodTemplate;
}

function variablesOf({ spec }: PodTemplate): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(spec.containers[0].env.map(({ name, value }) => [name, value]));
}

describe.skipIf(isSkipped)('if kube-apiserver, etcd and kubectl are installed', { timeout: 120_000 }, () => {
  let server: KubeApiServer;
  let namespaces = 0;
  beforeAll(async () => {
    server = await KubeApiServer.start();
  }, 150_000);
  afterAll(() => server?.stop());

  async function kubectl(line: string, input = ''): Promise<string> {
    const env = { PATH: process.env['PATH'], KUBECONFIG: server.kubeconfig, HOME: dirname(server.kubeconfig) };
    const running = promisify(execFile)('kubectl', line.split(' '), { env });
    running.child.stdin?.on('error', () => {}).end(input);
    return (await running).stdout;
  }

  async function objectsIn(manifest: string): Promise<ApiObject[]> {
    const printed = await kubectl('annotate --local -f - read=yes -o json', manifest);
    return printed.split(/^(?=\{)/m).map((text) => JSON.parse(text) as ApiObject);
  }

  async function restrictedNamespace(): Promise<string> {
    const name = `test-${(namespaces += 1)}`;
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await server.request('POST', '/api/v1/namespaces', { metadata: { name, labels } });
    await server.request('POST', `/api/v1/namespaces/${name}/serviceaccounts`, { metadata: { name: 'default' } });
    return name;
  }

  /** Creates a pod as the manifest's controller would. */
  async function createPod(namespace: string, manifest: string): ReturnType<KubeApiServer['request']> {
    const objects = await objectsIn(manifest);
    const { metadata, spec } = templateOf(objects);
    const claims = objects
      .flatMap((object) => object.spec?.volumeClaimTemplates ?? [])
      .map(({ metadata: { name } }) => ({ name, persistentVolumeClaim: { claimName: name } }));
    return server.request('POST', `/api/v1/namespaces/${namespace}/pods`, {
      metadata: { ...metadata, name: 'first' },
      spec: { ...spec, volumes: [...(spec.volumes ?? []), ...claims] },
    });
  }

  test.each(MANIFESTS)(
    'the manifest %s applies without warnings, and its pod passes the restricted Pod Security level',
    async (name) => {
      const namespace = await restrictedNamespace();
      await kubectl(`apply -n ${namespace} --warnings-as-errors -f -`, current(name));
      const unrestricted = current(name).replace('allowPrivilegeEscalation: false', 'allowPrivilegeEscalation: true');
      await expect(createPod(namespace, unrestricted)).rejects.toThrow('violates PodSecurity');
      await createPod(namespace, current(name));
    },
  );

  test.each([STANDALONE, EMBEDDED])(
    'the manifest %s can be applied over that of the last release, and keeps the objects and variables that the old pods need',
    async (name) => {
      const namespace = await restrictedNamespace();
      const before = await kubectl(`apply -n ${namespace} -o name -f -`, released(name));
      const after = await kubectl(`apply -n ${namespace} -o name -f -`, current(name));
      // Tools that prune would delete an object that the new manifest lacks.
      expect(after.split('\n')).toEqual(expect.arrayContaining(before.split('\n')));

      const [old, objects] = [templateOf(await objectsIn(released(name))), await objectsIn(current(name))];
      const service = objects.find(({ kind }) => kind === 'Service');
      expect(old.metadata.labels).toMatchObject(service?.spec.selector as Labels);
      // The changelog has the joint restart in which a peer secret replaces the open peer port.
      const { LOCKD_PEERS: _, LOCKD_INSECURE_PEER_LISTEN: _open, ...kept } = variablesOf(old);
      expect(variablesOf(templateOf(objects))).toMatchObject(kept);
    },
  );

  describe.each([EMBEDDED, WITH_VOLUMES])('the manifest %s', (name) => {
    test.each(['apply', 'create'])('can be applied after `kubectl %s` of that of the last release', async (verb) => {
      const namespace = await restrictedNamespace();
      await kubectl(`${verb} -n ${namespace} -f -`, released(name));
      await kubectl(`apply -n ${namespace} -f -`, current(name));
      const hook = await kubectl(
        `get -n ${namespace} deploy,statefulset -o jsonpath={..containers[0].lifecycle.preStop}`,
      );
      expect(JSON.parse(hook)).toEqual({ sleep: { seconds: 5 } });
    });

    test('covers the other side of a blue-green deploy with its budget, and with the Service that `peers` names', async () => {
      const objects = await objectsIn(current(name));
      const green = { ...templateOf(objects).metadata.labels, app: 'shop-green' };
      const selectorOf = (wanted: string) => objects.find(({ kind }) => kind === wanted)?.spec.selector;
      expect(matches(selectorOf('PodDisruptionBudget') as Selector, green)).toBe(true);
      expect(matches({ matchLabels: selectorOf('Service') as Labels }, green)).toBe(name === WITH_VOLUMES);
    });
  });

  test.each(MANIFESTS)(
    'the Service, disruption budget and zone spread of the manifest %s select its pods, and exactly one PodMonitor scrapes them',
    async (name) => {
      const objects = await objectsIn(current(name));
      const { metadata, spec } = templateOf(objects);
      const selects = (selector: Selector | undefined): boolean =>
        selector !== undefined && matches(selector, metadata.labels);
      const selectorOf = (wanted: string) => objects.find(({ kind }) => kind === wanted)?.spec.selector;
      expect(metadata.labels).toMatchObject(selectorOf('Service') as Labels);
      expect(selects(selectorOf('PodDisruptionBudget'))).toBe(true);
      const zones = spec.topologySpreadConstraints?.find(({ topologyKey }) => topologyKey.endsWith('/zone'));
      expect(selects(zones?.labelSelector)).toBe(true);

      const monitors = await objectsIn(current('kubernetes-pod-monitors.yaml'));
      const scraped = monitors
        .flatMap((monitor) => (selects(monitor.spec.selector) ? (monitor.spec.podMetricsEndpoints ?? []) : []))
        .map(({ port, scheme = 'http' }) => [scheme, spec.containers[0].ports.find((each) => each.name === port)]);
      expect(scraped).toMatchObject([[name === STANDALONE ? 'http' : 'https', { containerPort: 7101 }]]);
    },
  );

  test('both Kubernetes manifests for embed() run the same container, with its data on the mounted volume', async () => {
    const deployment = templateOf(await objectsIn(current(EMBEDDED)));
    const objects = await objectsIn(current(WITH_VOLUMES));
    const statefulSet = templateOf(objects);
    const [container] = deployment.spec.containers;
    expect({ ...statefulSet.spec.containers[0], env: [] }).toEqual({ ...container, env: [] });
    for (const template of [deployment, statefulSet])
      expect(variablesOf(template)['XDG_STATE_HOME']).toBe(container.volumeMounts[0]?.mountPath);
    const service = objects.find(({ kind }) => kind === 'Service');
    expect(variablesOf(statefulSet)['LOCKD_PEERS']).toBe(`dns:${service?.metadata.name}`);
  });

  test("the Deployment's Role lets an instance list and watch its pod, and grants nothing else", async () => {
    const namespace = await restrictedNamespace();
    await kubectl(`apply -n ${namespace} -f -`, current(EMBEDDED));
    const template = templateOf(await objectsIn(current(EMBEDDED)));
    const { serviceAccountName = 'default' } = template.spec;

    const addedRights = async (within: string): Promise<string[]> => {
      const rightsOf = async (account: string): Promise<string[]> => {
        const table = await kubectl(
          `auth can-i --list -n ${within} --as system:serviceaccount:${namespace}:${account}`,
        );
        return table.replaceAll(/ +/g, ' ').split('\n');
      };
      const common = await rightsOf('default');
      return (await rightsOf(serviceAccountName)).filter((right) => !common.includes(right));
    };
    // Poll, because the API server's authorizer picks up a new RoleBinding asynchronously.
    await expect.poll(() => addedRights(namespace)).toEqual(['pods [] [] [list watch]']);
    expect(await addedRights('default')).toEqual([]);

    const { metadata } = await createPod(namespace, current(EMBEDDED));
    const environment = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(server.port) };
    const mount = await server.mountServiceAccount(namespace, serviceAccountName, metadata);
    const api = new ApiClient(readServiceAccount(environment, mount));
    const selector = /^kubernetes:(.+)/.exec(variablesOf(template)['LOCKD_PEERS'] ?? '')?.[1] ?? 'absent';
    expect(await api.list({ selector })).toMatchObject([{ uid: metadata.uid }]);

    const seen: (string | undefined)[] = [];
    const watching = new AbortController();
    let deleting: Promise<unknown> | undefined;
    const onPod = (pod: Pod | undefined, isDeleted: boolean): void => {
      seen.push(isDeleted ? undefined : pod?.uid);
      if (pod === undefined || isDeleted) watching.abort();
      else deleting ??= server.request('DELETE', `/api/v1/namespaces/${namespace}/pods/${pod.name}`);
    };
    expect(await api.list({ selector, name: metadata.name })).toHaveLength(1);
    await api.watch(metadata.name, onPod, watching.signal);
    // The watch may report the deletion before the response arrives, and the server is killed after the last test.
    await deleting;
    expect([seen[0], seen.at(-1)]).toEqual([metadata.uid, undefined]);
  });
});
