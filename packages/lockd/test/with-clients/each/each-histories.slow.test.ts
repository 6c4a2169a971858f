/** Plays each generated history with and without the counts of `each`, and requires that nothing else differs. */
import type * as current from '@lockd/client';
import { connectFor } from '@lockd/client/for-embed';
import { Release } from '@lockd/testkit';
import * as fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { DAILY, MINUTELY, setUp } from '../schedule/schedule-fixture.ts';
import { id, ignore, range } from './each-fixture.ts';

// The test cluster supplies a client's network and clock. This lets it supply them to a released client too.
vi.mock('@lockd/client/for-embed', async (original) => {
  const sdk = await original<{ connectFor: typeof connectFor }>();
  return { ...sdk, connectFor: vi.fn<typeof connectFor>(sdk.connectFor) };
});

/** This name leaves the note no room for counts. */
const UNCOUNTED_STEP = 'x'.repeat(450);
const EVENTS = ['deploy', 'deploy without drain', 'crash', 'runNow', 'pause', 'forget', 'none'] as const;

const histories = fc.record({
  pattern: fc.constantFrom(MINUTELY, '*/20 * * * * *', DAILY),
  count: fc.constantFrom(6, 25),
  failing: fc.constantFrom(-1, 2),
  events: fc.array(
    fc.record({ event: fc.constantFrom(...EVENTS), ms: fc.constantFrom(1307, 4711, 21_013), isOld: fc.boolean() }),
    { minLength: 10, maxLength: 10 },
  ),
});
type History = typeof histories extends fc.Arbitrary<infer Value> ? Value : never;

async function play({ pattern, count, failing, events }: History, step: string, old: typeof current) {
  const { cluster, a, connect, schedule, cutOff, errors, warnings } = await setUp();
  vi.spyOn(process, 'emitWarning').mockClear();
  const log: unknown[] = [];
  const note = (what: unknown) => log.push([cluster.date.getTime(), what]);
  let hasCounts = false;

  async function work(item: number): Promise<void> {
    note(`item ${item}`);
    await cluster.sleep(1013);
    if (item === failing) throw new Error('declined');
  }

  async function startInstance(isOld: boolean) {
    if (isOld) vi.mocked(connectFor).mockImplementationOnce((_, options) => old.connect(options));
    const locks = await connect({ sessionTtl: '4s' });
    expect(locks.constructor === a.constructor, 'the client is of this build').toBe(!isOld);
    const job = schedule(locks, pattern, (tick) => {
      note(tick.scheduledAt);
      runner = instance;
      return tick.each === undefined ? work(0) : tick.each(step, range(count), { id }, work);
    });
    const instance: { locks: current.LockClient; job: current.ScheduledJob } = { locks, job };
    return instance;
  }

  let runner = await startInstance(false);
  await cluster.advance('3s');
  await startInstance(true);
  await cluster.advance('1.1s');
  for (const { event, ms, isOld } of events) {
    const keys = (await a.inspect('job')).completions?.map(({ key }) => key) ?? [];
    const notes = keys.filter((key) => key.includes(' exists '));
    hasCounts ||= notes.some((key) => key.includes(' each='));
    // close() does not wait to retire a note. That one takes the place of the oldest of the 20 records.
    expect(notes.length).toBeLessThanOrEqual(2);
    note(keys.filter((key) => !key.startsWith('lockd:schedule')).slice(0, 12));
    note(notes[0]?.replace(/ each=\S+/, ''));
    // A start is dated by the log's next timestamp, which any write can bring forward.
    const ignored = ['batch', 'startedAt', 'durationMs'];
    note(JSON.stringify(await a.listSchedules(), (key, value) => (ignored.includes(key) ? undefined : value)));

    const { locks, job } = runner;
    if (event === 'runNow') job.runNow?.().catch(ignore);
    else if (event === 'pause') a.pauseSchedule('job', { for: '15s' }).catch(ignore);
    else if (event === 'forget') a.forgetSchedule('job').catch(ignore);
    else if (event !== 'none') {
      if (event === 'crash') cutOff(locks);
      void locks.close({ drain: event === 'deploy' ? '3s' : 0, force: event === 'crash' }).then(() => note('closed'));
      runner = await startInstance(isOld);
    }
    await cluster.advance(ms);
  }
  note([errors.length, warnings().map((text) => text.split(' ')[0])]);
  const result = { log: [...log], hasCounts };
  await cluster.close();
  return result;
}

/** Set `SCHEDULE_HISTORIES` to search more histories. */
const RUNS = { numRuns: Number(process.env['SCHEDULE_HISTORIES'] ?? 2), endOnFailure: true, plugins: [fc.unbiased()] };

test(
  'counts change no run, record, report or time of close(), beside instances of the last release',
  async () => {
    const release = new Release();
    onTestFinished(() => release.remove());
    const old = await release.client();
    await fc.assert(
      fc.property(histories, async (history) => {
        const [counted, uncounted] = [await play(history, 'send', old), await play(history, UNCOUNTED_STEP, old)];
        expect([counted.hasCounts, uncounted.hasCounts]).toEqual([true, false]);
        expect(counted.log).toEqual(uncounted.log);
      }),
      RUNS,
    );
  },
  RUNS.numRuns * 120_000,
);
