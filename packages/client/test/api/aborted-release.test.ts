import { describe, expect, test } from 'vitest';
import { connected, outcome, soon } from '../support/setup.ts';

async function open() {
  const errors: unknown[] = [];
  return { ...(await connected({ onReleaseError: (error) => errors.push(error) })), errors };
}

describe.each(['before', 'just after'])('if the signal aborts %s the call', (when) => {
  function aborted(release: (options: { readonly signal: AbortSignal }) => Promise<unknown>) {
    const controller = new AbortController();
    if (when === 'before') controller.abort('enough');
    const result = outcome(release({ signal: controller.signal }));
    controller.abort('enough');
    return result;
  }

  test('release() rejects with the reason and frees the lock, and only the next release() resolves', async () => {
    const { world, cluster, client, errors } = await open();
    const lock = await soon(world, client.acquire('a'));
    const results = [1, 2].map(() => aborted((options) => lock.release(options)));
    await world.settle();
    expect([results, cluster.holder('a')]).toMatchObject([[{ error: 'enough' }, { error: 'enough' }], undefined]);
    await lock.release();
    await expect(lock.release()).rejects.toMatchObject({ code: 'LOCKD_NOT_HELD' });
    expect([cluster.sent('release').length, errors]).toEqual([1, []]);
  });

  test.each(['the next release()', 'onReleaseError'])('a loss that release() finds goes to %s', async (receiver) => {
    const { world, cluster, client, errors } = await open();
    const lock = await soon(world, client.acquire('a'));
    cluster.drop(lock.session, lock.handle);
    aborted((options) => lock.release(options));
    const next = receiver === 'onReleaseError' ? [] : [outcome(lock.release())];
    await world.settle();
    expect([...next.map(({ error }) => error), ...errors]).toMatchObject([{ code: 'LOCKD_LOST' }]);
  });

  test('a release() with invalid options releases nothing', async () => {
    const { world, client } = await open();
    const lock = await soon(world, client.acquire('a'));
    const result = aborted((options) => lock.release({ ...options, timeout: -1 }));
    await world.settle();
    expect([result.error, lock.held]).toMatchObject([{ code: 'LOCKD_INVALID' }, true]);
  });

  test('withLock waits for that release, but only for releaseTimeout', async () => {
    const { world, cluster, client } = await connected({ releaseTimeout: 500 });
    const run = (isDeaf: boolean) =>
      outcome(
        client.withLock('a', (lock) => {
          cluster.isDeaf = isDeaf;
          aborted((options) => lock.release(options));
        }),
      );
    const answered = run(false);
    await world.advance(100);
    const unanswered = run(true);
    await world.advance(400);
    expect([answered.state, unanswered.state]).toEqual(['fulfilled', 'pending']);
    await world.advance(200);
    expect(unanswered.state).toBe('fulfilled');
  });

  test('keyed.release() rejects with the reason and frees the lock, even if the client closes at once', async () => {
    const { world, cluster, client } = await open();
    const { key } = await soon(world, client.keyed.acquire('a', { lease: '1m' }));
    const result = aborted((options) => client.keyed.release('a', key, options));
    await soon(world, client.close());
    expect([result.error, cluster.holder('a')]).toEqual(['enough', undefined]);
  });

  test.each(['at once', 'later'])('only the next keyed.release(), made %s, resolves with true', async (next) => {
    const { world, client } = await open();
    const { key } = await soon(world, client.keyed.acquire('a', { lease: '1m' }));
    aborted((options) => client.keyed.release('a', key, options));
    if (next === 'later') await world.settle();
    const release = () => soon(world, client.keyed.release('a', key));
    expect([await release(), await release()]).toEqual([true, false]);
  });

  test('a keyed.release() that then times out is reported to onReleaseError', async () => {
    const { world, cluster, client, errors } = await open();
    const { key } = await soon(world, client.keyed.acquire('a', { lease: '1m' }));
    cluster.isDeaf = true;
    aborted((options) => client.keyed.release('a', key, { ...options, timeout: 500 }));
    await world.advance(600);
    expect(errors).toMatchObject([{ code: 'LOCKD_NO_QUORUM' }]);
  });
});
