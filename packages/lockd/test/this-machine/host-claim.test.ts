import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { ManualClock } from '@lockd/raft/testing';
import { until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { isDirectoryLocked } from '../../src/embed/app-thread/host-election.ts';
import { socketPath } from '../../src/this-machine/directory-socket.ts';
import { awaitVacancy, claimHosting, releaseClaim } from '../../src/this-machine/host-claim.ts';
import { temporaryDirectory } from '../embed/helpers.ts';

async function host(dataDir = temporaryDirectory()) {
  const clock = new ManualClock();
  const events: string[] = [];
  const claim = await claimHosting({
    dataDir,
    clock,
    accept: (stream) => stream.destroy(),
    onMissing: (error) => events.push(error?.message ?? 'restored'),
    onLost: () => events.push('lost'),
  });
  onTestFinished(() => claim?.stopListening());
  return { dataDir, clock, events, claim, release: () => releaseClaim(dataDir, claim!.id) };
}

/** Resolves to how long a candidate has waited. `meanwhile` runs in each of its pauses. */
async function candidate(dataDir: string, meanwhile: (pauseMs: number) => unknown = () => {}) {
  let waitedMs = 0;
  await awaitVacancy(dataDir, {
    after(delayMs, callback) {
      waitedMs += delayMs;
      void Promise.resolve(meanwhile(delayMs)).then(() => setImmediate(callback));
      return () => {};
    },
  });
  return waitedMs;
}

describe.runIf(process.platform === 'linux')('the claim of a host', () => {
  test('restores a deleted socket before a candidate may host, and removes that socket at the exit', async () => {
    const { dataDir, clock, events, release } = await host();
    for (const round of [1, 2]) {
      rmSync(socketPath(dataDir));
      await expect(candidate(dataDir, (pauseMs) => clock.advance(pauseMs))).rejects.toSatisfy(isDirectoryLocked);
      await until('the report', () => events.length === round);
    }
    release();
    await clock.advance(5000);
    expect([events, readdirSync(dataDir), await candidate(dataDir)]).toEqual([['restored', 'restored'], ['host'], 0]);
  });

  test('holds a candidate back until the log of a stopping host is closed', async () => {
    const { dataDir, claim, release } = await host();
    claim?.stopListening();
    let pauses = 0;
    await candidate(dataDir, () => ++pauses === 5 && release());
    expect(pauses).toBe(5);
  });

  test('does not delay the successor of a killed host', async () => {
    const { dataDir, claim } = await host();
    claim?.stopListening();
    writeFileSync(socketPath(dataDir), '');
    expect(await candidate(dataDir)).toBe(0);
  });

  test.each([false, true])('is lost to a successor while the host is frozen (which has gone: %s)', async (isGone) => {
    const { dataDir, clock, events, release } = await host();
    rmSync(socketPath(dataDir));
    expect(await candidate(dataDir)).toBe(2500);
    const successor = await host(dataDir);
    if (isGone) successor.release();
    await clock.advance(5000);
    release();
    expect([events, readdirSync(dataDir).includes('socket')]).toEqual([['lost'], !isGone]);
  });

  test('leaves a replaced directory alone', async () => {
    const { dataDir, clock, events, release } = await host();
    rmSync(dataDir, { recursive: true });
    mkdirSync(dataDir);
    await clock.advance(5000);
    release();
    expect([events, readdirSync(dataDir)]).toEqual([[], []]);
  });
});
