/** `locks.limiter` beside Bottleneck on Redis, each shared by three processes. */
import type { Quota, WorkerSettings } from '../limiter/worker-process.ts';
import { nowMs, Worker } from '../limiter/workers.ts';
import { median } from '../measure/statistics.ts';
import { pause } from '../processes/children.ts';
import { formatCount, formatNumber } from '../report/format.ts';
import type { Findings } from '../report/report.ts';
import { lockdSystem } from '../systems/lockd-system.ts';
import { defaultRedisSystem, redisSystem } from '../systems/redis-system.ts';
import type { LockSystem } from '../systems/system.ts';
import { type Context, freshPrefix, isLeftOut, stopSystems } from './context.ts';

export interface LimiterOptions {
  readonly repeats: number;
  readonly seconds: number;
}

interface Figures {
  readonly usePercent: number;
  readonly mostInPeriod: number;
  readonly freshCallMs: number;
  readonly callMs: number;
  readonly rateOnlyCallMs: number;
  readonly pauseMs: number;
}

type Target = Omit<WorkerSettings, 'name' | 'quota'>;

const QUOTA = { concurrency: 5, rate: 40, perMs: 1000, maxHoldMs: 3000 } satisfies Quota;
/** No call of the measurement of time waits for this one. */
const AMPLE: Quota = { ...QUOTA, rate: 1000 };
const WARM_UP_MS = 6000;
const CANDIDATES: readonly (readonly [name: string, system: LockSystem, kind: Target['kind']])[] = [
  ['lockd, 3 nodes', lockdSystem({ nodes: 3 }), 'lockd'],
  ['Bottleneck with a reservoir, Redis with its defaults', defaultRedisSystem, 'reservoir'],
  ['Bottleneck with a reservoir, synced Redis', redisSystem, 'reservoir'],
  ['Bottleneck with a reservoir and a quick heartbeat, synced Redis', redisSystem, 'quickReservoir'],
  ['Bottleneck with minTime, synced Redis', redisSystem, 'minTime'],
];

export async function runLimiter(context: Context, { repeats, seconds }: LimiterOptions): Promise<Findings> {
  const skipped: string[] = [];
  const candidates = CANDIDATES.filter(([, system]) => !isLeftOut(context, system, skipped));
  const running = await Promise.all(candidates.map(([, system]) => system.start(context.scratch)));
  const rounds = candidates.map((): Figures[] => []);
  try {
    for (let round = 1; round <= repeats; round++)
      for (const [at, [name, , kind]] of candidates.entries()) {
        context.log(`round ${round} of ${repeats}: ${name} …`);
        const target = { kind, endpoints: running[at]?.driver.endpoints ?? [] };
        const backlog = await measureBacklog(target, 1000 * seconds);
        rounds[at]?.push({ ...backlog, ...(await measureCall(target)), pauseMs: await measureCrash(target) });
      }
  } finally {
    await stopSystems(running);
  }
  const rows = candidates.map(([name], at) => {
    const all = (figure: keyof Figures): number[] => rounds[at]?.map((each) => each[figure]) ?? [];
    return [
      name,
      formatNumber(median(all('usePercent'))),
      formatCount(Math.max(0, Math.max(...all('mostInPeriod')) - QUOTA.rate)),
      formatNumber(median(all('rateOnlyCallMs'))),
      formatNumber(median(all('callMs'))),
      formatNumber(median(all('freshCallMs'))),
      formatNumber(median(all('pauseMs')) / 1000),
    ];
  });
  const notes = [
    `Three processes share a limit of ${QUOTA.concurrency} calls at once and ${QUOTA.rate} a second, with a \`maxHold\` or \`expiration\` of ${QUOTA.maxHoldMs / 1000} s. Medians of ${repeats} rounds, and the largest excess.`,
    `For the use and the excess, 30 callers keep a backlog for ${seconds} s. It begins in the middle of a period, and each function takes 20 ms. The excess is the number of starts above the rate, in the worst period of one second.`,
    'On Redis, Bottleneck refills a reservoir and frees expired permits at a call or at its heartbeat, which comes every 5 s by default. The quick one comes every 250 ms.',
    `The time is that of a whole call of an empty function, with one caller in each process, and a rate that it does not reach. It is measured in the first 2 s of the processes, and again after ${WARM_UP_MS / 1000} s of constant calls. The calls with the rate alone follow, after a warm-up of their own. With a concurrency, lockd waits for a second commit, which frees the permit.`,
    'For the pause, one process is killed while it has all permits. It is the time from the kill to the next start in another process.',
  ];
  const columns = [
    '',
    'use of the rate, %',
    'excess in a period',
    'call with the rate alone, ms',
    'with the concurrency too, ms',
    'the same in a fresh process, ms',
    'pause after a crash, s',
  ];
  return {
    title: 'A limiter beside Bottleneck',
    systems: running.map(({ version }, at) => {
      const [name, { description }] = candidates[at] as (typeof CANDIDATES)[number];
      return { name, version, description };
    }),
    tables: [{ title: 'One quota for three processes', columns, rows, notes }],
    charts: [],
    notes: skipped,
    data: rounds,
  };
}

function settingsOf(target: Target, quota: Quota): WorkerSettings {
  return { ...target, quota, name: freshPrefix('limiter') };
}

function measureBacklog(target: Target, forMs: number): Promise<Pick<Figures, 'usePercent' | 'mostInPeriod'>> {
  return Worker.withThree(settingsOf(target, QUOTA), async (workers) => {
    await pause(QUOTA.perMs / 2);
    const untilMs = nowMs() + forMs;
    await Promise.all(workers.map((worker) => worker.run({ callers: 10, takesMs: 20, restMs: 0, untilMs })));
    const starts = workers.flatMap(({ startsMs }) => startsMs).sort((a, b) => a - b);
    const inPeriodFrom = (fromMs: number): number =>
      starts.filter((ms) => ms >= fromMs && ms < fromMs + QUOTA.perMs).length;
    // The first starts are the burst of a full quota.
    const steady = starts.slice(QUOTA.rate);
    const spans = steady.slice(QUOTA.rate).map((ms, at) => ms - (steady[at] as number));
    const meanMs = spans.reduce((sum, ms) => sum + ms, 0) / spans.length;
    return { usePercent: (100 * QUOTA.perMs) / meanMs, mostInPeriod: Math.max(...starts.map(inPeriodFrom)) };
  });
}

function measureCall(target: Target): Promise<Pick<Figures, 'freshCallMs' | 'callMs' | 'rateOnlyCallMs'>> {
  return Worker.withThree(settingsOf(target, AMPLE), async (workers) => {
    const medianMs = async (restMs: number, forMs: number, isRateOnly = false): Promise<number> => {
      const untilMs = nowMs() + forMs;
      await Promise.all(workers.map((worker) => worker.run({ callers: 1, takesMs: 0, restMs, untilMs, isRateOnly })));
      return median(workers.flatMap(({ callsMs }) => callsMs.splice(0)));
    };
    const freshCallMs = await medianMs(20, 2000);
    await medianMs(0, WARM_UP_MS);
    const callMs = await medianMs(20, 2000);
    await medianMs(5, 1000, true);
    return { freshCallMs, callMs, rateOnlyCallMs: await medianMs(20, 2000, true) };
  });
}

function measureCrash(target: Target): Promise<number> {
  return Worker.withThree(settingsOf(target, QUOTA), async ([victim, ...others]) => {
    const load = { callers: QUOTA.concurrency, takesMs: 2000, restMs: 0, untilMs: Number.MAX_SAFE_INTEGER };
    victim.begin(load);
    await victim.until('all permits', () => victim.startsMs.length >= QUOTA.concurrency);
    for (const worker of others) worker.begin(load);
    await pause(100);
    victim.kill();
    const killedMs = nowMs();
    const starts = (): number[] => others.flatMap(({ startsMs }) => startsMs);
    await others[0].until('a start after the crash', () => starts().length > 0);
    return Math.min(...starts()) - killedMs;
  });
}
