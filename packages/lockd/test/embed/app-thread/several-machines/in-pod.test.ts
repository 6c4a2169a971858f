import fs, { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { neighbouringPorts } from '@lockd/testkit';
import { expect, test, vi } from 'vitest';
import { ConfigurationError } from '../../../../src/config/config.ts';
import { InPod } from '../../../../src/embed/app-thread/several-machines/in-pod.ts';
import { realResolver, resolvePeers } from '../../../../src/embed/discovery/locate.ts';
import { largestSessionTtlMs } from '../../../../src/embed/discovery/session-ttls.ts';
import { embed } from '../../../../src/embed/embed.ts';
import { ApiClient } from '../../../../src/embed/kubernetes/api-client.ts';
import type { Pod } from '../../../../src/embed/kubernetes/pod.ts';
import { matchesSelector } from '../../../../src/embed/kubernetes/selector.ts';
import { ServerThread } from '../../../../src/embed/thread-bridge/server-thread.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { replaceBuiltin, temporaryDirectory } from '../../helpers.ts';
import { mount, pod, SELF } from '../../kubernetes/examples.ts';

const ip = '127.0.0.1';

/** Puts this process into a pod of a fake API. Each `container` is a new start on the same volume. */
function podWith(more: Partial<Pod> = {}) {
  const [dataDir, clock, own] = [temporaryDirectory(), new FakeClock(), pod('a', { ip, createdMs: 5000, ...more })];
  const token = mount();
  const { realpathSync } = fs;
  replaceBuiltin(fs, 'realpathSync', (path: string | URL) =>
    realpathSync(String(path).endsWith('/serviceaccount') ? token : path),
  );
  vi.stubEnv('KUBERNETES_SERVICE_HOST', ip);
  const list = vi
    .spyOn(ApiClient.prototype, 'list')
    .mockImplementation(async ({ selector }) =>
      selector === undefined || matchesSelector(selector, own.labels) ? [own] : [],
    );
  const container = (settings = {}) =>
    new InPod({ dataDir, host: undefined, advertise: undefined, ...settings }, SELF.selector, clock);
  return { dataDir, clock, list, container };
}

test('a restarted container knows its address and failure domain without the API', async () => {
  const { container, list } = podWith();
  for (const each of [container(), container({ host: ip })])
    expect([await each.locate(1), each.failureDomain]).toEqual([ip, 'node']);
  expect(list).toHaveBeenCalledOnce();
});

test.each<[Partial<Pod>, string, boolean]>([
  [{ hasStarted: false }, 'as started yet', false],
  [{ ip: undefined }, 'as started yet', false],
  [{ ip: '192.0.2.99' }, 'which this pod does not have', false],
  [{ uid: 'successor' }, 'no longer lists', false],
  [{ hasEnded: true }, 'no longer lists', false],
  [{ labels: { app: 'blog' } }, 'its labels: app=blog', true],
])(
  'no instance starts while the API shows the pod as %j, and it is asked twice a second',
  async (shown, reason, isFinal) => {
    const { container, list, clock } = podWith(shown);
    const own = container();
    expect(await own.locate(1).catch((error) => error instanceof ConfigurationError)).toBe(isFinal);
    list.mockResolvedValue([pod('a', { ip })]);
    clock.advance(499);
    await expect(own.locate(1)).rejects.toThrow(reason);
    clock.advance(1);
    expect(await own.locate(1)).toBe(ip);
  },
);

test.each([
  ["another pod's record", JSON.stringify({ uid: 'other', ip }), 6, 'written by another pod'],
  ['a corrupt record', '{', 6, 'delete the pod'],
  ['data that is older than the pod', undefined, 4, 'written by an earlier pod'],
  ['data of this pod', undefined, 6, ip],
  ["this pod's earlier address", JSON.stringify({ uid: SELF.uid, ip: '192.0.2.99' }), 4, ip],
])('only its own pod may use a volume (it has %s)', async (_, record, writtenSeconds, outcome) => {
  const { container, dataDir } = podWith();
  const member = join(dataDir, 'member', 'member.json');
  mkdirSync(join(dataDir, 'member'));
  writeFileSync(member, '');
  utimesSync(member, writtenSeconds, writtenSeconds);
  if (record !== undefined) writeFileSync(join(dataDir, 'pod.json'), record);
  expect(await container().locate(1).catch(String)).toContain(outcome);
});

test('a silent API, another `host` and `advertise` are explained', async () => {
  const { container, list, clock } = podWith();
  list.mockReturnValueOnce(new Promise(() => {}));
  const located = container().locate(1000);
  clock.advance(1000);
  await expect(located).rejects.toThrow('NetworkPolicy');
  await expect(container({ host: 'b' }).locate(1)).rejects.toThrow('omit `host`');
  expect(() => container({ advertise: {} })).toThrow('omit `advertise`');
});

test("embed() records the client's session TTL, and starts a thread that knows its pod", async () => {
  const { dataDir } = podWith();
  const start = vi.spyOn(ServerThread, 'start').mockRejectedValue(new ConfigurationError('no thread'));
  const options = { peers: 'kubernetes:app=shop', secret: 's'.repeat(32), dataDir, port: await neighbouringPorts(1) };
  await expect(embed({ ...options, sessionTtl: '2m' })).rejects.toThrow('no thread');
  expect(largestSessionTtlMs(dataDir)).toBe(120_000);
  expect(start.mock.lastCall?.[0]).toMatchObject({
    pod: { selector: 'app=shop', account: { pod: { uid: SELF.uid } } },
  });
});

test('a command finds the pods of its selector, or reports that there are none', async () => {
  podWith();
  const resolve = (selector: string) => resolvePeers({ type: 'kubernetes', selector }, 80, realResolver);
  expect(await resolve('app=shop')).toEqual([{ host: ip, port: 80 }]);
  await expect(resolve('app=blog')).rejects.toThrow('no running pod');
});
