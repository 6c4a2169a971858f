import { connect } from '@lockd/client';
import type { LockHistory } from '@lockd/client/protocol';
import { Release } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { lockdOrThrow } from '../../src/cluster/lockd-cli.ts';
import { withRealCluster } from '../support/real-cluster.ts';

test('a client of the last release whose session an operator ends is notified of its lost lock before the next holder gets it, and opens a new session', async () => {
  const release = new Release();
  onTestFinished(() => release.remove());
  await withRealCluster(async ({ endpoints }) => {
    const lockd = (...args: string[]): Promise<unknown> => lockdOrThrow(...args, '--endpoints', endpoints.join());
    await using other = await connect({ endpoints });
    await using victim = await (await release.client()).connect({ endpoints, sessionTtl: '8s' });
    const { signal, session } = await victim.acquire('job');
    const reasonAtGrant = other.acquire('job').then((): unknown => signal.reason);
    const ended = await lockd('sessions', 'end', String(session));
    expect(ended).toMatchObject({ ok: true, held: 1, identity: { address: '127.0.0.1' } });
    expect(await reasonAtGrant).toMatchObject({ reason: 'session-ended' });
    expect((await victim.acquire('anew')).session).not.toBe(session);
    const { holds } = (await lockd('history', 'job')) as LockHistory;
    expect(holds).toMatchObject([{ session, cause: 'session-ended' }]);
  });
}, 240_000);
