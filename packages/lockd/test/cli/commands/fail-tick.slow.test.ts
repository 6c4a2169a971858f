import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as current from '@lockd/client';
import { connectFor } from '@lockd/client/for-embed';
import { freePorts, LockdProcess, Release, until } from '@lockd/testkit';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { failTick } from '../../../src/cli/commands/fail-tick.ts';
import { runMain } from '../../support/run-main.ts';
import { setUp, untilAborted } from '../../with-clients/schedule/schedule-fixture.ts';

// The test cluster supplies a client's network and clock. This lets it supply them to a released client too.
vi.mock('@lockd/client/for-embed', async (original) => {
  const sdk = await original<{ connectFor: typeof connectFor }>();
  return { ...sdk, connectFor: vi.fn<typeof connectFor>(sdk.connectFor) };
});

describe('beside the last release', { timeout: 120_000 }, () => {
  const release = new Release();
  afterAll(() => release.remove());

  test('a tick that its instances keep restarting is stuck, and after --fail-tick the due tick runs', async () => {
    const { cluster, a: operator, connect, schedule, starts, errors, jumpTo } = await setUp();
    const start = async (): Promise<current.LockClient> => {
      const old = await release.client();
      vi.mocked(connectFor).mockImplementationOnce((_, options) => old.connect(options));
      const client = await cluster.advanceUntil(connect());
      schedule(client, '0 * * * *', (tick) => tick.scheduledAt.getUTCHours() === 3 && untilAborted(tick));
      await cluster.advance('3s');
      return client;
    };
    const state = async () => (await operator.listSchedules())[0]?.state;
    for (const time of ['01T03:40:00', '01T04:20:00']) {
      const client = await start();
      expect(await state()).toBe('ok');
      await cluster.advanceUntil(client.close());
      await jumpTo(time);
    }
    await start();
    await start();
    expect(await state()).toBe('stuck');
    await cluster.advanceUntil(failTick(operator, 'job', { breakMs: 2000, nowMs: cluster.date.getTime() }));
    await cluster.advance('10s');
    expect([starts, errors, await state()]).toEqual([['01T03:00', '01T03:00', '01T03:00', '01T04:00'], [], 'ok']);
  });

  test('the command stops a run on its node', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockd-fail-tick-'));
    const [address = '', peer = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    const flags = ['--listen-client', address, '--listen-peer', peer, '--initial-cluster', `n1=${peer}`, '-o', 'json'];
    const node = new LockdProcess(
      ['start', '--name', 'n1', '--data-dir', directory, ...flags],
      {},
      { bin: release.bin },
    );
    onTestFinished(() => node.stop().then(() => rmSync(directory, { recursive: true, force: true })));
    await using client = await current.connect({ endpoints: [address], connectTimeout: '60s' });
    const ticks: number[] = [];
    client.schedule('job', '* * * * * *', { maxHold: '1h' }, (tick) => {
      ticks.push(tick.scheduledAt.getTime());
      return untilAborted(tick);
    });
    await until('a run', () => ticks.length === 1);
    expect(
      await runMain('release', 'job', '--force', '--fail-tick', '--break', '0s', '--endpoints', address),
    ).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/has failed, and will not be resumed\ntaken from /),
    });
    await until('another run', () => ticks.length === 2);
    expect(ticks[1]).toBeGreaterThan(ticks[0] as number);
    expect((await runMain('why', 'job', '--endpoints', address)).stdout).toContain('1 recorded tick has failed');
  });
});
