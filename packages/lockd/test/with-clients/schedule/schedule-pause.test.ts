import { LIMITS } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { failTick } from '../../../src/cli/commands/fail-tick.ts';
import { DAILY, MINUTELY, PREFIX, setUp, untilAborted } from './schedule-fixture.ts';

const THOROUGH = { tags: 'thorough' };

/** Adds an operator, and a check that nothing was reported. */
async function open() {
  const scene = await setUp();
  const { cluster, errors, warnings } = scene;
  const operator = await scene.connect();
  const row = async () => (await cluster.advanceUntil(operator.listSchedules()))[0];
  const pause = (seconds: number) =>
    cluster.advanceUntil(operator.pauseSchedule('job', { for: `${seconds}s`, metadata: { by: 'ops' } }));
  const expectQuiet = async (): Promise<void> => {
    expect([errors, warnings(), (await row())?.state]).toEqual([[], [], 'ok']);
  };
  return { ...scene, operator, row, pause, expectQuiet };
}

test('a pause waits for the run, outlasts a failover and a deploy, and skips exactly its ticks', THOROUGH, async () => {
  const { cluster, a, b, schedule, starts, states, row, pause, expectQuiet } = await open();
  schedule(a, MINUTELY, () => cluster.sleep('5s'));
  await cluster.advance('3s');
  const until = await pause(140);
  expect(until).toEqual(new Date('2027-03-01T03:02:25Z'));
  await cluster.killLeader();
  await cluster.advanceUntil(a.close());
  await cluster.advance('125s');
  schedule(b, MINUTELY);
  expect(await row()).toMatchObject({ state: 'ok', pausedUntil: until.getTime(), pausedBy: 'ops' });
  await cluster.advance('55s');
  expect(starts).toEqual(['01T03:00', '01T03:03']);
  expect(await cluster.advanceUntil(states())).toContain('01T03:02 skipped');
  expect(await row()).not.toHaveProperty('pausedUntil');
  await expectQuiet();
});

test.each([
  ['resumeSchedule', 'waits'],
  ['resumeSchedule', 'polls'],
  ['resumeSchedule', 'is down'],
  ['unreserve', 'waits'],
] as const)('after %s, an instance that %s runs only the next tick', async (call, mode) => {
  const { cluster, a, operator, schedule, starts, pause, expectQuiet, jumpTo } = await open();
  const job = schedule(mode === 'polls' ? a.unref() : a, MINUTELY);
  await cluster.advance('3s');
  await pause(3600);
  if (mode === 'is down') await job.stop();
  await jumpTo('01T03:10:50');
  await cluster.advanceUntil<unknown>(operator[call]('job'));
  await expectQuiet();
  if (mode === 'is down') schedule(a, MINUTELY);
  await cluster.advance('10s');
  expect(starts).toEqual(['01T03:00', '01T03:11']);
  await expectQuiet();
});

test.each(['resumeSchedule', 'unreserve'] as const)(
  'a tick that is due after %s is made up',
  THOROUGH,
  async (call) => {
    const { cluster, a, operator, schedule, starts, pause } = await open();
    const job = schedule(a, DAILY);
    await cluster.advance(100);
    await pause(3600);
    await job.stop();
    await cluster.advanceUntil<unknown>(operator[call]('job'));
    await cluster.advance('10s');
    schedule(a, DAILY);
    await cluster.advance('1s');
    expect(starts).toEqual(['01T03:00']);
  },
);

test.each([
  ['before it stays skipped', '01T03:10:10', []],
  ['after it is made up', '01T03:09:50', ['01T03:10']],
])('after a resume that is killed at any step, a tick %s', async (_, time, madeUp) => {
  const outcomes = new Set<boolean>();
  for (let steps = 1; steps <= 4; steps++) {
    const { cluster, a, b, schedule, starts, pause, lag, row, jumpTo, expectQuiet } = await open();
    const job = schedule(a, MINUTELY);
    await cluster.advance('3s');
    await pause(3600);
    await job.stop();
    await jumpTo(time);
    lag(b, 100);
    void b.resumeSchedule('job');
    await cluster.advance(100 * steps - 50);
    void cluster.crash(b);
    await cluster.killLeader();
    await cluster.advance('15s');
    const isPaused = (await row())?.pausedUntil !== undefined;
    outcomes.add(isPaused);
    schedule(a, MINUTELY);
    await cluster.advance('1s');
    expect(starts.slice(1)).toEqual(isPaused ? [] : madeUp);
    await expectQuiet();
    await cluster.close();
  }
  expect(outcomes.size).toBe(2);
});

test.each([
  ['starts after its end', 59, '-20s'],
  ['starts after its end, but before the tick by its clock', 59, '-30s'],
  ['has waited for its end', 0, '-30s'],
] as const)(
  'an instance with a slow clock that %s skips the last tick of a pause',
  async (_, startSeconds, clockOffset) => {
    const { cluster, a, connect, schedule, starts, pause, expectQuiet } = await open();
    const job = schedule(a, MINUTELY);
    await cluster.advance('3s');
    await job.stop();
    await cluster.advance('20s');
    expect(await pause(55)).toEqual(new Date('2027-03-01T03:01:16Z'));
    await cluster.advance(1000 * startSeconds);
    schedule(await connect({ clockOffset }), MINUTELY);
    await cluster.advance(1000 * (135 - startSeconds));
    expect(starts).toEqual(['01T03:00', '01T03:02']);
    await expectQuiet();
  },
);

test('a resume shortly before the end of its pause takes effect at once, and does not shorten the next pause', async () => {
  const { cluster, a, operator, schedule, pause, expectQuiet } = await open();
  const seconds: number[] = [];
  schedule(a, '@every 2s', ({ scheduledAt }) => seconds.push(scheduledAt.getUTCSeconds()));
  await cluster.advance('3s');
  await pause(30);
  await cluster.advance('4s');
  await cluster.advanceUntil(operator.resumeSchedule('job'));
  await cluster.advance('2s');
  await pause(6);
  await cluster.setClockOffset(a, '-2s');
  await cluster.advance('10s');
  expect(seconds).toEqual([0, 6, 14]);
  await expectQuiet();
});

test('a schedule with the longest name can be paused and resumed', async () => {
  const { cluster, a, operator, warnings } = await open();
  const name = 'x'.repeat(LIMITS.maxNameBytes - PREFIX.length);
  const seconds: number[] = [];
  a.schedule(name, '@every 2s', ({ scheduledAt }) => seconds.push(scheduledAt.getUTCSeconds()));
  await cluster.advance('3s');
  await cluster.advanceUntil(operator.pauseSchedule(name, { for: '1h' }));
  await cluster.advance('4s');
  expect(await cluster.advanceUntil(operator.resumeSchedule(name))).toBe(true);
  await cluster.advance('2s');
  expect([seconds, warnings()]).toEqual([[0, 6], []]);
});

test('a downtime after a pause is overdue, and a gap from the end of the pause', THOROUGH, async () => {
  const { cluster, a, schedule, warnings, row, pause, jumpTo } = await open();
  const job = schedule(a, MINUTELY);
  await cluster.advance(100);
  await pause(5);
  await job.stop();
  await cluster.advance('6s');
  await jumpTo('01T03:10:10');
  expect((await row())?.state).toBe('overdue');
  schedule(a, MINUTELY);
  await cluster.advance('1s');
  expect(warnings()).toEqual([expect.stringMatching(/GAP .*T03:01:00.*T03:09:00/)]);
});

test('a reservation that outlasts its note warns of the later ticks, and is no failure', THOROUGH, async () => {
  const { cluster, a, schedule, starts, pause, errors, warnings, row, jumpTo } = await open();
  schedule(a, DAILY);
  await cluster.advance('3s');
  await pause(10);
  await jumpTo('04T12:00');
  await cluster.advance('10s');
  expect([starts, errors, (await row())?.state]).toEqual([['01T03:00'], [], 'ok']);
  expect(warnings()).toEqual([expect.stringMatching(/GAP .*02T03:00.* to .*04T03:00.*the end of its pause/)]);
});

test('a pause during a downtime does not hide the ticks that were lost before it', async () => {
  const { cluster, a, operator, schedule, warnings, pause, jumpTo } = await open();
  const job = schedule(a, MINUTELY);
  await cluster.advance('3s');
  await job.stop();
  await jumpTo('01T03:05:10');
  await pause(3600);
  await jumpTo('01T03:10:10');
  await cluster.advanceUntil(operator.resumeSchedule('job'));
  schedule(a, MINUTELY);
  await cluster.advance('1s');
  expect(warnings()).toEqual([expect.stringMatching(/GAP .*T03:01:00.* to .*T03:04:00.*before its pause/)]);
});

test.each([
  ['within', '02T03:30:00', []],
  ['beyond', '02T15:00:00', [expect.stringMatching(/GAP .*its tick \S+02T03:00.*before its pause/)]],
])('a tick that is due %s `catchUp` before a pause is reported only if it was lost', async (_, time, expected) => {
  const { cluster, a, schedule, warnings, pause, jumpTo } = await open();
  const job = schedule(a, DAILY);
  await cluster.advance('3s');
  await job.stop();
  await jumpTo(time);
  await pause(2);
  schedule(a, DAILY);
  await cluster.advance('4s');
  expect(warnings()).toEqual(expected);
});

test('a pause whose end is changed while no instance runs causes no warning', async () => {
  const { cluster, a, operator, schedule, pause, jumpTo, expectQuiet } = await open();
  const job = schedule(a, MINUTELY);
  await cluster.advance('3s');
  await pause(3600);
  await job.stop();
  await jumpTo('01T03:10:10');
  await cluster.advanceUntil(operator.resumeSchedule('job'));
  await pause(2);
  schedule(a, MINUTELY);
  await cluster.advance('4s');
  await expectQuiet();
});

test('the records of a schedule outlast its longest pause by a week', async () => {
  const { cluster, a, schedule, pause, notes } = await open();
  schedule(a, MINUTELY);
  await cluster.advance('3s');
  await pause(7 * 86_400);
  const days = (await notes()).map(({ type, restMs }) => [type, Math.round(restMs / 86_400_000)]);
  expect(Object.fromEntries(days)).toEqual({ exists: 14, paused: 14 });
});

test.each([
  ['within it', '01T03:59:30', 90, '01T04:01'],
  ['across its end', '01T06:00:30', 0, '01T06:00'],
])('an outage %s does not lengthen a pause by more than a minute', THOROUGH, async (_, back, restSeconds, first) => {
  const { cluster, a, schedule, starts, row, pause, errors } = await open();
  schedule(a, MINUTELY);
  await cluster.advance('13s');
  const until = await pause(3600);
  await cluster.killLeader();
  await cluster.killLeader();
  await cluster.setDate(`2027-03-${back}Z`);
  await cluster.restartNodes();
  if (restSeconds > 0) {
    await cluster.advance(1000 * restSeconds);
    expect([starts.length, (await row())?.pausedUntil]).toEqual([1, until.getTime() + 60_000]);
  }
  await cluster.advance('20s');
  expect([starts, errors]).toEqual([['01T03:00', first], []]);
});

test('forgetSchedule names the pause that it waited for', async () => {
  const { cluster, a, operator, schedule, pause } = await open();
  schedule(a, DAILY);
  await cluster.advance(100);
  await pause(60);
  await expect(cluster.advanceUntil(operator.forgetSchedule('job', { wait: 100 }))).rejects.toMatchObject({
    code: 'LOCKD_WAIT_TIMEOUT',
    message: expect.stringContaining('is paused: call resumeSchedule()'),
  });
});

test('an interrupted tick resumes after a pause that outlasts its retention', THOROUGH, async () => {
  const { cluster, a, b, schedule, pause, expectQuiet } = await open();
  schedule(a, '@every 2s', untilAborted);
  await cluster.advance(2500);
  await a.close();
  await pause(400);
  const ticks: string[] = [];
  schedule(b, '@every 2s', ({ scheduledAt }) => ticks.push(scheduledAt.toISOString().slice(14, 19)));
  await cluster.advance('399s');
  await expectQuiet();
  await cluster.advance('3s');
  expect(ticks).toEqual(['00:00', '06:42']);
  await expectQuiet();
});

test('of two waiting pauses one is refused, and two resumes do not abort a waiting runNow()', async () => {
  const { cluster, a, b, operator, schedule, row } = await open();
  const job = schedule(a, DAILY, ({ signal }) => cluster.sleep('3s').then(() => signal.aborted));
  await cluster.advance('3s');
  const pauses = [b, operator].map((client) =>
    client.pauseSchedule('job', { for: '1h' }).then(
      () => 'ok',
      ({ code }) => code,
    ),
  );
  expect(new Set(await cluster.advanceUntil(Promise.all(pauses)))).toEqual(new Set(['ok', 'LOCKD_CONFLICT']));
  const run = job.runNow();
  expect(
    await cluster.advanceUntil(Promise.all([b, operator].map((client) => client.resumeSchedule('job')))),
  ).toContain(true);
  expect(await cluster.advanceUntil(run)).toBe(false);
  expect(await row()).not.toHaveProperty('pausedUntil');
});

test('a pauser that is cut off at any step pauses fully or not at all', THOROUGH, async () => {
  const outcomes = new Set<boolean>();
  for (let steps = 1; steps <= 9; steps++) {
    const { cluster, a, b, operator, schedule, starts, lag, cutOff, row, expectQuiet, jumpTo } = await open();
    schedule(a, MINUTELY);
    await cluster.advance('3s');
    lag(b, 100);
    b.pauseSchedule('job', { for: '1h' }).catch(() => {});
    await cluster.advance(100 * steps - 50);
    cutOff(b);
    await cluster.advance('6s');
    const isPaused = (await row())?.pausedUntil !== undefined;
    outcomes.add(isPaused);
    await jumpTo('01T03:01:10');
    expect(await cluster.advanceUntil(operator.resumeSchedule('job'))).toBe(isPaused);
    expect(starts).toHaveLength(isPaused ? 1 : 2);
    await expectQuiet();
    await cluster.close();
  }
  expect(outcomes.size).toBe(2);
});

test('an earlier failure stays, and a pause is refused inside the job and for a name that is not listed', async () => {
  const { cluster, a, operator, schedule, errors, row, pause } = await open();
  await expect(pause(5)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  schedule(a, DAILY, () => a.pauseSchedule('job', { for: '1h' }));
  await cluster.advance('3s');
  await pause(2);
  expect([errors, await row()]).toMatchObject([[{ code: 'LOCKD_DEADLOCK' }], { state: 'failed', pausedBy: 'ops' }]);
  await cluster.advanceUntil(operator.forgetSchedule('job'));
  await expect(pause(5)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
});

test('a pause waits behind a hung run until --fail-tick, whose failure outlasts its records', THOROUGH, async () => {
  const { cluster, a, b, operator, schedule, starts, states, row } = await open();
  for (const client of [a, b]) schedule(client, '@every 2s', untilAborted);
  await cluster.advance('3s');
  const pausing = operator.pauseSchedule('job', { for: '1h' });
  await cluster.advance('3s');
  await cluster.advanceUntil(failTick(operator, 'job', { breakMs: 2000, nowMs: cluster.date.getTime() }));
  await cluster.advanceUntil(pausing);
  await cluster.advance('9m');
  expect([starts.length, await states(), await row()]).toMatchObject([1, [], { state: 'failed' }]);
});

test.each([
  [undefined, '17s', true],
  [Number.POSITIVE_INFINITY, '17s', true],
  ['12s', '17s', 'LOCKD_NO_QUORUM'],
  [0, '3s', true],
] as const)('a resume with the wait %s, whose write meets an outage of %s, ends with %s', async (wait, outage, end) => {
  const { cluster, a, connect, schedule, pause, lag, cutOff } = await open();
  const operator = await connect({ sessionTtl: '1m' });
  schedule(a, MINUTELY);
  await cluster.advance('3s');
  await pause(3600);
  lag(operator, 100);
  const resuming = operator.resumeSchedule('job', { wait }).catch(({ code }) => code);
  // Only the read has been answered.
  await cluster.advance(150);
  const reconnect = cutOff(operator);
  await cluster.advance(outage);
  reconnect();
  expect(await cluster.advanceUntil(resuming)).toBe(end);
});

test('a resume that waits for a crashed pauser outlasts an outage longer than `requestTimeout`', async () => {
  const { cluster, a, b, connect, schedule, lag, cutOff, row } = await open();
  const operator = await connect({ sessionTtl: '1m' });
  schedule(a, MINUTELY);
  await cluster.advance('3s');
  lag(b, 100);
  b.pauseSchedule('job', { for: '1h' }).catch(() => {});
  // The pauser has the lock, but no reservation yet.
  await cluster.advance(150);
  cutOff(b);
  expect(await row()).toHaveProperty('pausedUntil');
  const resuming = operator.resumeSchedule('job').catch(({ code }) => code);
  await cluster.advance(100);
  const reconnect = cutOff(operator);
  await cluster.advance('17s');
  reconnect();
  expect(await cluster.advanceUntil(resuming)).toBe(false);
});

/** Starts a resume that has read the pause, and whose session expires before its write is answered. */
async function resumeIntoOutage(lost: 'request' | 'response') {
  const scene = await open();
  const { cluster, a, b, schedule, pause, lag, blockRequests, cutOff } = scene;
  schedule(a, MINUTELY);
  await cluster.advance('3s');
  await pause(3600);
  lag(b, 100);
  const resuming = b.resumeSchedule('job').catch((error) => error);
  await cluster.advance(lost === 'request' ? 50 : 150);
  const reconnect = lost === 'request' ? blockRequests(b) : cutOff(b);
  await cluster.advance('8s');
  expect((await scene.row())?.pausedUntil !== undefined).toBe(lost === 'request');
  return { ...scene, resuming, reconnect };
}

test.each(['request', 'response'] as const)('a resume whose %s is lost continues in a new session', async (lost) => {
  const { cluster, row, resuming, reconnect, starts, jumpTo } = await resumeIntoOutage(lost);
  reconnect();
  expect(await cluster.advanceUntil(resuming)).toBe(true);
  expect(await row()).not.toHaveProperty('pausedUntil');
  await jumpTo('01T03:00:59');
  expect(starts).toEqual(['01T03:00', '01T03:01']);
});

test('a resume whose response is lost does not end a later pause (guarantee 4)', async () => {
  const { cluster, pause, row, resuming, reconnect } = await resumeIntoOutage('response');
  const until = await pause(7200);
  reconnect();
  expect(await cluster.advanceUntil(resuming)).toBe(true);
  expect(await row()).toMatchObject({ pausedUntil: until.getTime() });
});

test('a resume whose response is lost has an unknown outcome when its wait ends', async () => {
  const { cluster, resuming } = await resumeIntoOutage('response');
  await cluster.advance('23s');
  const result = await Promise.race([resuming, Promise.resolve('pending')]);
  expect(result).toMatchObject({ code: 'LOCKD_NO_QUORUM', outcome: 'unknown' });
});
