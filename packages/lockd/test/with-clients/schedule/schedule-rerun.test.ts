import type { LockClient, Period, RerunOptions, ScheduleOptions, Tick } from '@lockd/client';
import { unfinishedTickOf } from '@lockd/client/schedule-format';
import { describe, expect, test } from 'vitest';
import { scheduleOf } from '../../../src/explain/schedule-report.ts';
import { readUnfinished } from '../../../src/explain/unfinished-state.ts';
import { explainUnfinished } from '../../../src/explain/unfinished-text.ts';
import { id, range, shutDown } from '../each/each-fixture.ts';
import { DAILY, MINUTELY, PREFIX, setUp } from './schedule-fixture.ts';

const FIRST = new Date('2027-03-01T03:00:00Z');
const WAIT = { wait: '1m' } as const;

/** The first tick has failed for the items 1 and 2, which stay in `broken`. */
async function failedTick(pattern = DAILY, options: ScheduleOptions = {}, key?: string) {
  const scene = await setUp();
  const { cluster } = scene;
  const broken = new Set([1, 2]);
  const done: string[] = [];
  const work = { ms: 10 };
  const startOn = (client: LockClient) =>
    scene.schedule(
      client,
      pattern,
      ({ each, scheduledAt }) =>
        each('send', range(4), { id, ...(key && { key, keep: '7d' }) }, async (item) => {
          await cluster.sleep(work.ms);
          if (broken.has(item)) throw Object.assign(new Error('secret'), { code: 'E402' });
          done.push(`${scheduledAt.toISOString().slice(8, 16)} ${item}`);
        }),
      options,
    );
  const job = startOn(scene.a);
  await cluster.advance('4s');
  done.length = 0;
  const operator = await scene.connect({ prefix: '', sessionTtl: '1h' });
  const name = `${PREFIX}job`;
  const rerun = (given: RerunOptions = WAIT) => cluster.advanceUntil(operator.rerunSchedule(name, given));
  const row = async () => (await operator.listSchedules())[0];
  const why = async () => {
    const [info, nowMs] = [await operator.inspect(name), cluster.date.getTime()];
    const report = scheduleOf(info, nowMs);
    const state = report && (await readUnfinished(info, report, await row(), operator, nowMs));
    return { ...state, text: state && explainUnfinished(info.name, state, nowMs, String).join('\n') };
  };
  return { ...scene, broken, done, work, job, startOn, operator, name, rerun, row, why };
}

test('a failed tick names its items without their messages, and a rerun finishes only those', async () => {
  const { broken, done, rerun, row, why } = await failedTick();
  expect(await row()).toMatchObject({ state: 'failed', unfinished: [FIRST.getTime()] });
  const { text } = await why();
  expect(text).toContain(
    '--tick 2027-03-01T03:00:00.000Z runs the rest.\n  send: 2 failed with Error (code E402): 1, 2',
  );
  expect(text).not.toContain('secret');
  broken.clear();
  expect(await rerun()).toEqual({ scheduledAt: FIRST, outcome: 'succeeded' });
  expect(done).toEqual(['01T03:00 1', '01T03:00 2']);
  expect([await row(), (await why()).text]).toMatchObject([{ state: 'ok', unfinished: [] }, '']);
});

test('a rerun that fails is an outcome and a warning, and names the items that are left', async () => {
  const { broken, errors, rerun, warnings, why } = await failedTick();
  broken.delete(1);
  expect(await rerun()).toMatchObject({ outcome: 'failed', error: { code: 'E402' } });
  expect([errors.length, warnings().at(-1)]).toEqual([1, expect.stringContaining('the rerun of the tick')]);
  expect((await why()).text).toMatch(/1 failed with Error \(code E402\): 2$/m);
});

test('a request whose session is lost before its write is not written with that session’s handle', async () => {
  const { cluster, b, lag, cutOff, operator } = await failedTick();
  lag(b, 100);
  const request = b.rerunSchedule('job').catch((error: unknown) => error);
  while ((await operator.inspect(`${PREFIX}lockd:rerun-requests`)).holderCount === 0) await cluster.advance(20);
  await cluster.advance(120);
  const reconnect = cutOff(b);
  await cluster.advance('6s');
  reconnect();
  expect(await cluster.advanceUntil(request)).toMatchObject({ code: 'LOCKD_LOST' });
});

describe('after many later ticks have succeeded', () => {
  const later = async () => {
    const scene = await failedTick(MINUTELY);
    scene.broken.clear();
    await scene.cluster.advance('15m');
    scene.done.length = 0;
    return scene;
  };

  test('the failed one is still listed, is the default, and then never runs again without force and its time', async () => {
    const { cluster, done, starts, rerun, row, why } = await later();
    const before = await row();
    expect([before, (await why()).text]).toMatchObject([
      { state: 'ok', unfinished: [FIRST.getTime()] },
      expect.stringContaining('1, 2'),
    ]);
    expect(await rerun()).toEqual({ scheduledAt: FIRST, outcome: 'succeeded' });
    expect(done).toEqual(['01T03:00 1', '01T03:00 2']);
    expect(await row()).toMatchObject({ lastSuccess: before?.lastSuccess, unfinished: [] });
    expect(await why()).toMatchObject({ madeUp: [FIRST.getTime()], text: '' });
    await cluster.advance('15m');
    for (const options of [WAIT, { ...WAIT, scheduledAt: FIRST }])
      await expect(rerun(options)).rejects.toMatchObject({ code: 'LOCKD_CONFLICT' });
    await expect(rerun({ ...WAIT, force: true })).rejects.toMatchObject({
      code: 'LOCKD_CONFLICT',
      message: expect.stringMatching(/2027-03-01T03:30:00.000Z.*2027-03-01T03:00:00.000Z.*`scheduledAt`/),
    });
    expect((await rerun({ ...WAIT, scheduledAt: FIRST, force: true })).outcome).toBe('succeeded');
    expect([
      starts.filter((tick) => tick === '01T03:00').length,
      done.filter((line) => line.startsWith('01T03:00')).length,
    ]).toEqual([3, 2]);
  });

  test('a success by runNow() is not forgotten', async () => {
    const { cluster, broken, job, rerun, row } = await failedTick(MINUTELY);
    broken.clear();
    await cluster.advanceUntil(job.runNow());
    await cluster.advance('15m');
    expect((await row())?.unfinished).toEqual([]);
    await expect(rerun({ scheduledAt: FIRST })).rejects.toMatchObject({ code: 'LOCKD_CONFLICT' });
  });
});

test('a later tick that runs the step under the same key takes the failure over', async () => {
  const { cluster, broken, row } = await failedTick(MINUTELY, {}, 'march');
  broken.clear();
  await cluster.advance('1m');
  expect(await row()).toMatchObject({ state: 'ok', unfinished: [] });
});

test('a tick that a later one has taken over is listed again if its rerun fails', async () => {
  const { a, cluster, schedule } = await setUp();
  let items = [0];
  schedule(a, MINUTELY, ({ each, scheduledAt }) =>
    each('bill', items, { id, key: 'march', keep: '62d' }, () => {
      if (scheduledAt.getTime() === FIRST.getTime()) throw new Error('failed');
    }),
  );
  const unfinished = async () => (await a.listSchedules())[0]?.unfinished;
  await cluster.advance('70s');
  expect(await unfinished()).toEqual([]);
  items = [0, 1];
  expect(await cluster.advanceUntil(a.rerunSchedule('job', WAIT))).toMatchObject({ outcome: 'failed' });
  expect(await unfinished()).toEqual([FIRST.getTime()]);
});

test('force without a tick repeats the latest tick, if that is the one that has failed', async () => {
  const { broken, rerun } = await failedTick();
  broken.clear();
  await rerun();
  expect(await rerun({ ...WAIT, force: true })).toEqual({ scheduledAt: FIRST, outcome: 'succeeded' });
});

describe('a later tick with the same key', () => {
  const fail = (): never => {
    throw new Error('failed');
  };

  test.each<[what: string, lists: (() => string[])[], isListed: boolean]>([
    ['has all failed items', [() => ['a', 'ü/1', 'b'], () => ['ü/1', 'b', 'c']], false],
    ['has other items', [() => ['a', 'b'], () => ['c']], true],
    ['lacks one failed item', [() => ['a', 'b'], () => ['b']], true],
    ['follows a list that has failed', [fail, () => ['c']], true],
  ])('takes a failure over only if its list has the failed items (it %s)', async (_, lists, isListed) => {
    const { a, cluster, schedule } = await setUp();
    schedule(a, MINUTELY, ({ each, scheduledAt }) => {
      const minute = scheduledAt.getUTCMinutes();
      function* list(): Generator<string> {
        yield* lists[minute]!();
      }
      return each('bill', list(), { id: String, key: 'march', keep: '62d' }, (item) => {
        if (minute === 0 && (item !== 'a' || isListed)) fail();
      });
    });
    await cluster.advance('70s');
    expect((await a.listSchedules())[0]?.unfinished).toEqual(isListed ? [FIRST.getTime()] : []);
  });
});

describe('a tick whose records expire after 20 s, and whose `keep` is then raised', () => {
  async function raised(stepCount = 1) {
    const { a, cluster, schedule } = await setUp();
    const state = { keep: '20s' as Period, isDown: true, itemMs: 0, charged: [] as number[] };
    const body = async ({ each }: Tick) => {
      for (const step of range(stepCount - 1)) await each(`empty ${step}`, [], { id, keep: state.keep }, () => {});
      await each('charge', range(3), { id, keep: state.keep }, async (item) => {
        if (item === 1 && state.isDown) throw new Error('down');
        await cluster.sleep(state.itemMs);
        state.charged.push(item);
      });
    };
    const job = schedule(a, DAILY, body);
    await cluster.advance('4s');
    state.keep = '7d';
    const rerun = (options?: RerunOptions) => cluster.advanceUntil(a.rerunSchedule('job', { ...WAIT, ...options }));
    return { cluster, state, rerun, job, restart: () => schedule(a, DAILY, body) };
  }
  const REFUSED = { code: 'LOCKD_CONFLICT', message: expect.stringContaining('until 2027-03-01T03:00:20.000Z') };

  test.each([1, 31])('is refused after that time, and runs with force (%i steps)', async (stepCount) => {
    const { cluster, state, rerun } = await raised(stepCount);
    await cluster.advance('30s');
    state.isDown = false;
    await expect(rerun()).rejects.toMatchObject(REFUSED);
    expect(state.charged).toEqual([0, 2]);
    expect(await rerun({ force: true, scheduledAt: FIRST })).toMatchObject({ outcome: 'succeeded' });
  });

  test('keeps that time through a rerun that fails', async () => {
    const { cluster, rerun } = await raised();
    expect(await rerun()).toMatchObject({ outcome: 'failed' });
    await cluster.advance('30s');
    await expect(rerun()).rejects.toMatchObject(REFUSED);
  });

  test('repeats no item for a request that an instance takes only after that time', async () => {
    const { cluster, state, rerun, job, restart } = await raised();
    await cluster.advanceUntil(job.stop());
    expect(await rerun({ wait: 0 })).toMatchObject({ outcome: 'pending' });
    await cluster.advance('30s');
    state.isDown = false;
    restart();
    await cluster.advance('5s');
    expect(state.charged).toEqual([0, 2]);
  });

  test('repeats no item in a rerun that outlasts that time', async () => {
    const { state, rerun } = await raised();
    Object.assign(state, { isDown: false, itemMs: 30_000 });
    expect(await rerun()).toMatchObject({ outcome: 'failed', error: { code: 'LOCKD_WAIT_TIMEOUT' } });
    expect(state.charged).toEqual([0, 2, 1]);
  });
});

test('a request waits for an instance, and outlasts its requester, a deploy and a failover', async () => {
  const { cluster, a, b, broken, done, work, connect, startOn, name, rerun, why } = await failedTick();
  await cluster.advanceUntil(a.close());
  broken.clear();
  work.ms = 1000;
  const requester = await connect({ prefix: '' });
  expect((await requester.rerunSchedule(name)).outcome).toBe('pending');
  await cluster.advanceUntil(requester.close());
  expect((await why()).text).toContain('waits for an instance to start it');
  startOn(b);
  await cluster.advance(500);
  expect((await why()).text).toContain('is running');
  await cluster.advanceUntil(b.close({ drain: '5s' }));
  await cluster.killLeader();
  expect([done.length, (await cluster.advanceUntil(why())).text]).toEqual([1, expect.stringContaining('to resume it')]);
  const joined = rerun();
  startOn(await connect());
  expect([(await joined).outcome, done]).toEqual(['succeeded', ['01T03:00 1', '01T03:00 2']]);
});

test('createShutdown lets the running item of a rerun finish, and the next instance runs the rest', async () => {
  const { cluster, a, b, broken, done, work, startOn, operator, name, rerun } = await failedTick();
  broken.clear();
  work.ms = 1000;
  await operator.rerunSchedule(name);
  await shutDown(cluster, a, 500);
  expect(done).toEqual(['01T03:00 1']);
  const joined = rerun();
  startOn(b);
  expect([(await joined).outcome, done]).toEqual(['succeeded', ['01T03:00 1', '01T03:00 2']]);
});

test('a request that no instance takes expires, and a late instance does not run it', async () => {
  const { cluster, a, b, starts, startOn, rerun } = await failedTick();
  await cluster.advanceUntil(a.close());
  const outcome = rerun({ wait: Number.POSITIVE_INFINITY });
  await cluster.advance('1s');
  await cluster.setDate('2027-03-01T04:30:00Z');
  expect((await outcome).outcome).toBe('expired');
  startOn(b);
  await cluster.advance('10s');
  expect(starts).toHaveLength(1);
});

test('a request that crashes two instances ends', async () => {
  const { cluster, a, b, work, starts, connect, cutOff, startOn, rerun } = await failedTick();
  work.ms = 60_000;
  await rerun({});
  await cluster.advance('1s');
  startOn(b);
  cutOff(a);
  await cluster.advance('8s');
  cutOff(b);
  startOn(await connect());
  expect([(await rerun()).outcome, starts.length]).toEqual(['crashed', 3]);
});

test('an unreferenced client takes a request within a minute', async () => {
  const { a, broken, rerun } = await failedTick();
  a.unref();
  broken.clear();
  expect((await rerun({ wait: '70s' })).outcome).toBe('succeeded');
});

test('wrong requests are refused, and store nothing', async () => {
  const { cluster, b, operator, name, rerun, starts } = await failedTick();
  const refusal = (call: Promise<unknown>) => call.then(String, ({ code }: { code: string }) => code);
  expect(await refusal(operator.rerunSchedule('job'))).toBe('LOCKD_INVALID');
  expect(await refusal(rerun({ scheduledAt: '2027-03-01' as never }))).toBe('LOCKD_INVALID');
  expect(await refusal(rerun({ scheduledAt: new Date('2027-02-01T03:00:00Z'), force: true }))).toBe('LOCKD_CONFLICT');
  expect(await refusal(rerun({ signal: AbortSignal.abort({ code: 'mine' }) }))).toBe('mine');
  await b.pauseSchedule('job', { for: '1h' });
  expect(await refusal(rerun())).toBe('LOCKD_CONFLICT');
  await operator.resumeSchedule(name);
  await cluster.advance('10s');
  expect(starts).toHaveLength(1);
});

test('an abort ends the wait, and leaves the request', async () => {
  const { cluster, broken, done, work, operator, name } = await failedTick();
  broken.clear();
  work.ms = 1000;
  const controller = new AbortController();
  const call = operator.rerunSchedule(name, { ...WAIT, signal: controller.signal }).catch(String);
  await cluster.advance(500);
  controller.abort('mine');
  expect(await call).toBe('mine');
  await cluster.advance('3s');
  expect(done).toHaveLength(2);
});

describe('a rerun whose steps differ from those of the failed run', () => {
  /** A step is its name, and perhaps a space and its key. The first tick has failed in item 1 of the last one. */
  async function failedIn(first: readonly string[]) {
    const { a, cluster, schedule, warnings } = await setUp();
    const job = { steps: first, broken: first.at(-1) };
    const done: string[] = [];
    schedule(a, DAILY, async ({ each }) => {
      for (const text of job.steps) {
        const [step = '', key] = text.split(' ');
        await each(step, range(2), { id, ...(key && { key, keep: '7d' }) }, (item) => {
          if (text === job.broken && item === 1) throw new Error('declined');
          done.push(`${text} ${item}`);
        });
      }
    });
    await cluster.advance('4s');
    done.length = 0;
    job.broken = undefined;
    const rerun = (steps: readonly string[], force = false) => {
      job.steps = steps;
      return cluster.advanceUntil(a.rerunSchedule('job', { ...WAIT, force }));
    };
    return { job, done, rerun, warnings };
  }
  const REFUSED = { outcome: 'failed', error: { code: 'LOCKD_CONFLICT' } };

  test.each([
    [['charge'], ['bill']],
    [['charge'], ['charge march']],
    [['charge march'], ['charge april']],
    [
      ['charge', 'send'],
      ['bill', 'send'],
    ],
    [
      ['charge', 'send'],
      ['charge', 'mail'],
    ],
  ])('repeats no item if %j has become %j, and finishes once that is undone', async (first, changed) => {
    const { done, rerun, warnings } = await failedIn(first);
    expect([await rerun(changed), await rerun(changed), done]).toMatchObject([REFUSED, REFUSED, []]);
    expect(warnings().at(-1)).toContain('could repeat its finished items');
    expect([(await rerun(first)).outcome, done]).toEqual(['succeeded', [`${first.at(-1)} 1`]]);
  });

  test.each([
    [['charge'], ['charge', 'send'], ['charge 1', 'send 0', 'send 1']],
    [['charge a', 'charge b', 'charge c'], ['charge b', 'charge c'], ['charge c 1']],
  ])('runs if %j has become %j', async (first, changed, expected) => {
    const { done, rerun } = await failedIn(first);
    expect([(await rerun(changed)).outcome, done]).toEqual(['succeeded', expected]);
  });

  test('runs a new step with force', async () => {
    const { done, rerun } = await failedIn(['charge']);
    expect((await rerun(['check', 'charge'], true)).outcome).toBe('succeeded');
    expect(done).toEqual(['check 0', 'check 1', 'charge 1']);
  });

  test('keeps to the steps of a forced rerun that has failed', async () => {
    const { job, done, rerun } = await failedIn(['charge']);
    job.broken = 'bill';
    expect((await rerun(['bill'], true)).outcome).toBe('failed');
    job.broken = undefined;
    expect([await rerun(['charge']), await rerun(['bill'])]).toMatchObject([REFUSED, { outcome: 'succeeded' }]);
    expect(done).toEqual(['bill 0', 'bill 1']);
  });

  test('runs a step that the failure has kept from running, although a `finally` block had one', async () => {
    const { a, cluster, schedule } = await setUp();
    const done: string[] = [];
    let isBroken = true;
    schedule(a, DAILY, async ({ each }) => {
      const step = (name: string) =>
        each(name, [0], { id }, () =>
          isBroken && name === 'charge' ? Promise.reject(new Error('no')) : done.push(name),
        );
      await step('charge')
        .then(() => step('send'))
        .finally(() => step('clean'));
    });
    await cluster.advance('4s');
    isBroken = false;
    expect((await cluster.advanceUntil(a.rerunSchedule('job', WAIT))).outcome).toBe('succeeded');
    expect(done).toEqual(['clean', 'charge', 'send']);
  });

  test('knows the steps of all attempts of the function', async () => {
    const { a, cluster, schedule } = await setUp();
    const attempts = [['charge', 'send'], ['charge'], ['charge', 'mail']];
    const body = async ({ each }: Tick) => {
      for (const step of attempts.shift() ?? []) await each(step, [0], { id }, () => {});
      if (attempts.length > 0) throw new Error('no summary');
    };
    schedule(a, DAILY, body, { retry: { attempts: 2, delay: '1s' } });
    await cluster.advance('6s');
    expect(await cluster.advanceUntil(a.rerunSchedule('job', WAIT))).toMatchObject(REFUSED);
  });

  test('is checked for up to 30 steps, and finishes a run that had more', async () => {
    const steps = (count: number) => range(count).map((at) => `step${at}`);
    expect(await (await failedIn(steps(30))).rerun(['new', ...steps(30)])).toMatchObject(REFUSED);
    const { done, rerun } = await failedIn(steps(31));
    expect([(await rerun(steps(31))).outcome, done]).toEqual(['succeeded', ['step30 1']]);
  });
});

describe('an older tick', () => {
  const fail = (code: string): never => {
    throw Object.assign(new Error('failed'), { code });
  };
  const secondOf = (date: Date) => (date.getTime() - FIRST.getTime()) / 1000;
  async function everyTenSeconds(body: (tick: Tick) => unknown) {
    const { cluster, a, schedule } = await setUp();
    schedule(a, '*/10 * * * * *', body);
    const rerun = (second = 0) =>
      cluster.advanceUntil(a.rerunSchedule('job', { ...WAIT, scheduledAt: new Date(FIRST.getTime() + 1000 * second) }));
    const unfinished = async () => (await a.listSchedules())[0]?.unfinished?.map((tick) => secondOf(new Date(tick)));
    return { cluster, rerun, unfinished };
  }

  test('with a key is refused once the records of that key’s first tick have expired', async () => {
    const charges: string[] = [];
    const { cluster, rerun, unfinished } = await everyTenSeconds(({ each, scheduledAt }) => {
      const key = String(Math.floor(secondOf(scheduledAt) / 60));
      return each('charge', range(3), { id, key, keep: '124s' }, (item) =>
        key === '0' && item === 1 ? fail('E402') : charges.push(`${key} ${item}`),
      );
    });
    await cluster.advance('100s');
    expect([await unfinished(), await rerun(50)]).toMatchObject([[50], { error: { code: 'E402' } }]);
    await cluster.advance('40s');
    expect(await unfinished()).toEqual([]);
    await expect(rerun(50)).rejects.toMatchObject({ code: 'LOCKD_CONFLICT' });
    expect(charges).toEqual([...new Set(charges)]);
  });

  test('can be run again after any number of failed reruns', async () => {
    const { cluster, rerun } = await everyTenSeconds(({ each, scheduledAt }) =>
      each('charge', range(4), { id }, (item) => secondOf(scheduledAt) === 0 && fail(`E${item}`)),
    );
    await cluster.advance('150s');
    for (let count = 0; count < 8; count++) expect(await rerun()).toMatchObject({ outcome: 'failed' });
  });

  test('keeps its items and its time limit after a rerun that fails before its step', async () => {
    let isDown = false;
    const { a, cluster, schedule } = await setUp();
    schedule(a, MINUTELY, ({ each }) =>
      isDown ? fail('E503') : each('charge', range(2), { id, keep: '62d' }, (item) => item === 1 && fail('E402')),
    );
    await cluster.advance('4s');
    const latch = async () => (await a.inspect(`job/lockd:unfinished/${FIRST.toISOString()}`)).latch;
    const before = unfinishedTickOf((await latch())?.keys ?? []);
    isDown = true;
    expect(await cluster.advanceUntil(a.rerunSchedule('job', WAIT))).toMatchObject({ error: { code: 'E503' } });
    expect(unfinishedTickOf((await latch())?.keys ?? [])).toEqual({
      ...before,
      until: FIRST.getTime() + 62 * 86_400_000,
    });
    expect((await latch())?.restMs).toBeGreaterThan(61 * 86_400_000);
  });

  test('of a batch counts as one, even if it has failed before its first step', async () => {
    const { a, cluster, schedule } = await setUp();
    schedule(a, MINUTELY, ({ each, scheduledAt }) =>
      secondOf(scheduledAt) === 60 ? fail('E503') : each('charge', range(1), { id }, () => {}),
    );
    await cluster.advance('70s');
    const { latch } = await a.inspect('job/lockd:unfinished/2027-03-01T03:01:00.000Z');
    expect(unfinishedTickOf(latch?.keys ?? [])).toMatchObject({ hasSteps: true, error: { code: 'E503' } });
  });
});
