/** The holds of a schedule's lock, with faults between their steps. */
import type { ConnectOptions, ScheduleOptions, Tick } from '@lockd/client';
import type { ErrorCode } from '@lockd/client/protocol';
import { HOLD_METADATA, noteKey, notesOf, tickKey, ticksOf } from '@lockd/client/schedule-format';
import { describe, expect, test, vi } from 'vitest';
import { finalError } from '../../../src/errors/errors.ts';
import { ScriptedCluster } from '../../support/scripted-cluster.ts';
import { connecting, outcome, soon } from '../../support/setup.ts';
import { World } from '../../support/world.ts';

const OFTEN = '*/2 * * * * *';
/** The clock starts at 22:13:20, so the first tick of this pattern is due after a second. */
const DAILY = '21 13 22 * * *';
const DAY_MS = 86_400_000;
const never = (): Promise<never> => new Promise(() => {});
const untilAborted = ({ signal }: Tick): Promise<never> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('aborted'))));

async function setUp(options?: Partial<ConnectOptions>) {
  const world = new World();
  const cluster = new ScriptedCluster(world);
  // A client with a fake clock sends no identity.
  cluster.intercept = (_, message) => {
    if (message[0] === 'hello') Object.assign(message[1], { identity: { program: 'app', host: 'web-1', pid: 7 } });
    return false;
  };
  const client = await connecting(world, cluster, { onReleaseError: () => {}, ...options });
  const startMs = world.clock.wallMs();
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  /** The ticks that were started, relative to `startMs`. */
  const starts: number[] = [];
  const errors: unknown[] = [];
  const info = () => soon(world, client.inspect('job'));
  return {
    ...{ world, cluster, client, startMs, starts, errors, info },
    schedule: (pattern: string, body: (tick: Tick) => unknown = () => {}, more?: ScheduleOptions) =>
      client.schedule('job', pattern, { timeZone: 'UTC', onError: (error) => errors.push(error), ...more }, (tick) => {
        starts.push(tick.scheduledAt.getTime() - startMs);
        return body(tick);
      }),
    notes: async () => notesOf(await info()),
    warnings: () => warn.mock.calls.map(([, details]) => details?.code),
    sleep: (ms: number) => new Promise<void>((resolve) => world.clock.after(ms, resolve)),
    /** Refuses the next `count` requests whose fields, joined by commas, match. */
    refuse: (pattern: RegExp, code: ErrorCode, count: number): void => {
      let left = count;
      cluster.intercept = (connection, message) => {
        if (!pattern.test(message.map(String).join()) || left-- <= 0) return false;
        cluster.refuse(connection, message, code, true);
        return true;
      };
    },
    jump: async (ms: number): Promise<void> => {
      world.clock.suspend(ms);
      // Any call makes the client notice the jump.
      client.on('lost', () => {})();
      await world.advance(600);
    },
  };
}

describe('a hold', () => {
  test('costs one acquire and one read for each tick, and names its purpose and limit', async () => {
    const { world, cluster, schedule, sleep, info } = await setUp();
    schedule(OFTEN, () => sleep(500), { maxHold: '1s' });
    await world.advance(4100);
    expect([cluster.sent('acquire').length, cluster.sent('inspect').length]).toEqual([3, 3]);
    expect((await info()).holders).toMatchObject([
      { metadata: { [HOLD_METADATA.purpose]: 'tick', [HOLD_METADATA.maxHold]: '1000' } },
    ]);
  });

  test('does not call the function before its start is recorded', async () => {
    const { world, schedule, starts, refuse } = await setUp();
    refuse(/^complete.* started/, 'LOCKD_NO_QUORUM', 1);
    schedule(DAILY);
    await world.advance(1000);
    expect(starts).toEqual([]);
    await world.advance(1000);
    expect(starts).toEqual([1000]);
  });

  test.each([
    ['its end', /^complete.*,[\d:.T-]+Z,/],
    ['a skipped tick', /^complete.* skipped/],
  ])('keeps the lock until %s is recorded', async (_, record) => {
    const { world, schedule, starts, refuse, sleep, info, notes, startMs } = await setUp();
    refuse(record, 'LOCKD_NO_QUORUM', 1);
    schedule(OFTEN, () => sleep(2100));
    await world.advance(5900);
    expect([starts, ticksOf(await info())]).toMatchObject([[2000], [{ state: 'skipped' }, { state: 'finished' }]]);
    const [note] = await notes();
    expect(note).toMatchObject({ next: startMs + 6000, ended: startMs + 2000, attempt: 1, ms: 2100 });
    expect(note).not.toHaveProperty('failing');
  });

  test.each([
    ['stop()', /^inspect/],
    ['close()', /^complete.* started/],
  ])('does not call the function if %s comes after the grant', async (end, request) => {
    const { world, cluster, client, schedule, starts, errors } = await setUp();
    const job = schedule(DAILY);
    await world.settle();
    cluster.intercept = (_, message) => {
      if (request.test(message.map(String).join()))
        void (end === 'stop()' ? job.stop() : client.close({ drain: '1m' }));
      return false;
    };
    await world.advance(1100);
    expect([starts, errors, job.next, cluster.holder('job')]).toEqual([[], [], undefined, undefined]);
    expect(cluster.sent('complete').join().includes(' interrupted')).toBe(end === 'close()');
  });

  test('that is refused is reported once for each tick, and retried with a backoff that a success resets', async () => {
    const { world, schedule, starts, errors, refuse } = await setUp();
    schedule(OFTEN);
    await world.advance(1600);
    for (const count of [1, 2]) {
      refuse(/^acquire/, 'LOCKD_OVERLOADED', 2);
      await world.advance(1800);
      expect([starts.length, errors.length]).toEqual([count - 1, count]);
      await world.advance(200);
      expect(starts).toHaveLength(count);
    }
  });
});

describe('a run', () => {
  test.each([
    ['LOCKD_CLOSED', false, 'failed'],
    ['LOCKD_INVALID', true, 'failed'],
    ['LOCKD_CLOSED', true, 'interrupted'],
    ['LOCKD_LOST', true, 'interrupted'],
  ] as const)('that throws %s (during a drain: %s) is %s', async (code, isDraining, state) => {
    const { world, cluster, client, schedule, sleep, errors } = await setUp();
    schedule(DAILY, () => sleep(100).then(() => Promise.reject(finalError(code, 'of the function'))));
    await world.advance(1000);
    if (isDraining) void client.close({ drain: '1m' });
    await world.advance(200);
    expect(cluster.sent('complete').join()).toContain(`Z ${state}`);
    expect(errors).toHaveLength(state === 'failed' ? 1 : 0);
  });

  test('that succeeds after close() records its end only after its interruption', async () => {
    const { world, cluster, client, schedule, refuse, sleep } = await setUp();
    refuse(/^complete.* interrupted/, 'LOCKD_NO_QUORUM', 1);
    schedule(DAILY, () => sleep(100));
    await world.advance(1099);
    void client.close();
    await world.advance(2000);
    const keys = cluster.sent('complete').map(String);
    const types = keys.flatMap((key) =>
      key.includes(' interrupted') ? 'interrupted' : /,[\d:.T-]+Z,/.test(key) ? 'end' : [],
    );
    expect(types).toEqual(['interrupted', 'interrupted', 'end']);
  });

  test('that is abandoned loses its re-entries, and the client keeps its other locks', async () => {
    const { world, client, schedule } = await setUp({ releaseTimeout: 100 });
    const locks = [await soon(world, client.acquire('other'))];
    const body = async (tick: Tick) => locks.push(await client.acquire('job', { reentrant: tick })) && never();
    schedule(DAILY, body, { maxHold: '1s' });
    await world.advance(2200);
    expect(locks.map(({ held }) => held)).toEqual([true, false]);
  });

  test('that hangs warns at the next tick, and renews the note before a week is over', async () => {
    const { world, cluster, schedule, warnings } = await setUp();
    schedule(OFTEN, never);
    await world.advance(4000);
    expect(warnings()).toEqual(['LOCKD_SCHEDULE_LONG_RUN']);
    const before = cluster.sent('complete').length;
    // Days of session renewals would take too long, so the timer fires early.
    [...world.clock.timers].find(({ dueMs }) => dueMs > DAY_MS && dueMs < 7 * DAY_MS)?.callback();
    await world.settle();
    expect(cluster.sent('complete').slice(before).join()).toContain('lockd:schedule exists');
  });

  test('that blocks the event loop past the next tick warns', async () => {
    const { world, schedule, warnings } = await setUp();
    schedule(OFTEN, () => world.clock.freeze(2100));
    await world.advance(2000);
    expect(warnings()).toEqual(['LOCKD_SCHEDULE_LONG_RUN']);
  });

  test('is recorded with its process, and leaves no timer', async () => {
    const { world, schedule, info } = await setUp();
    schedule(DAILY, undefined, { maxHold: '1h' });
    await world.advance(1100);
    expect(ticksOf(await info())).toMatchObject([{ runs: [{ host: 'web-1', pid: 7 }] }]);
    expect([...world.clock.timers].filter(({ dueMs }) => dueMs > 3_600_000)).toEqual([]);
  });

  test('by runNow() first resumes an earlier tick that the loop has not seen', async () => {
    const { world, cluster, schedule, starts, startMs } = await setUp();
    const job = schedule(DAILY);
    await world.settle();
    const free = cluster.occupy('job');
    cluster.complete('job', tickKey(startMs + 1000 - 2 * DAY_MS, { type: 'started', attempt: 1 }));
    free();
    await soon(world, job.runNow());
    expect(starts).toEqual([1000 - 2 * DAY_MS, 1000 - DAY_MS]);
  });

  test('by runNow() waits for the lock even after unref(), and each tick keeps its own note', async () => {
    const { world, cluster, client, schedule, notes } = await setUp();
    client.unref();
    const free = cluster.occupy('job');
    const job = schedule(DAILY, () => 7);
    const result = outcome(job.runNow());
    await world.settle();
    free();
    await world.advance(1100);
    await soon(world, job.runNow());
    await world.advance(100);
    expect([result.value, (await notes()).filter(({ type }) => type === 'ran-now').length]).toEqual([7, 2]);
  });
});

describe('the notes', () => {
  class PaymentError extends Error {}
  const failure = (fields: object): Error => Object.assign(new Error('secret'), fields);
  const refused = failure({ code: 'ECONNREFUSED' });
  const circular = new Error('secret');
  circular.cause = circular;

  test.each<[string, unknown, string]>([
    ['an error', Object.assign(new TypeError('secret'), { code: 'ECONNRESET' }), ' error=TypeError code=ECONNRESET'],
    ['an object', { code: 11_000, message: 'secret' }, ' code=11000'],
    ['a name that is no word', { name: 'a pattern=secret', code: 'x'.repeat(41) }, ''],
    [
      'a getter that throws',
      Object.defineProperty(new Error('secret'), 'code', { get: () => JSON.parse('') }),
      ' error=Error',
    ],
    ['a subclass', new PaymentError('secret'), ' error=PaymentError'],
    ['a subclass of RangeError', new (class Overdrawn extends RangeError {})(), ' error=Overdrawn'],
    ['a subclass with a name', Object.assign(new PaymentError(), { name: 'Declined' }), ' error=Declined'],
    ['a minified subclass', new (class Xe extends TypeError {})(), ' error=TypeError'],
    ['a subclass whose name is no word', new (class Überzogen extends Error {})(), ' error=Error'],
    ['a failed fetch', new TypeError('secret', { cause: refused }), ' error=TypeError code=ECONNREFUSED'],
    ['a nested cause', failure({ code: '', cause: failure({ cause: refused }) }), ' error=Error code=ECONNREFUSED'],
    ['an error with a code and a cause', failure({ code: 0, cause: refused }), ' error=Error code=0'],
    ['a cause that is no error', failure({ cause: { code: 'secret' } }), ' error=Error'],
    ['a circular cause', circular, ' error=Error'],
    ['a string', 'secret', ''],
    ['null', null, ''],
  ])('have at most the name and code of %s', async (_, thrown, fields) => {
    const { world, schedule, notes, errors } = await setUp();
    schedule(DAILY, vi.fn<() => Promise<void>>().mockRejectedValue(thrown));
    await world.advance(1100);
    expect([(await notes())[0]?.key.match(/failing=\S+(.*) nameLength=3 pattern=21/)?.[1], errors.length]).toEqual([
      fields,
      1,
    ]);
  });

  test('keep the last success through failures, and the error until a run ends or runNow() succeeds', async () => {
    const { world, schedule, notes, startMs } = await setUp();
    const bodies = [() => {}, () => Promise.reject(Object.assign(new Error('failed'), { code: 'E1' })), untilAborted];
    const job = schedule('@every 2s', (tick) => bodies.shift()?.(tick), { maxHold: '1s' });
    const results = async (ms: number): Promise<unknown[]> => {
      await world.advance(ms);
      const { succeeded = 0, error, code } = (await notes()).find((note) => note.type === 'exists') ?? {};
      return [succeeded - startMs, error, code];
    };
    expect(await results(4100)).toEqual([2000, 'Error', 'E1']);
    expect(await results(3000)).toEqual([2000, 'maxHold', undefined]);
    await soon(world, job.runNow());
    expect(await results(10)).toEqual([6000, undefined, undefined]);
  });

  test('name maxHold as the error at the limit, although the function still runs', async () => {
    const { world, schedule, notes } = await setUp({ releaseTimeout: '1m' });
    schedule(DAILY, never, { maxHold: '1s' });
    await world.advance(2100);
    expect((await notes()).find((note) => note.type === 'exists')).toMatchObject({ attempt: 1, error: 'maxHold' });
  });

  test('name a missed tick as failing', async () => {
    const { world, schedule, jump, notes, startMs } = await setUp();
    schedule(DAILY);
    await world.settle();
    await jump(DAY_MS / 2);
    expect(await notes()).toMatchObject([{ failing: startMs + 1000, next: startMs + 1000 + DAY_MS }]);
  });

  test('name a tick that crashed twice as ended and failing', async () => {
    const { world, cluster, schedule, notes, startMs } = await setUp();
    schedule(DAILY, untilAborted);
    await world.advance(1000);
    for (let crash = 0; crash < 2; crash++) {
      cluster.take('job', 'forced');
      await world.advance(1100);
    }
    expect(await notes()).toMatchObject([{ ended: startMs + 1000, attempt: 2, failing: startMs + 1000 }]);
  });

  test('are replaced even if other records have pushed them out of the lock’s report', async () => {
    const { world, client, schedule, info } = await setUp();
    schedule(DAILY);
    for (let key = 0; key < 30; key++)
      await soon(
        world,
        client.once('job', { key: `${key}`, keep: '1d' }, () => {}),
      );
    await world.advance(3000);
    // The tick's start and end, and one note.
    expect((await info()).completionCount).toBe(30 + 3);
  });

  test('of a forgotten schedule are not renewed between its ticks', async () => {
    const { world, client, schedule, notes, jump } = await setUp();
    schedule('0 0 14 11 *');
    await world.settle();
    await soon(
      world,
      client.once('job', { key: noteKey({ type: 'forgotten' }), keep: '1d' }, () => {}),
    );
    await jump(31 * DAY_MS);
    expect((await notes())[0]).toMatchObject({ type: 'forgotten' });
  });

  test('keep the gap of a frequent job for a day', async () => {
    const { world, schedule, jump, notes } = await setUp();
    schedule(OFTEN);
    await world.settle();
    await jump(100_000);
    expect((await notes()).find(({ type }) => type === 'gap')?.restMs).toBe(DAY_MS);
  });

  test('list a schedule during a first run that had to wait for the lock', async () => {
    const { world, cluster, schedule, notes, starts } = await setUp();
    const free = cluster.occupy('job');
    schedule(DAILY, never);
    await world.advance(1100);
    free();
    await world.settle();
    expect([starts, await notes()]).toMatchObject([[1000], [{ type: 'exists' }]]);
  });

  test('are written again in a cluster that replaces the old one, before the next tick', async () => {
    const { world, cluster, schedule, notes, jump } = await setUp();
    schedule('@monthly');
    await world.settle();
    cluster.recover('next', 1_000_000, { family: 'fake', firstIndex: 1_000_001 });
    await jump(60_000);
    await world.advance(61_000);
    expect(await notes()).toMatchObject([{ type: 'exists' }]);
  });
});
