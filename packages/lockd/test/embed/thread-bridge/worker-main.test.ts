import { randomUUID } from 'node:crypto';
import { EventEmitter } from 'node:events';
import threads from 'node:worker_threads';
import { neighbouringPorts, until } from '@lockd/testkit';
import { expect, test, vi } from 'vitest';
import {
  CHECKED,
  type MessageFromServer,
  type MessageToServer,
  START_ID,
} from '../../../src/embed/thread-bridge/messages.ts';
import { Controller } from '../../../src/embed/worker-thread/member/controller.ts';
import { LockNode } from '../../../src/node/lock-node.ts';
import { NodeStartError } from '../../../src/storage/node-error.ts';
import { replaceBuiltin, temporaryDirectory } from '../helpers.ts';

/** Runs the worker's code in this thread. */
async function runWorker(server: object) {
  const posted: MessageFromServer[] = [];
  const port = Object.assign(new EventEmitter(), { postMessage: (message: MessageFromServer) => posted.push(message) });
  replaceBuiltin(threads, 'parentPort', port);
  replaceBuiltin(threads, 'workerData', { server, isLogged: true });
  await import(new URL(`../../../src/embed/thread-bridge/worker-main.ts?${randomUUID()}`, import.meta.url).href);
  return { posted, send: (message: MessageToServer) => port.emit('message', message) };
}

test("a node's thread passes on results, errors, log lines and the node's failure", async () => {
  const node = { trimLog: async (ms: number) => ms, stop: (reason: string) => Promise.reject(new Error(reason)) };
  const start = vi.spyOn(LockNode, 'start').mockResolvedValue(node as never);
  const mode = { singleNode: { clusterId: 'id' } };
  const { posted, send } = await runWorker({ type: 'node', configuration: { dataDir: 'data' }, mode });
  const options = start.mock.lastCall?.[1];
  expect(options).toMatchObject({ ...mode, isEmbedded: true });
  options?.log?.error('failed', { reason: 'EIO' });
  options?.onFatal?.('EIO');
  send({ type: 'call', id: 1, method: 'trimLog', args: [5] });
  send({ type: 'call', id: 2, method: 'stop', args: ['why'] });
  await new Promise(setImmediate);
  expect(posted).toEqual([
    { type: 'returned', id: START_ID },
    { type: 'log', level: 'error', message: 'failed', fields: { reason: 'EIO' } },
    { type: 'fatal', reason: 'EIO' },
    { type: 'returned', id: 1, value: 5 },
    { type: 'threw', id: 2, error: new Error('why') },
  ]);
});

test('a refused start is reported with the code of its cause, and any other error ends the thread', async () => {
  vi.spyOn(LockNode, 'start')
    .mockRejectedValueOnce(new NodeStartError('data-directory', 'locked', { code: 'STORAGE_LOCKED' }))
    .mockRejectedValue(new Error('a bug'));
  expect((await runWorker({ type: 'node', mode: {} })).posted).toMatchObject([
    { type: 'refused', code: 'data-directory', causeCodes: ['STORAGE_LOCKED'] },
  ]);
  await expect(runWorker({ type: 'node', mode: {} })).rejects.toThrow('a bug');
});

test.each([
  [undefined, [['found'], 'Error: no DNS']],
  [['fixed'], [['fixed'], ['fixed']]],
])(
  "an instance's thread answers checks, and asks for its peers unless they are fixed (%j)",
  async (fixedPeers, found) => {
    const open = vi.spyOn(Controller, 'open');
    vi.spyOn(Controller.prototype, 'run').mockResolvedValue();
    const address = { host: '127.0.0.1', port: await neighbouringPorts(101) };
    const configuration = { dataDir: temporaryDirectory(), address, secrets: ['s'.repeat(32)], fixedPeers };
    const { posted, send } = await runWorker({ type: 'instance', configuration });
    const answers: MessageToServer[] = [
      { type: 'discovered', discovered: ['found'] },
      { type: 'discovery-failed', reason: 'no DNS' },
    ];
    const discoveries = answers.map(async (answer) => {
      const discovery = open.mock.lastCall?.[0].discover().catch(String);
      if (posted.pop()?.type === 'discover') send(answer);
      return discovery;
    });
    const result = new Int32Array(new SharedArrayBuffer(4));
    const notify = vi.spyOn(Atomics, 'notify');
    send({ type: 'check', method: 'isLastOfVoter', result });
    send({ type: 'call', id: 1, method: 'stop', args: [] });
    await until('the stop', () => posted.some((message) => 'id' in message && message.id === 1));
    expect(await Promise.all(discoveries)).toEqual(found);
    expect(result[0]).toBe(CHECKED.no);
    expect(notify).toHaveBeenCalledWith(result, 0);
  },
);
