import { once } from 'node:events';
import { cpSync, realpathSync } from 'node:fs';
import { get } from 'node:https';
import os from 'node:os';
import { secretTls } from '@lockd/client/node';
import { DEFAULT_SESSION_TTL_MS } from '@lockd/client/protocol';
import { neighbouringPorts, until } from '@lockd/testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isDirectoryLocked } from '../../../../src/embed/app-thread/host-election.ts';
import { ControlConnection, unreachableAfter } from '../../../../src/embed/discovery/control-connection.ts';
import { dialControl } from '../../../../src/embed/discovery/dial.ts';
import { hostIn, readDirectoryId, renewDirectoryId } from '../../../../src/embed/discovery/directory-id.ts';
import { recordSessionTtl } from '../../../../src/embed/discovery/session-ttls.ts';
import { ApiClient } from '../../../../src/embed/kubernetes/api-client.ts';
import { startListServer } from '../../../../src/embed/worker-thread/list/list-server.ts';
import { openNote } from '../../../../src/embed/worker-thread/list/note-file.ts';
import { Controller } from '../../../../src/embed/worker-thread/member/controller.ts';
import {
  type InstanceConfiguration,
  startInstanceServer,
} from '../../../../src/embed/worker-thread/member/instance-server.ts';
import { startPodServer } from '../../../../src/embed/worker-thread/pod/pod-server.ts';
import { realClock } from '../../../../src/support/clock.ts';
import { silentLogger } from '../../../../src/support/log.ts';
import { including, replaceBuiltin, temporaryDirectory } from '../../helpers.ts';
import { pod, SELF } from '../../kubernetes/examples.ts';

const [host, secret, otherSecret] = ['127.0.0.1', 's'.repeat(32), 'o'.repeat(32)];

async function configure(): Promise<InstanceConfiguration> {
  const address = { host, port: await neighbouringPorts(101) };
  const node = { failureDomain: 'z/m', minVoters: 3 } as const;
  return { dataDir: temporaryDirectory(), address, node, secrets: [secret], initCommand: 'lockd init' };
}

async function start(configuration: InstanceConfiguration) {
  const server = await startInstanceServer(
    configuration,
    (environment) => Controller.open({ ...environment, discover: async () => [environment.client] }),
    silentLogger,
    (_, message) => expect.unreachable(message),
  );
  let stopped: Promise<void> | undefined;
  const stop = () => (stopped ??= server.stop());
  onTestFinished(stop);
  return { ...server, stop };
}

function connect({ address }: InstanceConfiguration, secrets = [secret]): ControlConnection {
  return new ControlConnection(`wss://${host}:${address.port}`, {
    clock: realClock,
    dial: (client) => dialControl(client, secretTls(secrets)),
  });
}

test('an instance reports its advertised address and its host name, and is live but not ready', async () => {
  replaceBuiltin(os, 'hostname', () => 'shop-7.example');
  const open = vi.spyOn(Controller, 'open');
  const configuration = {
    ...(await configure()),
    advertise: { host: 'nat', port: 9000 },
    fixedPeers: [],
  };
  await start(configuration);
  expect(await connect(configuration).report()).toMatchObject({
    client: 'wss://nat:9000',
    id: expect.stringMatching(/^shop-7-\w{12}$/),
    isDiskFull: false,
  });
  const environment = open.mock.lastCall?.[0];
  expect(environment).toMatchObject({
    hasFixedPeers: true,
    node: { failureDomain: 'z/m', minVoters: 3, tableBudgetBytes: expect.any(Number) },
  });
  expect([host, '192.0.2.99'].map((each) => environment?.isOtherMachine?.(`wss://${each}:1`))).toEqual([false, true]);
  for (const [path, code] of [
    ['/livez', 200],
    ['/readyz', 503],
    ['/metrics', 200],
  ] as const) {
    const [response] = await once(
      get({ ...configuration.address, ...secretTls([secret]), path, agent: false }),
      'response',
    );
    expect(response.resume().statusCode).toBe(code);
  }
  const peer = environment?.node.dialPeer(`${host}:${configuration.address.port + 100}`);
  expect((await once(peer as never, 'close')).map(String)).toEqual(['1013', 'this instance runs no node']);
});

test('a caller with another secret gets no report, and learns why', async () => {
  const configuration = await configure();
  await start(configuration);
  for (const secrets of [[otherSecret], [otherSecret, secret]])
    expect(
      await connect(configuration, secrets)
        .report()
        .catch((error) => unreachableAfter('', error)),
    ).toMatchObject({ hasOtherSecret: true, mayBeNode: true, isRefused: false });
});

test('a directory and a port serve one instance, and a failed start leaves both free', async () => {
  const [first, second] = [await configure(), await configure()];
  const server = await start(first);
  await expect(start({ ...second, dataDir: first.dataDir })).rejects.toSatisfy(isDirectoryLocked);
  await expect(start({ ...first, dataDir: second.dataDir })).rejects.toMatchObject({ code: 'listen' });
  await server.stop();
  await start({ ...first, dataDir: second.dataDir });
});

test('a voter stays for a second process until that has gone, and after a takeover until processes have registered', async () => {
  const configuration = await configure();
  const server = await start(configuration);
  expect(server.isLastOfVoter()).toBe(false);
  const guest = connect(configuration);
  await guest.request('reserve', {});
  await guest.request('bootstrap', { replaces: undefined, family: undefined, origin: undefined, above: 0 }, 60_000);
  await until('the voter', () => server.isLastOfVoter());
  const directoryId = readDirectoryId(configuration.dataDir);
  expect(hostIn(directoryId)).toBe(host);
  await guest.request('process', { directoryId, isLeaving: false });
  expect([server.registerHost(true), server.isLastOfVoter()]).toEqual([{ phase: 'staying', processes: 2 }, false]);
  guest.close();
  await until('the handover', () => server.report().isLeaving);
  await server.stop();
  // No time passes for the other processes to register.
  const after = vi.spyOn(realClock, 'after').mockReturnValue(() => {});
  const next = await start(configuration);
  after.mockRestore();
  expect([next.registerHost(true).phase, next.report().isLeaving]).toEqual(['leaving', false]);
});

test('the ID of a directory differs in a copy, and after each start', () => {
  const [dataDir, copy] = [temporaryDirectory(), temporaryDirectory()];
  expect([readDirectoryId(dataDir), hostIn(dataDir)]).toEqual([dataDir, undefined]);
  const id = renewDirectoryId(dataDir, '::1');
  cpSync(dataDir, copy, { recursive: true });
  expect([readDirectoryId(dataDir), hostIn(id)]).toEqual([id, '::1']);
  expect([readDirectoryId(copy), renewDirectoryId(dataDir, '::1')]).not.toContain(id);
});

test("an instance in a pod reports the longest session TTL of the pod's clients, also of later ones", async () => {
  const open = vi.spyOn(Controller, 'open');
  vi.spyOn(ApiClient.prototype, 'list').mockResolvedValue([pod('a', { ip: host })]);
  vi.spyOn(ApiClient.prototype, 'watch').mockReturnValue(new Promise(() => {}));
  const configuration = await configure();
  const account = { server: configuration.address, directory: '', name: 'web', pod: SELF };
  const server = await startPodServer(configuration, { account, selector: 'app=blog' }, silentLogger, () => {});
  onTestFinished(() => server.stop());
  expect(server.report().pod).toMatchObject({
    uid: SELF.uid,
    selector: 'app=blog',
    sessionTtlMs: DEFAULT_SESSION_TTL_MS,
  });
  recordSessionTtl(configuration.dataDir, 120_000);
  expect(server.report().pod?.sessionTtlMs).toBe(120_000);
  expect(open.mock.lastCall?.[0]).toMatchObject({
    hasFixedPeers: false,
    node: { nextFamily: including('kubernetes-'), isInPod: true },
  });
  expect(await open.mock.lastCall?.[0].discover()).toEqual([server.report().client]);
});

test('an instance with autoInit warns if its note in the home directory names another data directory', async () => {
  const home = realpathSync(temporaryDirectory());
  replaceBuiltin(os, 'homedir', () => home);
  const configuration = { ...(await configure()), dataDir: home };
  const note = await openNote({ ...configuration, home }, silentLogger);
  await note?.write?.([{ id: 'lost', firstIndex: 1, dataDir: '/earlier', name: 'a' }]);
  const warnings: string[] = [];
  const server = await startListServer(
    { ...configuration, fixedPeers: [`wss://${host}:${configuration.address.port}`] },
    'list',
    silentLogger,
    (code, message) => warnings.push(`${code}: ${message}`),
  );
  onTestFinished(() => server.stop());
  await expect
    .poll(() => warnings)
    .toContainEqual(expect.stringMatching(/^LOCKD_SEVERAL_DATA_DIRS: .* last ran in \/earlier with cluster lost/));
});
