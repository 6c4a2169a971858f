import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { noteKey, tickKey } from '@lockd/client/schedule-format';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Connection } from '../../../src/gateway/connection.ts';
import { RecordAdmission } from '../../../src/requests/record-admission.ts';
import { DAILY, MINUTELY, PREFIX, refuseNotes, setUp, untilAborted } from './schedule-fixture.ts';

const HOURLY = '0 * * * *';
const at = (time: string): number => Date.parse(`2027-03-${time}Z`);

describe('the record that a schedule exists', () => {
  test('lets the first tick be made up, also after a change of the pattern', async () => {
    const { cluster, a, starts, schedule, jumpTo, warnings } = await setUp();
    for (const [pattern, restart] of [
      [DAILY, '01T03:10'],
      ['0 3,5 * * *', '01T05:10'],
    ] as const) {
      let job = schedule(a, pattern);
      await cluster.advance(100);
      await job.stop();
      await jumpTo(restart);
      job = schedule(a, pattern);
      await cluster.advance(100);
      await job.stop();
    }
    expect([starts, warnings()]).toEqual([['01T03:00', '01T05:00'], []]);
  });

  test('is the only one that restarts and ticks leave behind, and outlasts the next tick by a week', async () => {
    const { cluster, a, starts, schedule, notes } = await setUp();
    for (let restart = 0; restart < 15; restart++) {
      schedule(a, '* * * * * *');
      await cluster.advance(710);
    }
    expect((await a.inspect('job')).completionCount).toBe(2 * starts.length + 1);
    const [note] = await notes();
    expect(note).toMatchObject({ next: at('01T03:00:09'), ended: at('01T03:00:08') });
    expect(note?.restMs).toBeGreaterThan(7 * 86_400_000);
  });

  test('is renewed before the tick of a yearly job', async () => {
    const { cluster, a, schedule, notes, jumpTo } = await setUp();
    schedule(a, '0 0 29 2 *');
    await cluster.advance(100);
    await a.resetCompletion('job', (await notes())[0]?.key as string);
    await jumpTo('31T23:00');
    expect(await notes()).toMatchObject([{ type: 'exists' }]);
  });

  test('replaces a note that the schedule is forgotten when an instance starts', async () => {
    const { cluster, a, schedule, notes } = await setUp();
    schedule(a, DAILY);
    await cluster.advance('3s');
    await a.once('job', { key: noteKey({ type: 'forgotten' }), keep: '1d' }, () => {});
    schedule(a, DAILY);
    await cluster.advance(100);
    expect(await notes()).toMatchObject([{ type: 'exists' }]);
  });

  test('causes a warning if it is refused, and neither stops nor repeats a tick', async () => {
    const { cluster, a, starts, errors, schedule, notes, warnings } = await setUp();
    const admitNotes = refuseNotes();
    schedule(a, '* * * * * *');
    await cluster.advance('5.5s');
    await cluster.advanceUntil(a.close());
    admitNotes();
    expect([starts.length, errors, await notes()]).toEqual([5, [], []]);
    expect(warnings()).toEqual(Array(4).fill(expect.stringMatching(/^LOCKD_SCHEDULE_UNRECORDED/)));
  });
});

test('in a Kubernetes cluster that is younger than the latest tick, the first instance warns and runs nothing', async () => {
  const { cluster, connect, starts, errors, schedule, warnings, jumpTo } = await setUp();
  const ofPods = {
    nextFamily: 'pods',
    isInPod: true,
    succession: { family: 'pods', firstIndex: 1000 * at('01T03:05') },
  };
  const send = Reflect.get(Connection.prototype, 'send');
  vi.spyOn(Connection.prototype, 'send').mockImplementation(function (this: Connection, message) {
    send.call(this, message[0] === 'welcome' ? ['welcome', { ...message[1], ...ofPods }] : message);
  });
  await jumpTo('01T03:10');
  for (const client of [await connect(), await connect()]) schedule(client, DAILY);
  await cluster.advance(100);
  expect([starts, errors, warnings()]).toEqual([
    [],
    [],
    [expect.stringMatching(/^LOCKD_SCHEDULE_NEW_CLUSTER .*T03:00/)],
  ]);
});

test.each(['request', 'response'])('a missed tick is reported once if the %s of its record is lost', async (lost) => {
  const { cluster, connect, a, errors, schedule, jumpTo, cutOff, blockResponses, states } = await setUp();
  const job = schedule(a, DAILY);
  await cluster.advance(100);
  await job.stop();
  await jumpTo('01T05:00');
  const client = await connect({ sessionTtl: '4s' });
  let reconnect: (() => void) | undefined;
  const cutBeforeRequest = (): void => {
    if (lost === 'request') reconnect ??= cutOff(client);
  };
  subscribe('lockd:skipped', cutBeforeRequest);
  onTestFinished(() => void unsubscribe('lockd:skipped', cutBeforeRequest));
  const claim = Reflect.get(RecordAdmission.prototype, 'claimReserved');
  vi.spyOn(RecordAdmission.prototype, 'claimReserved').mockImplementation(function (this: RecordAdmission, ...args) {
    if (JSON.stringify(args).includes(' missed')) reconnect ??= blockResponses(client);
    return claim.apply(this, args);
  });
  schedule(client, DAILY);
  await cluster.advance('20s');
  expect(await states()).toEqual(lost === 'request' ? [] : ['01T03:00 missed']);
  reconnect?.();
  await cluster.advance('40s');
  expect([await states(), errors]).toMatchObject([['01T03:00 missed'], [{ code: 'LOCKD_WAIT_TIMEOUT' }]]);
});

describe('gaps', () => {
  test.each([
    ['finished', undefined],
    ['interrupted', untilAborted],
  ])('downtime after a run that was %s is recorded, and one instance warns', async (_, body) => {
    const { cluster, connect, a, b, starts, errors, schedule, notes, warnings, jumpTo } = await setUp();
    schedule(a, HOURLY, body);
    await cluster.advance('3s');
    await a.close();
    await jumpTo('01T09:20');
    for (const client of [b, await connect()]) schedule(client, HOURLY);
    await cluster.advance(100);
    expect([starts.at(-1), errors]).toEqual(['01T09:00', []]);
    expect(await notes()).toMatchObject([{ type: 'exists' }, { first: at('01T04:00'), last: at('01T08:00') }]);
    expect(warnings()).toEqual([expect.stringMatching(/^LOCKD_SCHEDULE_GAP .*T04:00.* to .*T08:00/)]);
  });

  test('the warning for a gap of one tick names that tick once', async () => {
    const { cluster, a, b, schedule, warnings, jumpTo } = await setUp();
    schedule(a, HOURLY);
    await cluster.advance('3s');
    await a.close();
    await jumpTo('01T05:20');
    schedule(b, HOURLY);
    await cluster.advance(100);
    expect(warnings()).toEqual([expect.stringContaining('did not run its tick 2027-03-01T04:00:00.000Z, because')]);
  });

  test('a run that crashes after its records have expired is listed as failed until a run succeeds', async () => {
    const { cluster, a, starts, schedule } = await setUp();
    schedule(a, '* * * * * *', (tick) => (starts.length === 1 ? untilAborted(tick) : cluster.sleep('5s')));
    await cluster.advance('135s');
    await cluster.loseLock(`${PREFIX}job`);
    await cluster.advance('2s');
    expect(await a.listSchedules()).toMatchObject([{ state: 'failed', latestRun: { outcome: 'running' } }]);
    await cluster.advance('5s');
    expect(await a.listSchedules()).toMatchObject([{ state: 'ok' }]);
  });

  test.each([
    ['a short downtime', '*/5 * * * * *', '01T03:00:55'],
    ['a changed pattern', MINUTELY, '01T09:20'],
  ])('%s is no gap', async (_, pattern, restart) => {
    const { cluster, a, b, schedule, warnings, jumpTo } = await setUp();
    schedule(a, '*/5 * * * * *');
    await cluster.advance('3s');
    await a.close();
    await jumpTo(restart);
    schedule(b, pattern);
    await cluster.advance(100);
    expect(warnings()).toEqual([]);
  });

  test.each(['crashes', 'is closed'])('the ticks during a long run that %s are no gap', async (end) => {
    const { cluster, a, b, schedule, cutOff, starts, warnings } = await setUp();
    schedule(a, '*/5 * * * * *', untilAborted, { maxHold: '1h' });
    if (end === 'crashes') schedule(b, '*/5 * * * * *');
    await cluster.advance('75s');
    if (end === 'crashes') cutOff(a);
    else await a.close().then(() => schedule(b, '*/5 * * * * *'));
    await cluster.advance('6s');
    expect(starts.slice(0, 3)).toEqual(['01T03:00', '01T03:00', '01T03:01']);
    expect(warnings().join()).not.toContain('GAP');
    expect(warnings().at(end === 'crashes' ? -2 : -1)).toMatch(/^LOCKD_SCHEDULE_LONG_RUN .*03:01:10/);
  });

  test('a second outage warns too, and neither calls onError', async () => {
    const { cluster, a, schedule, cutOff, errors, warnings, jumpTo } = await setUp();
    schedule(a, HOURLY);
    for (const end of ['01T06:20', '01T09:20']) {
      await cluster.advance('5s');
      const reconnect = cutOff(a);
      await jumpTo(end);
      reconnect();
      await cluster.advance('10s');
    }
    expect([...errors, ...warnings()]).toEqual([
      expect.stringMatching(/GAP .*T04:00.* to .*T05:00.*this instance was running/),
      expect.stringMatching(/GAP .*T07:00.* to .*T08:00/),
    ]);
  });

  test('a run that a deploy has delayed warns of the tick that it displaces, and of one that waited for it', async () => {
    const { cluster, a, b, schedule, errors, warnings, jumpTo } = await setUp();
    schedule(a, HOURLY, untilAborted);
    await cluster.advance('3s');
    await a.close();
    await jumpTo('01T04:59:55');
    schedule(b, HOURLY, () => cluster.sleep('4s'), { maxHold: '30m' });
    await cluster.advance('5s');
    expect([...errors, ...warnings()]).toEqual([
      expect.stringMatching(/LONG_RUN .*from \S+T04:00\S+ to \S+T05:00.*T03:00\S+ was restarted 7198 s late/),
    ]);
  });

  test('a run that loses its lock warns with the cause, even if it never returns', async () => {
    const { cluster, a, schedule, cutOff, errors, warnings } = await setUp();
    schedule(a, HOURLY, () => new Promise(() => {}));
    await cluster.advance('3s');
    cutOff(a);
    await cluster.advance('5s');
    expect([...errors, ...warnings()]).toEqual([expect.stringMatching(/^LOCKD_LOST .*"job".*T03:00.*no renewal/)]);
  });
});

describe('mistakes', () => {
  test('a pattern with both day and weekday is refused, and each advised pattern has its meaning', async () => {
    const { a, schedule } = await setUp();
    const advice = /To require both, write 0 2 2-8 \* \+1\. For either, write 0 2 \* \* \*, /;
    expect(() => schedule(a, '0 2 2-8 * 1')).toThrow(advice);
    expect(schedule(a, '0 2 2-8 * +1').next).toEqual(new Date('2027-03-08T02:00Z'));
    expect(schedule(a, '0 2 * * *').next).toEqual(new Date('2027-03-02T02:00Z'));
  });

  test('runNow() refuses a `scheduledAt`, and ignores the arguments that a callback gets', async () => {
    const { a, schedule, starts } = await setUp();
    const job: { runNow(given: unknown): Promise<unknown> } = schedule(a, HOURLY);
    await expect(job.runNow({ scheduledAt: new Date(0) })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    expect(starts).toEqual([]);
    for (const given of ['SIGUSR2', null, { url: '/run' }]) await job.runNow(given);
    expect(starts).toHaveLength(3);
  });

  test.each([true, false])(
    'instances with different zones warn unless a deploy replaces one (deploy: %s)',
    async (isDeploy) => {
      const { cluster, a, b, schedule, warnings, jumpTo } = await setUp();
      schedule(a, DAILY);
      schedule(b, DAILY, undefined, { timeZone: 'Europe/Berlin' });
      await cluster.advance('10s');
      expect(warnings()).toEqual([]);
      if (isDeploy) await a.close();
      for (const time of ['02T02:00', '02T03:00', '03T02:00']) await jumpTo(time);
      const mismatch = expect.stringMatching(
        /^LOCKD_SCHEDULE_MISMATCH .* with "0 3 .*the same pattern and `timeZone`$/,
      );
      expect(warnings()).toEqual(Array(isDeploy ? 0 : 2).fill(mismatch));
    },
  );

  test('equal patterns with different ticks point to the time zone database', async () => {
    const { cluster, a, b, schedule, warnings, jumpTo } = await setUp();
    schedule(a, DAILY, undefined, { timeZone: 'Africa/Abidjan' });
    await cluster.advance('10s');
    // The other instance's rules put the zone an hour ahead.
    for (const day of [2, 3]) {
      const [tick, next] = [at(`0${day}T02:00`), at(`0${day + 1}T02:00`)];
      await jumpTo(`0${day}T02:00`);
      const note = noteKey({ type: 'exists', next, pattern: `${DAILY} Africa/Abidjan` });
      for (const key of [
        tickKey(tick, { type: 'started', attempt: 1, next }),
        tickKey(tick, { type: 'finished' }),
        note,
      ])
        await b.once('job', { key, keep: '7d' }, () => {});
      await jumpTo(`0${day}T03:00`);
    }
    expect(warnings()).toEqual([expect.stringMatching(/^LOCKD_SCHEDULE_MISMATCH .* time zone database/)]);
    expect(warnings()[0]).toContain(`\`process.versions.tz\`, which is ${process.versions['tz']} here`);
  });
});

test('the last success stays in the one note while a tick is restarted many times', async () => {
  const { cluster, connect, a, schedule, notes, jumpTo } = await setUp();
  schedule(a, DAILY);
  await cluster.advance('3s');
  await a.close();
  await jumpTo('02T03:00');
  for (let restart = 0; restart < 12; restart++) {
    const client = await connect();
    schedule(client, DAILY, untilAborted);
    await cluster.advance(100);
    await client.close();
  }
  expect(await notes()).toMatchObject([{ succeeded: Date.parse('2027-03-01T03:00Z') }]);
});

test('ticks that are lost behind another holder are not blamed on an interrupted run', {
  tags: 'thorough',
}, async () => {
  const { cluster, a, b, connect, schedule, warnings } = await setUp();
  schedule(a, MINUTELY, untilAborted);
  await cluster.advance('3s');
  await cluster.advanceUntil(a.close());
  const held = b.withLock('job', () => cluster.sleep('125s'));
  schedule(await connect(), MINUTELY);
  await cluster.advance('130s');
  await held;
  expect(warnings()).toEqual([expect.stringMatching(/GAP .*its tick \S+T03:01.*held or reserved/)]);
});
