import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import http, { type ServerResponse } from 'node:http';
import https, { createServer } from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import type { AddressInfo } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import tls from 'node:tls';
import { gzipSync } from 'node:zlib';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ApiClient } from '../../../src/embed/kubernetes/api-client.ts';
import type { Pod } from '../../../src/embed/kubernetes/pod.ts';
import { readServiceAccount } from '../../../src/embed/kubernetes/service-account.ts';
import { canSign, pemIn, TestAuthority } from '../../support/certificates.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { replaceBuiltin } from '../helpers.ts';
import { CLAIMS, mount } from './examples.ts';

const hasIPv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'));

describe('readServiceAccount', () => {
  const environment = { KUBERNETES_SERVICE_HOST: '::1', KUBERNETES_SERVICE_PORT: '6443' };

  it("readServiceAccount() reads the pod's identity from the token, and accepts an IPv6 API server address", () => {
    expect(readServiceAccount(environment, mount())).toMatchObject({
      server: { host: '::1', port: 6443 },
      name: 'web',
      pod: { namespace: 'shop', name: 'a', uid: 'uid-a' },
    });
  });

  it('readServiceAccount() throws with advice outside a pod, without a token, and for a token that is not bound to a pod', () => {
    expect(() => readServiceAccount({}, mount())).toThrow('only inside a pod');
    expect(() => readServiceAccount(environment, join(mount(), 'none'))).toThrow('automountServiceAccountToken: true');
    expect(() => readServiceAccount(environment, mount({ ...CLAIMS, pod: undefined }))).toThrow('not bound to a pod');
  });
});

type Reply = (response: ServerResponse) => void;

const object = (name: string, more: object = {}) => ({ metadata: { name, uid: `uid-${name}` }, ...more });
const listText = (items: object[], next?: string): string =>
  JSON.stringify({ kind: 'PodList', metadata: { resourceVersion: '7', continue: next }, items });
const page =
  (items: object[], next?: string): Reply =>
  (response) =>
    response.end(listText(items, next));
const failure =
  (code: number, headers = {}, more = {}): Reply =>
  (response) =>
    response.writeHead(code, headers).end(JSON.stringify({ kind: 'Status', code, message: 'no', ...more }));
const names = (pods: readonly Pod[]): string[] => pods.map(({ name }) => name);

describe.skipIf(!canSign)('ApiClient', () => {
  let authority: TestAuthority;
  let pem: ReturnType<typeof pemIn>;
  beforeAll(() => {
    authority = new TestAuthority();
    pem = pemIn(authority.sign('api'));
  });
  afterAll(() => authority.remove());

  const serve = (...replies: Reply[]) => serveAt('127.0.0.1', pem, ...replies);

  /** Starts a fake API server that gives these replies in order, and then stops responding. */
  async function serveAt(host: string, { ca, ...identity }: typeof pem, ...replies: Reply[]) {
    const requests: { query: Record<string, string>; token: string | undefined }[] = [];
    const server = createServer(identity, ({ url, headers }, response) => {
      const query = Object.fromEntries(new URL(url ?? '', 'https://api').searchParams);
      requests.push({ query, token: headers.authorization });
      replies.shift()?.(response);
    }).listen(0, host);
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    const directory = mount();
    writeFileSync(join(directory, 'ca.crt'), ca);
    const port = String((server.address() as AddressInfo).port);
    const account = readServiceAccount({ KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port }, directory);
    const clock = new FakeClock();
    return { api: new ApiClient(account, clock, () => 0), clock, requests, directory };
  }

  it('the Kubernetes client reads all pages of a pod list, even empty and compressed ones, and never requests a cached list', async () => {
    const compressed: Reply = (response) =>
      response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(listText([object('b')])));
    const { api, requests } = await serve(page([object('a')], 'one'), page([], 'two'), compressed);
    expect(names(await api.list({ selector: 'app in (a,b)' }))).toEqual(['a', 'b']);
    expect(requests.map(({ query }) => [query['labelSelector'], query['continue'], query['resourceVersion']])).toEqual(
      [undefined, 'one', 'two'].map((next) => ['app in (a,b)', next, undefined]),
    );
  });

  it("the Kubernetes client bypasses the application's HTTP mocks and agents", async () => {
    const { api } = await serve(page([object('a')]));
    const refuse = (): never => expect.fail('intercepted');
    for (const module of [http, https]) replaceBuiltin(module, 'request', refuse);
    replaceBuiltin(http, 'ClientRequest', new Proxy(http.ClientRequest, { construct: refuse }));
    replaceBuiltin(https.Agent.prototype, 'createConnection', refuse);
    expect(names(await api.list({}))).toEqual(['a']);
  });

  it('the Kubernetes client restarts a pod list from the first page if its continue token has expired', async () => {
    const expired = failure(410, {}, { metadata: { continue: 'inconsistent' } });
    const { api, requests } = await serve(page([object('gone')], 'one'), expired, page([object('b')]));
    expect(names(await api.list({}))).toEqual(['b']);
    expect(requests[2]?.query).not.toHaveProperty('continue');
  });

  it.each<[string, Reply]>([
    ['is not a list', (response) => response.end('{}')],
    ['is cut off', (response) => response.write(listText([]).slice(0, -3), () => response.destroy())],
    ['has no items', (response) => response.end(listText([]).replace('items', 'other'))],
    ['lists something else', (response) => response.end(listText([]).replace('PodList', 'NodeList'))],
    ['has an unreadable pod', page([{}])],
    ['is a redirect', failure(302, { location: '/' })],
  ])('the Kubernetes client rejects an invalid pod list response (one that %s)', async (_, reply) => {
    await expect((await serve(reply)).api.list({})).rejects.toThrow('Kubernetes API server at 127.0.0.1');
  });

  it('the Kubernetes client sends no request before Retry-After has passed', async () => {
    const { api, clock, requests } = await serve(failure(429, { 'retry-after': '8' }), page([]));
    await expect(api.list({})).rejects.toThrow('status 429');
    clock.advance(7999);
    await expect(api.list({})).rejects.toThrow('status 429');
    expect(requests).toHaveLength(1);
    clock.advance(1);
    expect(await api.list({})).toEqual([]);
  });

  it('the Kubernetes client reads the service account token again for each request, so that it can be rotated', async () => {
    const { api, clock, requests, directory } = await serve(failure(401), page([]));
    await expect(api.list({})).rejects.toThrow('token has expired');
    writeFileSync(join(directory, 'token'), 'rotated\n');
    clock.advance(5000);
    await api.list({});
    expect(requests[1]?.token).toBe('Bearer rotated');
  });

  function newAuthority(parent?: TestAuthority): TestAuthority {
    const created = new TestAuthority(3, parent);
    onTestFinished(() => created.remove());
    return created;
  }

  async function expectUntrusted(host: string, files: typeof pem): Promise<void> {
    const { api, requests } = await serveAt(host, files, page([]));
    const message = await api.list({}).then(String, String);
    expect(message).toContain(`its certificate is valid at this time, lists ${host}`);
    expect(message).not.toContain('NetworkPolicy');
    expect(requests).toEqual([]);
  }

  it('the Kubernetes client sends no token to a server with a certificate from another CA, or for another name', async () => {
    await expectUntrusted('127.0.0.1', { ...pem, ca: readFileSync(newAuthority().ca) });
    await expectUntrusted('127.0.0.1', pemIn(authority.sign('api', 'IP:127.0.0.2,DNS:localhost')));
  });

  it('the Kubernetes client trusts an intermediate CA without its root, and no other CA of that root', async () => {
    const files = pemIn(newAuthority(authority).sign('api'));
    expect(await (await serveAt('127.0.0.1', files, page([]))).api.list({})).toEqual([]);
    const chain = Buffer.concat([files.cert, files.ca, pem.ca]);
    await expectUntrusted('127.0.0.1', { ...files, cert: chain, ca: readFileSync(newAuthority(authority).ca) });
  });

  it.runIf(hasIPv6)('the Kubernetes client verifies an IPv6 address, even if Node.js matches none', async () => {
    const files = pemIn(authority.sign('api', 'IP:::1'));
    await expectUntrusted('::1', pemIn(authority.sign('api', 'IP:::2')));
    await expectUntrusted('::1', { ...files, ca: readFileSync(newAuthority().ca) });
    const check = vi.spyOn(tls, 'checkServerIdentity').mockReturnValue(new Error('not in the altnames'));
    syncBuiltinESMExports();
    onTestFinished(() => {
      check.mockRestore();
      syncBuiltinESMExports();
    });
    expect(await (await serveAt('::1', files, page([]))).api.list({})).toEqual([]);
  });

  it('the Kubernetes client suggests a NetworkPolicy if the connection fails', async () => {
    const { api } = await serve((response) => response.destroy());
    await expect(api.list({})).rejects.toThrow('NetworkPolicy');
  });

  it('the Kubernetes client times out a list and a watch that get no response', async () => {
    const { api, clock, requests } = await serve(
      () => {},
      page([object('a')]),
      (response) => response.flushHeaders(),
    );
    const listing = api.list({});
    await until('the list request', () => requests.length === 1);
    clock.advance(10_000);
    await expect(listing).rejects.toThrow('no response within 10 s');
    clock.advance(5000);
    const watching = api.watch('a', () => {}, new AbortController().signal);
    await until('the watch request', () => requests.length === 3);
    clock.advance(70_000);
    await expect(watching).rejects.toThrow('no response within 70 s');
  });

  it('the Kubernetes client watches from the resourceVersion of its list, and ends without an error on 410 Gone', async () => {
    const terminating = { metadata: { name: 'a', uid: 'uid-a', deletionTimestamp: '2026-01-01T00:00:00Z' } };
    const text = [
      { type: 'MODIFIED', object: terminating },
      { type: 'DELETED', object: terminating },
      { type: 'ERROR', object: { code: 410 } },
    ].reduce((lines, event) => `${lines}${JSON.stringify(event)}\n`, '');
    const events: Reply = (response) => response.write(text.slice(0, 30), () => response.write(text.slice(30)));
    const { api, requests } = await serve(page([object('a')]), events);
    const seen: unknown[] = [];
    await api.watch(
      'a',
      (pod, isDeleted) => seen.push(isDeleted ? pod?.uid : pod?.isTerminating),
      new AbortController().signal,
    );
    expect(seen).toEqual([false, true, 'uid-a']);
    expect(requests[1]?.query).not.toHaveProperty('labelSelector');
    expect(requests[1]?.query).toMatchObject({ resourceVersion: '7', fieldSelector: 'metadata.name=a' });
  });

  it('the Kubernetes client counts a pod as started once a container or a sidecar has run', async () => {
    const [waiting, running] = [{ state: { waiting: {} } }, { state: { running: {} } }];
    const init = (restartPolicy?: string) => ({
      spec: { initContainers: [{ name: 'i', restartPolicy }] },
      status: { initContainerStatuses: [{ name: 'i', ...running }], containerStatuses: [waiting] },
    });
    const containers = (...containerStatuses: object[]) => ({ status: { phase: 'Pending', containerStatuses } });
    const { api } = await serve(
      page([
        object('unscheduled'),
        object('pulling', containers(waiting)),
        object('initializing', init()),
        object('sidecar', init('Always')),
        object('one-of-two', containers(waiting, running)),
        object('crash-loop', containers({ ...waiting, lastState: { terminated: {} } })),
        object('running', { status: { phase: 'Running' } }),
        object('exited', containers({ state: { terminated: {} } })),
        object('created', containers({ ...waiting, containerID: 'id' })),
        object('rebooted', containers({ ...waiting, restartCount: 1 })),
      ]),
    );
    const started = (await api.list({})).filter(({ hasStarted }) => hasStarted);
    expect(names(started)).toEqual(['sidecar', 'one-of-two', 'crash-loop', 'running', 'exited', 'created', 'rebooted']);
  });

  it("the Kubernetes client reads a pod's fields, and does not count a pod on a silent machine as ended", async () => {
    const metadata = {
      name: 'a',
      uid: 'u',
      labels: { app: 'shop' },
      creationTimestamp: '2026-01-01T00:00:00Z',
      deletionTimestamp: null,
    };
    const { api, requests } = await serve(
      page([
        { metadata, spec: { nodeName: 'n', terminationGracePeriodSeconds: 0 }, status: { podIP: '192.0.2.1' } },
        ...['Unknown', 'Succeeded', 'Failed'].map((phase) => object(phase, { status: { phase, podIP: '' } })),
      ]),
    );
    expect(await api.list({})).toMatchObject([
      {
        ip: '192.0.2.1',
        node: 'n',
        labels: metadata.labels,
        createdMs: Date.UTC(2026, 0),
        isTerminating: false,
        gracePeriodSeconds: 0,
      },
      { hasEnded: false, ip: undefined, gracePeriodSeconds: 30 },
      { hasEnded: true },
      { hasEnded: true },
    ]);
    expect(requests[0]?.query['fieldSelector']).toBe('status.phase!=Succeeded,status.phase!=Failed');
  });

  it('the Kubernetes client doubles its delay after each failure until a success, and caps Retry-After', async () => {
    const { api, clock, requests } = await serve(
      failure(500),
      failure(429, { 'retry-after': '3600' }),
      failure(500),
      page([]),
      failure(500),
      page([]),
    );
    const list = () => api.list({}).catch(() => {});
    for (const delayMs of [125, 60_000, 500, 125]) {
      await list();
      requests.length = 0;
      clock.advance(delayMs - 1);
      await list();
      expect(requests).toHaveLength(0);
      clock.advance(1);
      await list();
      expect(requests).toHaveLength(1);
    }
    expect(clock.timers.size).toBe(0);
  });

  it('a forbidden watch names the missing role, and an aborted one ends without an error', async () => {
    const { api, clock } = await serve(page([]), failure(403), page([]));
    const watching = new AbortController();
    await expect(api.watch('a', () => {}, watching.signal)).rejects.toMatchObject({
      name: 'ConfigurationError',
      message: expect.stringContaining('--serviceaccount=shop:web'),
    });
    clock.advance(5000);
    await api.watch('a', () => watching.abort(), watching.signal);
  });
});
