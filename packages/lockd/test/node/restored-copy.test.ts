import { cpSync, renameSync, rmSync } from 'node:fs';
import { connect } from '@lockd/client';
import { expect, onTestFinished, test } from 'vitest';
import { TestNodes } from '../support/nodes.ts';

test.each([false, true])(
  'an only voter on a restored copy keeps its table, and issues higher fencing tokens (--moved: %s; guarantee 2)',
  { tags: 'thorough' },
  async (moved) => {
    const nodes = await TestNodes.start(1);
    onTestFinished(() => nodes.stop());
    const dataDir = nodes.dataDirOf('n1');
    const open = async () => {
      const client = await connect({ endpoints: [(await nodes.leader()).clientUrl], sessionTtl: '5m' });
      onTestFinished(() => client.close({ force: true }));
      return client;
    };
    const first = await open();
    const listenClient = { host: '127.0.0.1', port: Number(new URL((await nodes.leader()).clientUrl).port) };
    const held = await first.acquire('held');
    await first.keyed.acquire('keyed', { lease: '10m' });
    await first.once('job', { key: 'a', keep: '1d' }, () => {});
    await nodes.stopNode('n1');
    cpSync(dataDir, `${dataDir}.copy`, { recursive: true });

    await nodes.startNode('n1');
    const later = await open();
    let token = 0;
    for (let count = 0; count < 50; count++) token = await later.withLock('x', (lock) => lock.token);
    await later.close();
    await nodes.stopNode('n1');
    rmSync(dataDir, { recursive: true });
    renameSync(`${dataDir}.copy`, dataDir);

    await nodes.startNode('n1', { moved, listenClient });
    const restored = await open();
    expect(await restored.withLock('x', (lock) => lock.token)).toBeGreaterThan(token);
    expect([await restored.tryLock('held'), await restored.tryLock('keyed')]).toEqual([undefined, undefined]);
    expect(await restored.once('job', { key: 'a', keep: '1d' }, () => {})).toEqual({ ran: false });
    expect(held.held).toBe(true);
    await held.release();
    await restored.withLock('held', () => {});
    await Promise.all([first.close(), restored.close()]);
  },
);
