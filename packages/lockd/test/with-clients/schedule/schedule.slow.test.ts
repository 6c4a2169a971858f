import type { LockClient, LockdError, Tick } from '@lockd/client';
import { firstUnlessFull } from '@lockd/testkit';
import { Cron } from 'croner';
import { ClientClock, TestCluster } from 'lockd/service';
import { expect, onTestFinished, test, vi } from 'vitest';

const SECOND = 1000;
const MINUTE = 60 * SECOND;
const CLOCK_OFFSETS = [3 * SECOND, 0, -20 * SECOND];
const MAX_SKEW = 23 * SECOND;
const JOBS = [
  ['minutely', '* * * * *', 'UTC'],
  ['daily', '30 2 * * *', 'Europe/Berlin'],
  ['monthly', '0 0 1 * *', 'Europe/London'],
] as const;
const FAULTS = ['none', 'deploy', 'restart', 'crash', 'outage'] as const;

/** The instants around which the test runs, each with the job that is due then. In between, the wall clocks jump. */
const EPISODES: readonly (readonly [string, 'daily' | 'monthly' | undefined])[] = [
  ['02-01T00:00', 'monthly'],
  ['02-01T01:30', 'daily'],
  ['03-01T00:00', 'monthly'],
  ['03-27T01:30', 'daily'],
  // Summer time begins, and Berlin has no 02:30.
  ['03-28T01:00', 'daily'],
  ['03-28T01:30', undefined],
  ['03-29T00:30', 'daily'],
  ['03-31T23:00', 'monthly'],
  ['04-01T00:00', undefined],
  ['09-30T23:00', 'monthly'],
  ['10-30T00:30', 'daily'],
  // Summer time ends, and Berlin has 02:30 twice.
  ['10-31T00:30', 'daily'],
  ['10-31T01:00', undefined],
  ['10-31T01:30', undefined],
  ['11-01T00:00', 'monthly'],
  ['11-01T01:30', 'daily'],
];

interface Run {
  readonly name: string;
  readonly tick: number;
  readonly lock: Tick;
  readonly client: LockClient;
  /** Start time on the clock of the client that ran the job, like `endMs`. */
  readonly startMs: number;
  endMs?: number;
}

// Over all rounds, each instant in `EPISODES` is combined with every fault.
test.each(firstUnlessFull(FAULTS.map((_, round) => round)))(
  'under faults and clock skew, three clients complete each scheduled run once, or skip it for a documented reason (round %d)',
  async (round) => {
    const { cluster, internet, nodes, hostOf } = await TestCluster.open();
    onTestFinished(() => cluster.close());
    const now = (): number => cluster.date.getTime();
    const runs: Run[] = [];
    const problems: unknown[] = [];
    const missed: [name: string, tick: number][] = [];
    const crashed = new Set<LockClient>();
    let longTick = 0;

    async function work(client: LockClient, clockOffset: number, name: string, lock: Tick): Promise<void> {
      const run: Run = { name, tick: lock.scheduledAt.getTime(), lock, client, startMs: now() + clockOffset };
      if (runs.some((other) => other.name === name && other.lock.held)) problems.push(`${name} overlaps`);
      runs.push(run);
      const aborted = new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
      await Promise.race([cluster.sleep(run.tick === longTick ? '70.5s' : '10.5s'), aborted]);
      // Like a fenced write, the job's last step succeeds only while the cluster is reachable.
      do lock.signal.throwIfAborted();
      while (!(await client.inspect(name).catch(() => false)));
      lock.signal.throwIfAborted();
      run.endMs = now() + clockOffset;
    }

    async function start(clockOffset: number): Promise<LockClient> {
      const client = await cluster.connect({ clockOffset, onReleaseError: () => {} });
      const onError = (error: unknown, { name, scheduledAt }: { name: string; scheduledAt: Date }): void => {
        if ((error as LockdError).code === 'LOCKD_WAIT_TIMEOUT') missed.push([name, scheduledAt.getTime()]);
        else problems.push(error);
      };
      for (const [name, pattern, timeZone] of JOBS)
        client.schedule(name, pattern, { timeZone, onError }, (tick) => work(client, clockOffset, name, tick));
      return client;
    }

    await cluster.setDate('2027-01-31T23:59:25Z');
    let instances = await Promise.all(CLOCK_OFFSETS.map(start));
    const replace = async (index: number): Promise<void> => {
      instances[index] = await start(CLOCK_OFFSETS[index] as number);
    };
    const advanceTo = (ms: number): Promise<void> => cluster.advance(Math.max(0, ms - now()));
    const expected: [name: string, tick: number][] = [];
    const downtimes: [from: number, until: number][] = [];

    for (const [episode, [time, job]] of EPISODES.entries()) {
      const due = Date.parse(`2027-${time}Z`);
      // Inject no fault until each job has run once: a schedule without records counts as a first deploy, and does not
      // catch up.
      const fault = episode < 2 ? 'none' : FAULTS[(episode + round) % FAULTS.length];
      longTick = episode % 2 === 0 ? due : 0;
      await cluster.setDate(due - 35 * SECOND);
      if (job !== undefined) expected.push([job, due]);
      for (let minute = episode === 0 ? 0 : -1; minute <= 4; minute++)
        expected.push(['minutely', due + minute * MINUTE]);
      await advanceTo(due + (fault === 'restart' || (fault === 'outage' && episode % 3 === 0) ? -5 : 1) * SECOND);
      const faultMs = now();
      if (fault === 'deploy') {
        for (const [index, client] of [...instances].entries()) {
          await cluster.advanceUntil(client.close({ drain: episode % 3 === 0 ? '12s' : '2s' }));
          await replace(index);
        }
      } else if (fault === 'restart') {
        await cluster.advanceUntil(Promise.all(instances.map((client) => client.close())));
        await cluster.advance('95s');
        instances = await Promise.all(CLOCK_OFFSETS.map(start));
      } else if (fault === 'crash') {
        const { client } = runs.at(-1) as Run;
        for (const node of nodes) {
          internet.cut(hostOf(client), node);
          internet.cut(node, hostOf(client));
        }
        crashed.add(client);
        await cluster.advance('20s');
        await cluster.advanceUntil(client.close());
        await replace(instances.indexOf(client));
      } else if (fault === 'outage') {
        await cluster.killLeader();
        await cluster.killLeader();
        await cluster.advance('80s');
        await cluster.restartNodes();
      }
      if (fault === 'restart' || fault === 'outage') downtimes.push([faultMs, now()]);
      await advanceTo(due + 4.6 * MINUTE);
    }

    const completed = runs.filter(({ endMs }) => endMs !== undefined);
    const label = (name: string, tick: number): string => `${name} ${new Date(tick).toISOString()}`;
    const startOf = (run: Run): number =>
      (runs.find(({ name, tick }) => name === run.name && tick === run.tick) as Run).startMs;
    const wasDuringRun = (tick: number): boolean =>
      completed.some(
        (run) => run.name === 'minutely' && run.tick < tick && startOf(run) < tick && tick <= (run.endMs ?? 0),
      );
    const wasSuperseded = (tick: number): boolean =>
      downtimes.some(([from, until]) => from < tick + MAX_SKEW && tick + MINUTE < until + MAX_SKEW);
    const done = completed.map(({ name, tick }) => label(name, tick));
    const owed = expected.filter(
      ([name, tick]) =>
        name !== 'minutely' || done.includes(label(name, tick)) || !(wasDuringRun(tick) || wasSuperseded(tick)),
    );
    expect(problems).toEqual([]);
    // A run may be reported as missed only if the test's clock jumps skipped its scheduled time, and only once.
    const dropped = missed.map(([name, tick]) => label(name, tick));
    expect(expected.filter(([name, tick]) => dropped.includes(label(name, tick)))).toEqual([]);
    expect(dropped).toEqual([...new Set(dropped)]);
    expect(done.toSorted()).toEqual(owed.map(([name, tick]) => label(name, tick)).toSorted());
    expect(runs.filter(({ name, tick }) => !done.includes(label(name, tick)))).toEqual([]);
    // Guard against a vacuous test: the faults must have caused crashes, interrupted runs and skipped runs.
    expect(Math.min(crashed.size, runs.length - completed.length, expected.length - owed.length)).toBeGreaterThan(1);
  },
);

/** Counts the work of two instances that start `count` schedules, and run two ticks of each. */
async function costOf(count: number): Promise<Record<string, number>> {
  const { cluster, internet } = await TestCluster.open();
  onTestFinished(() => cluster.close());
  await cluster.setDate('2027-03-01T02:59:58Z');
  const clients = [await cluster.connect(), await cluster.connect()];
  const index = async (): Promise<number> => (await (clients[0] as LockClient).inspect('job 0')).index;
  const firstIndex = await index();
  const spies = {
    clockReads: vi.spyOn(ClientClock.prototype, 'now'),
    timers: vi.spyOn(ClientClock.prototype, 'after'),
    segments: vi.spyOn(internet, 'carry'),
    nextTicks: vi.spyOn(Cron.prototype, 'nextRun'),
    latestTicks: vi.spyOn(Cron.prototype, 'previousRuns'),
  };
  let runs = 0;
  for (const client of clients)
    for (let job = 0; job < count; job++) client.schedule(`job ${job}`, '* * * * *', () => runs++);
  await cluster.advance('65s');
  expect(runs).toBe(2 * count);
  const cost = Object.entries(spies).map(([what, { mock }]) => [what, mock.calls.length]);
  vi.restoreAllMocks();
  return { ...Object.fromEntries(cost), logEntries: (await index()) - firstIndex };
}

test('1,000 schedules cost at most 11 times as many timers, messages and log entries as 100', async () => {
  const [few, many] = [await costOf(100), await costOf(1000)];
  expect(Object.keys(few).filter((what) => !((many[what] as number) / (few[what] as number) <= 11))).toEqual([]);
});
