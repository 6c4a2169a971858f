import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { jsonCodec } from '@lockd/client/protocol';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { backup } from '../../../src/cli/commands/backup.ts';
import { Settings } from '../../../src/cli/common/settings.ts';

let directory: string;
let server: WebSocketServer;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-backup-'));
  server = new WebSocketServer({ host: '127.0.0.1', port: 0, handleProtocols: () => jsonCodec.subprotocol });
});
afterEach(() => {
  server.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Starts a fake node that offers a backup, and calls `onRead` instead of sending it. */
async function endpoint(onRead: () => void): Promise<string> {
  const answers: Readonly<Record<string, unknown>> = {
    'member-list': { ok: true, lastIndex: 7 },
    'backup-open': { ok: true, id: 1, index: 7, term: 1, byteLength: 1_000_000 },
  };
  server.on('connection', (socket) => {
    socket.on('message', (data) => {
      for (const [kind, id, op] of JSON.parse((data as Buffer).toString()) as unknown[][]) {
        if (kind !== 'admin') continue;
        if (op === 'backup-read') onRead();
        else socket.send(JSON.stringify([['result', id, answers[op as string]]]));
      }
    });
  });
  if (server.address() === null) await new Promise((resolve) => server.on('listening', resolve));
  return `ws://127.0.0.1:${(server.address() as { port: number }).port}`;
}

test('lockd backup leaves no file if a signal interrupts it, and exits with 128 plus the signal number', async () => {
  let before: readonly string[] = [];
  const endpoints = await endpoint(() => {
    before = readdirSync(directory);
    process.emit('SIGHUP', 'SIGHUP');
  });
  await expect(backup(join(directory, 'locks'), new Settings({ endpoints }, {}))).rejects.toMatchObject({
    exitCode: 129,
    message: expect.stringMatching(/^interrupted/) as string,
  });
  expect(before).toEqual([expect.stringMatching(/^locks\..*partial$/)]);
  expect(readdirSync(directory)).toEqual([]);
  expect(process.listenerCount('SIGHUP')).toBe(0);
});

test('lockd backup accepts a file name with an unexpanded variable or a control character, but prints a warning', async () => {
  const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const endpoints = await endpoint(() => process.emit('SIGHUP', 'SIGHUP'));
  for (const name of ['locks.bak', '$(date).bak', 'locks.bak\r'])
    await expect(backup(join(directory, name), new Settings({ endpoints }, {}))).rejects.toThrow(/^interrupted/);
  expect(written.mock.calls).toEqual([
    [expect.stringMatching(/the new file would have "\$\(date\)\.bak" in its name: lockd does not expand/)],
    [expect.stringMatching(/the new file would have "\\r" in its name: remove it/)],
  ]);
  written.mockRestore();
});
