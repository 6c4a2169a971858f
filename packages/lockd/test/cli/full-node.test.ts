import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, LockdProcess, lockd, until } from '@lockd/testkit';
import { expect, test } from 'vitest';

test.skipIf(process.platform !== 'linux')(
  'a node with more clients than file descriptors still answers readiness probes and CLI commands',
  async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'lockd-full-'));
    const [client = 0, peer = 0] = await freePorts(2);
    const args = [
      ...['start', '--name', 'n1', '--data-dir', dataDir, '--initial-cluster', `n1=127.0.0.1:${peer}`],
      ...['--listen-client', `127.0.0.1:${client}`, '--listen-peer', `127.0.0.1:${peer}`],
    ];
    const node = new LockdProcess(args, {}, { prefix: ['sh', '-c', 'ulimit -n 128 && exec "$0" "$@"'] });
    const sockets: Socket[] = [];
    const probe = (): Promise<number> => fetch(`http://127.0.0.1:${client}/readyz`).then(({ status }) => status);
    try {
      await until('the node to serve', () =>
        probe().then(
          (status) => status === 200,
          () => false,
        ),
      );
      for (let count = 0; count < 200; count++) {
        const socket = connect(client, '127.0.0.1')
          .on('error', () => {})
          .resume();
        await new Promise((resolve) => socket.once('connect', resolve));
        sockets.push(socket);
      }
      for (let count = 0; count < 20; count++) expect(await probe()).toBe(200);
      const endpoints = ['--endpoints', `ws://127.0.0.1:${client}`];
      expect(await lockd('status', ...endpoints)).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('n1 is the leader'),
      });
      expect(await lockd('release', 'x', '--force', ...endpoints)).toMatchObject({ code: 0 });
      expect(sockets.filter((socket) => !socket.closed).length).toBeGreaterThan(50);
    } finally {
      for (const socket of sockets) socket.destroy();
      node.child.kill('SIGKILL');
      await node.ended();
      rmSync(dataDir, { recursive: true });
    }
  },
);
