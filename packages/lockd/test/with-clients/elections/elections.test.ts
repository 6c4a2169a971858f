import { once } from 'node:events';
import type { HeldLock, LockClient } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { ignore, like, range } from '../each/each-fixture.ts';
import { setUp } from '../schedule/schedule-fixture.ts';

const broken = new Error('connect ECONNREFUSED');
const fail = (): Promise<never> => Promise.reject(broken);

describe('a leader that throws', () => {
  test('becomes a candidate again after a delay that doubles up to 30 s, and that a long term resets', async () => {
    const { cluster, a } = await setUp();
    const starts: number[] = [];
    const errors: unknown[] = [];
    void a.election('outbox').run({ onError: (error) => errors.push(error) }, async () => {
      if (starts.push(cluster.date.getTime()) === 8) await cluster.sleep('30s');
      throw broken;
    });
    await cluster.advance('126s');
    const seconds = starts.slice(1).map((ms, at) => Math.round((ms - (starts[at] as number)) / 1000));
    expect(seconds).toEqual([1, 2, 4, 8, 16, 30, 30, 31, 2]);
    expect(errors).toEqual(starts.map(() => broken));
  });

  test('without onError warns of the first errors, and later of their number', async () => {
    const { cluster, a, warnings } = await setUp();
    void a.election('outbox').run(fail);
    await cluster.advance('5m');
    const first = /^LOCKD_UNHANDLED_ERROR .*"outbox".*`onError`.*ECONNREFUSED/s;
    expect(warnings()).toEqual(like(first, first, first));
    await cluster.advance('30m');
    expect(warnings().length).toBeGreaterThan(3);
  });

  test('ends its delay at close(), and when the signal of run() aborts', async () => {
    const { cluster, a, b } = await setUp();
    const stop = new AbortController();
    const closed = a.election('one').run({ onError: ignore }, fail);
    const withdrawn = b.election('two').run({ onError: ignore, signal: stop.signal }, fail);
    await cluster.advance('40s');
    stop.abort(new Error('withdrawn'));
    void a.close();
    await expect(withdrawn).rejects.toBe(stop.signal.reason);
    await expect(closed).resolves.toBeUndefined();
  });

  test('does not record a job that has stopped at the end of the term', async () => {
    const { cluster, a, b } = await setUp();
    let [terms, sent] = [0, 0];
    for (const locks of [a, b])
      void locks.election('orders').run({ onError: ignore }, async ({ signal }) => {
        const send = () => cluster.sleep('1s').then(() => void (signal.aborted || sent++));
        const job = locks.once('mail', { key: 'a', keep: '1d' }, send).catch(ignore);
        await cluster.sleep(100);
        if (++terms === 1) throw broken;
        await job;
        await cluster.sleep('1m');
      });
    await cluster.advance('10s');
    expect(sent).toBe(1);
  });
});

test.each<[string, (term: HeldLock, locks: LockClient) => unknown]>([
  ['returns', ignore],
  ['throws', fail],
  ['releases its term', (term) => term.release()],
  [
    'throws while a job is pending',
    (_, locks) => Promise.all([locks.once('job', { key: 'a', keep: '1d' }, ignore), fail()]),
  ],
])('if a leader %s, its signal aborts before the next one starts', async (_, end) => {
  const { cluster, connect } = await setUp();
  const events: string[] = [];
  for (const number of range(2)) {
    const locks = await connect();
    void locks.election('orders').run({ onError: ignore }, async (term) => {
      events.push(`start ${number}`);
      term.signal.addEventListener('abort', () => events.push(`${term.signal.reason.reason} ${number}`));
      await cluster.sleep(number === 0 ? '1s' : '1m');
      await end(term, locks);
    });
  }
  await cluster.advance('3s');
  expect(events).toEqual(['start 0', 'resigned 0', 'start 1']);
});

test('an onError that is no function is refused', async () => {
  const { a } = await setUp();
  await expect(a.election('a').run({ onError: 'log' as never }, ignore)).rejects.toMatchObject({
    code: 'LOCKD_INVALID',
  });
});

describe('an election has one leader', () => {
  test.each([
    { mode: 'shared' },
    { steal: true },
    { steal: '5s' },
    { maxHold: '1s' },
    { minHold: '1s' },
    { timeout: 1 },
  ])('because %j is refused', async (options) => {
    const { a } = await setUp();
    await expect(a.election('poller').run(options as never, fail)).rejects.toThrow('`election.run` has no option');
  });

  test('because a function that returns without having read its signal is refused', async () => {
    const { a } = await setUp();
    await expect(a.election('poller').run(() => 'started')).rejects.toMatchObject({
      code: 'LOCKD_INVALID',
      outcome: 'unknown',
      message: expect.stringMatching(/has returned, so another instance may lead/),
    });
  });

  test('if a function that follows its signal returns before close(), which only warns', async () => {
    const { a, warnings } = await setUp();
    const signal = await a.election('poller').run((term) => term.signal);
    expect([signal.aborted, warnings()]).toEqual([true, like(/^LOCKD_LEADER_RETURNED /)]);
  });

  test('whose successor waits for its `lockDelay`', async () => {
    const { cluster, a, b, cutOff } = await setUp();
    const elections = [a, b].map((locks) => locks.election('poller'));
    for (const election of elections) void election.run({ lockDelay: '20s' }, ({ signal }) => once(signal, 'abort'));
    await cluster.advance('1s');
    cutOff(a);
    await cluster.advance('20s');
    expect(elections.map(({ isLeader }) => isLeader)).toEqual([false, false]);
    await cluster.advance('6s');
    expect(elections.map(({ isLeader }) => isLeader)).toEqual([false, true]);
  });

  test('that can take the lock in which its candidacy began, with `background`', async () => {
    const { cluster, a } = await setUp();
    let running: Promise<string> | undefined;
    const started = a.withLock('poller', () => {
      running = a.election('poller').run({ background: true }, (term) => term.release().then(() => 'has led'));
      return cluster.sleep('5s');
    });
    await cluster.advanceUntil(started);
    expect(await cluster.advanceUntil(Promise.resolve(running))).toBe('has led');
  });
});
