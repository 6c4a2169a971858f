/** Compares `withLock` of embedded instances with `redlock.using`, with the network and disk delays of a cloud. */
import type { DriverSpec } from '../drivers/driver.ts';
import { bundleLibrary } from '../embedded/application.ts';
import type { LoadGenerator } from '../load/load-generator.ts';
import { withSlowSyncs } from '../processes/slow-syncs.ts';
import { Distance } from '../relay/distance.ts';
import type { Findings } from '../report/report.ts';
import { embedCluster } from '../systems/embedded-system.ts';
import { defaultRedisSystem, redlockSystem } from '../systems/redis-system.ts';
import type { LockSystem } from '../systems/system.ts';
import { type Context, isLeftOut, selectRows } from './context.ts';
import {
  type Cleanups,
  type Contender,
  connectLoad,
  measureInTurns,
  QUIET_CALLS_PER_SECOND,
  quietTable,
  type Row,
  withCleanups,
} from './paired.ts';
import {
  BASELINE,
  describeSystem,
  EMBEDDED,
  ONE_REDIS,
  UNAWAITED_BASELINE,
  type WithLockOptions,
} from './with-lock.ts';

export interface CloudOptions extends WithLockOptions {
  readonly roundTripMs: number;
  readonly syncMs: number;
}

export async function runWithLockInCloud(context: Context, options: CloudOptions): Promise<Findings> {
  const { roundTripMs, syncMs, repeats, quietMs } = options;
  const notes: string[] = [];
  const systems: Findings['systems'][number][] = [];
  const directory = context.scratch.make('cloud');
  const library = await bundleLibrary();

  async function measure(cleanups: Cleanups): Promise<readonly Row[]> {
    const distance = new Distance(roundTripMs, directory);
    cleanups.push(() => distance.stop());
    const connect = (spec: DriverSpec): Promise<LoadGenerator> => connectLoad(cleanups, spec, options.workers);
    const all: Contender[] = [];
    const add = (name: string, baseline: string, load: LoadGenerator): void =>
      void all.push({ name, baseline, load, system: { processes: async () => [] } });

    /** Returns the endpoints. The first `nearCount` servers are on the caller's machine. */
    async function startRedis(system: LockSystem, nearCount: number): Promise<string[]> {
      const running = await system.start(context.scratch);
      cleanups.push(() => running.stop());
      systems.push(describeSystem(system, running.version));
      const ports = running.driver.endpoints.map((endpoint) => Number(new URL(endpoint).port));
      const far = await distance.to(ports.slice(nearCount));
      return [...ports.slice(0, nearCount), ...far].map((port) => `redis://127.0.0.1:${port}`);
    }

    if (!isLeftOut(context, redlockSystem, notes)) {
      const [three, one] = [await startRedis(redlockSystem, 1), await startRedis(defaultRedisSystem, 0)];
      add(ONE_REDIS, BASELINE, await connect({ type: 'redlock-using', endpoints: one, redisOptions: {} }));
      add(BASELINE, BASELINE, await connect({ type: 'redlock-using', endpoints: three }));
      add(UNAWAITED_BASELINE, UNAWAITED_BASELINE, await connect({ type: 'redlock-unawaited', endpoints: three }));
    }
    const leaderChecks: (() => Promise<boolean>)[] = [];
    for (const awaitRelease of [true, false]) {
      const embed = (spec: DriverSpec) =>
        connect({ ...spec, library, embedOptions: { ...spec.embedOptions, awaitRelease } });
      const cluster = await embedCluster(context.scratch, embed, distance);
      const [leader, follower] = await cluster.leaderFirst();
      const [suffix, baseline] = awaitRelease ? ['', BASELINE] : [', awaitRelease: false', UNAWAITED_BASELINE];
      add(EMBEDDED.leader + suffix, baseline, leader);
      add(EMBEDDED.follower + suffix, baseline, follower);
      leaderChecks.push(async () => (await cluster.leaderFirst())[0] === leader);
    }
    const contenders = selectRows(all, options.only);
    // Without rounds, this only warms up. With these delays, one worker makes too few calls for that.
    await measureInTurns(context, contenders, { ...options, repeats: 0 });
    const quiet = { ...options, workers: [1], measureMs: quietMs };
    const measured = await measureInTurns(context, contenders, quiet, { intervalMs: 1000 / QUIET_CALLS_PER_SECOND });
    for (const stillLeads of leaderChecks)
      if (!(await stillLeads()))
        notes.push('**A leader changed, so the roles in this table are wrong. Run it again.**');
    return measured;
  }

  const rows = await withSlowSyncs(directory, syncMs, () => withCleanups(measure));
  const title = `with round trips of ${roundTripMs} ms and syncs of ${syncMs} ms`;
  const method = `The time of a whole call with an empty body, in warm processes. Medians of ${repeats} rounds of ${quietMs / 1000} s, in which the calls take turns.`;
  return {
    title: "withLock beside redlock.using, with a cloud's delays",
    systems,
    tables: [quietTable(title, 'speed × 3 Redis', rows, method)],
    charts: [],
    notes: [
      ...notes,
      "A release that is not awaited is compared with Redlock's that is not awaited.",
      'All processes run on this machine. Relays delay the traffic, and add their own CPU time. A preloaded library delays the syncs.',
      "The three instances use TLS, and are a round trip apart. So are the three synced Redis servers, without TLS, and one is on the caller's machine. The default Redis is a round trip away, is not replicated, and syncs no write.",
    ],
    data: { rows },
  };
}
