import { EventEmitter } from 'node:events';
import threads from 'node:worker_threads';
import { expect, test, vi } from 'vitest';
import {
  CHECKED,
  type MessageFromServer,
  type MessageToServer,
  START_ID,
} from '../../../src/embed/thread-bridge/messages.ts';
import { startNodeThread } from '../../../src/embed/thread-bridge/node-thread.ts';
import { ServerThread, type ServerThreadOptions } from '../../../src/embed/thread-bridge/server-thread.ts';
import { silentLogger } from '../../../src/support/log.ts';
import { including, processWarnings, replaceBuiltin, temporaryDirectory } from '../helpers.ts';

class FakeWorker extends EventEmitter {
  isReferenced = true;
  options: threads.WorkerOptions | undefined;
  readonly ref = () => (this.isReferenced = true);
  readonly unref = () => (this.isReferenced = false);
  readonly postMessage = vi.fn<(message: MessageToServer) => void>();
  readonly terminate = vi.fn<() => void>(() => void this.emit('exit'));
  readonly send = (message: MessageFromServer) => this.emit('message', message);

  crash(): void {
    this.emit('error', new Error('out of memory'));
    this.emit('exit');
  }
}

/** Makes `new Worker` return a fake, which then runs `onStart`. */
function fakeWorker(
  onStart = (worker: FakeWorker): unknown => worker.send({ type: 'returned', id: START_ID, value: undefined }),
) {
  const worker = new FakeWorker();
  function Worker(_: URL, options: threads.WorkerOptions): FakeWorker {
    worker.options = options;
    queueMicrotask(() => onStart(worker));
    return worker;
  }
  replaceBuiltin(threads, 'Worker', Worker);
  return worker;
}

async function start(worker = fakeWorker(), more: Partial<ServerThreadOptions> = {}) {
  const events: unknown[] = [];
  const log = { ...silentLogger, error: (...line: unknown[]) => events.push(line) };
  const options = {
    log,
    onFatal: (reason: string) => events.push(reason),
    onEnded: () => events.push('ended'),
    ...more,
  };
  return {
    worker,
    events,
    thread: await ServerThread.start({ type: 'instance', configuration: {} as never }, options),
  };
}

test('each call gets its own result, and keeps the process alive until then', async () => {
  const { thread, worker } = await start();
  const [first, second] = [thread.call('registerHost', true), thread.call('report')];
  expect(worker.postMessage.mock.calls[0]?.[0]).toEqual({ type: 'call', id: 1, method: 'registerHost', args: [true] });
  worker.send({ type: 'threw', id: 2, error: new Error('failed') });
  await expect(second).rejects.toThrow('failed');
  expect(worker.isReferenced).toBe(true);
  worker.send({ type: 'returned', id: 1, value: 7 });
  expect([await first, worker.isReferenced]).toEqual([7, false]);
});

test('a crash is reported, and ends all calls', async () => {
  const { thread, worker, events } = await start();
  const pending = thread.call('report');
  worker.crash();
  for (const call of [pending, thread.call('report')])
    await expect(call).rejects.toMatchObject({ name: 'NodeStoppedError' });
  await thread.stop('late');
  const reason = including('out of memory');
  expect(events).toMatchObject(['ended', [including('unexpectedly'), { reason }], reason]);
  expect([thread.connect(), worker.isReferenced]).toEqual([undefined, false]);
});

test('log lines and warnings reach the application, and so does the first fatal error', async () => {
  const { worker, events } = await start();
  const warnings = processWarnings();
  for (const fields of [undefined, { a: 1 }]) worker.send({ type: 'log', level: 'error', message: 'line', fields });
  for (const reason of ['first', 'second']) worker.send({ type: 'fatal', reason });
  worker.send({ type: 'warning', code: 'LOCKD_NEW_CLUSTER', message: 'data was lost' });
  expect([...events, ...warnings]).toEqual([['line'], ['line', { a: 1 }], 'first', 'data was lost']);
});

test.each<[string, (worker: FakeWorker) => unknown, string?]>([
  ['stops', (worker) => worker.send({ type: 'returned', id: 1, value: undefined })],
  ['hangs', () => {}],
  ['crashes', (worker) => worker.crash()],
  ['fails', (worker) => worker.send({ type: 'threw', id: 1, error: 'EIO' }), 'EIO'],
])('stop() ends the thread without a fatal error if the server %s', async (_, react, error?) => {
  const { thread, worker, events } = await start();
  const stopped = thread.stop('done', 1);
  expect(thread.stop('again')).toBe(stopped);
  react(worker);
  expect([await stopped.catch(String), events]).toEqual([error, ['ended']]);
  expect(worker.terminate).toHaveBeenCalledOnce();
});

test("the thread gets the result or the failure of the application's discovery", async () => {
  const discover = vi.fn<() => Promise<string[]>>().mockResolvedValueOnce(['a']).mockRejectedValueOnce(new Error('no'));
  const { worker } = await start(fakeWorker(), { discover });
  worker.send({ type: 'discover' });
  worker.send({ type: 'discover' });
  await new Promise(setImmediate);
  expect(worker.postMessage.mock.calls.map(([message]) => message)).toEqual([
    { type: 'discovered', discovered: ['a'] },
    { type: 'discovery-failed', reason: 'no' },
  ]);
});

test.each([
  [CHECKED.yes, true],
  [CHECKED.no, false],
  [CHECKED.pending, undefined],
])('a synchronous check with the answer %i returns %s', async (answer, result) => {
  const { thread, worker } = await start();
  worker.postMessage.mockImplementation((message) => message.type === 'check' && message.result.fill(answer));
  expect(thread.checkSync('isLastOfVoter', 1)).toBe(result);
});

test('a failed start keeps its cause, and frees the data directory for the next one', async () => {
  const address = { host: '127.0.0.1', port: 0 };
  const node = {
    name: 'n1',
    dataDir: temporaryDirectory(),
    listenClient: address,
    listenPeer: address,
    initialCluster: new Map([['n1', '127.0.0.1:1']]),
  };
  replaceBuiltin(threads, 'Worker', undefined);
  await expect(startNodeThread(node, {})).rejects.toMatchObject({ code: 'configuration' });
  fakeWorker((worker) => worker.crash());
  await expect(startNodeThread(node, {})).rejects.toThrow('crashed: out of memory');
  fakeWorker((worker) =>
    worker.send({
      type: 'refused',
      code: 'listen',
      message: 'no',
      cause: { cause: {} },
      causeCodes: ['EADDRINUSE', 'INNER'],
    }),
  );
  await expect(startNodeThread(node, {})).rejects.toMatchObject({
    code: 'listen',
    cause: { code: 'EADDRINUSE', cause: { code: 'INNER' } },
  });
});

test.each([
  ["'this-machine'", { type: 'node', mode: { singleNode: { clusterId: 'id' } } }, 3],
  ['createNode', { type: 'node', mode: {} }, 6],
  ['an instance of a cluster', { type: 'instance' }, 6],
] as const)('the thread of %s gets a small young generation', async (_, server, maxYoungGenerationSizeMb) => {
  const worker = fakeWorker();
  await ServerThread.start({ ...server, configuration: { name: 'a' } as never }, { log: undefined });
  expect(worker.options?.resourceLimits).toEqual({ maxYoungGenerationSizeMb });
});

test('the thread sees a heap flag of the command line, after that of NODE_OPTIONS', async () => {
  vi.stubEnv('NODE_OPTIONS', '--max-old-space-size=4096');
  replaceBuiltin(process, 'execArgv', ['--inspect', '--max_old_space_size=64', '-e', 'run("--max-old-space-size=1")']);
  const worker = fakeWorker();
  await start(worker);
  expect(worker.options?.env).toMatchObject({ NODE_OPTIONS: '--max-old-space-size=4096 --max_old_space_size=64' });
});
