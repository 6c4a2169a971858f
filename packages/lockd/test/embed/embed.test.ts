import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { warnOnce } from '@lockd/client/portable';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { EmbedOptions } from '../../src/embed/app-thread/options.ts';
import { Clustered } from '../../src/embed/app-thread/several-machines/clustered.ts';
import type { Instance } from '../../src/embed/app-thread/shared-instance.ts';
import { createNode } from '../../src/embed/create-node.ts';
import { largestSessionTtlMs } from '../../src/embed/discovery/session-ttls.ts';
import { embed } from '../../src/embed/embed.ts';
import type { EmbeddedNode } from '../../src/embed/thread-bridge/embedded-node.ts';
import { type Logger, silentLogger } from '../../src/support/log.ts';
import { testCluster } from '../../src/testing/index.ts';
import { configurations } from '../support/embedded.ts';
import { hasEnded, including, processWarnings, temporaryDirectory } from './helpers.ts';

let node: EmbeddedNode;
let removeNode: () => void;
let dataDir: string;
/** What `embed` has asked of a fake instance, whose clients reach `node`. */
let calls: string[];
let instance: Partial<Instance>;

beforeAll(async () => {
  const { members, remove } = await configurations(1);
  node = await createNode(members[0] ?? expect.unreachable(), { thread: 'caller' });
  removeNode = remove;
});
afterAll(() => node.stop().then(removeNode));

beforeEach(() => {
  dataDir = temporaryDirectory();
  calls = [];
  instance = {
    target: { transport: node.localTransport() },
    requestLeave: async (handoverMs) => void calls.push(`request ${handoverMs}`),
    leave: (handoverMs) => void calls.push(`leave ${handoverMs}`),
    stop: async () => void calls.push('stop'),
  };
  vi.spyOn(Clustered, 'start').mockImplementation(async () => {
    calls.push('start');
    return instance as Clustered;
  });
});

async function open(options: Partial<EmbedOptions> = {}) {
  const client = await embed({ peers: '127.0.0.1', secret: 's'.repeat(32), dataDir, ...options });
  onTestFinished(() => client.close({ force: true }));
  return client;
}

test('clients of one directory share an instance, which leaves and stops with the last of them', async () => {
  const link = join(temporaryDirectory(), 'link');
  symlinkSync(dataDir, link);
  const [first, second, third] = [await open(), await open({ dataDir: link }), await open()];
  expect(third.session).toBe(0);
  await Promise.all([first.close(), first.close()]);
  await first.cluster.leave();
  await second.close();
  expect(calls).toEqual(['start']);
  await third.close({ handover: '3s' });
  expect(calls).toEqual(['start', 'leave 3000', 'stop']);
  await expect(third.cluster.settled()).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
});

test('`schedule` and `close` work without their client as `this`', async () => {
  // oxlint-disable-next-line typescript/unbound-method
  const { schedule, close } = await open();
  const job = schedule('report', '@yearly', { timeZone: 'UTC' }, () => {});
  await close();
  expect([job.next, calls]).toEqual([undefined, ['start', 'leave 10000', 'stop']]);
});

test('the end of an `await using` block stops the instance', async () => {
  await (await open())[Symbol.asyncDispose]();
  expect(calls).toEqual(['start', 'leave 10000', 'stop']);
});

test('closing a client again does not make the instance of another client leave', async () => {
  const [first] = [await open(), await open()];
  await first.close();
  await first.close();
  expect(calls).toEqual(['start']);
});

test('a second client of the directory must have the same settings', async () => {
  await open();
  for (const other of [
    { peers: 'b' },
    { secret: 'x'.repeat(32) },
    { host: 'b' },
    { advertise: 'b' },
    { failureDomain: 'b' },
    { minVoters: 3 },
  ])
    await expect(open(other)).rejects.toMatchObject({
      code: 'configuration',
      message: including(
        'with other `peers`, `secret`, `host`, `port`, `advertise`, `failureDomain`, `minVoters` or `autoInit`: close',
      ),
    });
});

test("with autoInit, each client's session TTL is recorded for the pause of a new cluster (guarantee 6)", async () => {
  await open({ peers: 'a,b,c', autoInit: true });
  await open({ peers: 'a,b,c', autoInit: true, sessionTtl: '2m' });
  expect(largestSessionTtlMs(dataDir)).toBe(120_000);
});

test('a second client of the directory must agree on autoInit', async () => {
  await open({ peers: 'a,b,c', autoInit: true });
  await expect(open({ peers: 'a,b,c', minVoters: 3 })).rejects.toThrow('or `autoInit`');
});

test('a failed embed() leaves no instance behind, and a failed close() keeps it', async () => {
  vi.mocked(Clustered).start.mockRejectedValueOnce(new Error('in use'));
  await expect(open()).rejects.toThrow('in use');
  await expect(open({ sessionTtl: -1 })).rejects.toThrow('sessionTtl');
  const client = await open();
  for (const wrong of [{ drain: -1 }, { handover: -1 }])
    await expect(client.close(wrong)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  expect(calls).toEqual(['start', 'stop', 'start']);
});

test('close() and a new embed() wait until the instance has stopped', async () => {
  let end = (): void => {};
  const stop = vi.spyOn(instance as Instance, 'stop').mockReturnValueOnce(new Promise((resolve) => (end = resolve)));
  const closed = (await open()).close();
  const next = open();
  await until('the stop', () => stop.mock.calls.length > 0);
  expect([await hasEnded(closed), await hasEnded(next)]).toEqual([false, false]);
  end();
  await next;
  expect(calls).toEqual(['start', 'leave 10000', 'start']);
});

test('after close() inside a lock callback, the instance runs until the callback ends', async () => {
  const client = await open();
  await client.withLock('job', async () => {
    await client.close({ drain: '1m' });
    expect(calls).toEqual(['start', 'leave 10000']);
  });
  await until('the stop', () => calls.includes('stop'));
  expect(calls).toEqual(['start', 'leave 10000', 'stop']);
});

test.each([
  [{ onDisconnect: 'release' }, /no option `onDisconnect`.*use onCrash: 'release'/],
  [{ trackHolding: false }, /no option `trackHolding`/],
  [{ strict: false }, /no option `strict`/],
])('%j is refused before an instance starts, and by the test cluster too', async (options, message) => {
  await expect(open(options as never)).rejects.toThrow(message);
  expect(calls).toEqual([]);
  await using cluster = await testCluster();
  await expect(cluster.embed(options as never)).rejects.toThrow(message);
});

test('a schedule that runs on two clients of a process causes one warning', async () => {
  const warnings = processWarnings();
  const duplicates = () => warnings.filter((text) => text.includes('two clients'));
  const schedule = async (prefix: string, ...names: string[]) => {
    const client = await open({ prefix });
    for (const name of names) client.schedule(name, '0 0 29 2 *', { timeZone: 'UTC' }, () => {});
    return client;
  };
  await (await schedule('a:', 'job')).close();
  await schedule('a:', 'job', 'second', 'third');
  await schedule('b:', 'job');
  expect(duplicates()).toEqual([]);
  await schedule('a:', 'job');
  await schedule('a:', 'job');
  expect(duplicates()).toEqual([including('"a:job"')]);
});

test('an unknown option is refused before an instance starts, with the options of embed', async () => {
  await expect(open({ zebra: 1 } as never)).rejects.toThrow(
    /^`embed` has no option `zebra`: the options are peers, (?!.*endpoints).*sessionTtl/,
  );
  expect(calls).toEqual([]);
});

const recordingLogger = () => ({ ...silentLogger, info: vi.fn<Logger['info']>(), warn: vi.fn<Logger['warn']>() });

test('a logger gets each warning once, with only its code, until its last client has closed', async () => {
  const warnings = processWarnings();
  const log = recordingLogger();
  instance.stop = async () => warnOnce('LOCKD_HANDOVER_FAILED', 'while closing');
  const [first, second] = [await open({ log }), await open({ log })];
  warnOnce('LOCKD_INVALID', 'with two clients');
  await first.close();
  await first.close();
  await second.close();
  warnOnce('LOCKD_INVALID', 'afterwards');
  expect(log.warn.mock.calls).toEqual([
    ['with two clients', { code: 'LOCKD_INVALID' }],
    ['while closing', { code: 'LOCKD_HANDOVER_FAILED' }],
  ]);
  expect(warnings).toEqual([including('afterwards')]);
});

test('a warning reaches the console, skips the logger of a failed call, and survives loggers that fail', async () => {
  processWarnings();
  const onConsole = vi.spyOn(console, 'warn').mockImplementation(() => {});
  const [ofFailedCall, working] = [recordingLogger(), recordingLogger()];
  await expect(open({ log: ofFailedCall, sessionTtl: 'soon' })).rejects.toThrow('sessionTtl');
  const failures: (() => unknown)[] = [() => expect.unreachable(), () => Promise.reject(new Error('full'))];
  for (const log of [console, ...failures.map((warn) => ({ ...silentLogger, warn })), working]) await open({ log });
  warnOnce('LOCKD_INVALID', 'text');
  expect([onConsole, ofFailedCall.warn, working.warn].map(({ mock }) => mock.calls.length)).toEqual([1, 0, 1]);
});

test("a logger that fails on the instance's lines causes one warning, and no error", async () => {
  const warnings = processWarnings();
  instance.metrics = () => Promise.reject(new Error('why'));
  const failures: (() => unknown)[] = [() => expect.unreachable(), () => Promise.reject(new Error('full'))];
  for (const fail of failures) {
    const client = await open({ log: { ...silentLogger, info: fail, warn: fail } });
    await client.cluster.metrics();
    await client.close();
  }
  expect(warnings).toEqual([including('`log` threw an error')]);
});

test('concurrent calls of metrics() share a read, a failure gives one series, and a closed client none', async () => {
  const log = recordingLogger();
  instance.metrics = vi.fn<() => Promise<string>>().mockResolvedValueOnce('text').mockRejectedValue(new Error('why'));
  const client = await open({ log });
  const { cluster } = client;
  expect(await Promise.all([cluster.metrics(), cluster.metrics()])).toEqual(['text', 'text']);
  expect(await cluster.metrics()).toBe('lockd_instance_state{state="ready"} 0\n');
  expect(log.info.mock.calls).toEqual([['cannot read the metrics', { reason: including('why') }]]);
  await client.close();
  expect(await cluster.metrics()).toBe('');
});
