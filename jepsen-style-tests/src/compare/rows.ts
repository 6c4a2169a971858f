/**
 * The situations that are compared. Faults aim by role and time, because one seed gives two versions different runs.
 *
 * A row has a lasting condition, an event, and three or five instances. The faults end 18 s after the event, which is
 * longer than a session's TTL.
 *
 * In the few rows whose name has `contended`, the clients also call `withLock` on one name, 60 times a second in all,
 * and hold it for 2 ms. These rows cost several times as much as the others.
 */
import type { Instance } from './instance.ts';
import type { Stage } from './stage.ts';

/** Longer than the cluster needs to replace a voter, so that the event meets the result of that. */
const SETTLE_MS = 8000;
/** Enough for a condition that affects no voter. */
const CONNECT_MS = 1000;
/** Faults last this long after the event. It exceeds the default session TTL, so that a lock at risk is lost. */
const AFTERMATH_MS = 18_000;
const ROLLING_STEP_MS = 4000;
const BLUE_GREEN_MS = 10_000;

/** Begins a condition, and returns how to end it if it takes a voter out. */
type Condition = (stage: Stage) => (() => void) | undefined;
/** `cast` has the instances in the order of their roles before the condition: leader, two followers, and the rest. */
type Event = (stage: Stage, cast: readonly Instance[]) => void | Promise<void>;

function fillPools(instances: readonly Instance[]): () => void {
  const disks = instances.map(({ volume }) => volume.disk);
  for (const disk of disks) disk?.fillPool();
  return () => {
    for (const disk of disks) disk?.drainPool();
  };
}

const CONDITIONS = {
  healthy: () => undefined,
  'busy leader': (stage) => fillPools(stage.byRole.slice(0, 1)),
  'busy follower': (stage) => fillPools(stage.byRole.slice(1, 2)),
  'busy fleet': (stage) => fillPools(stage.instances),
  'voter down'(stage) {
    const [, voter] = stage.byRole;
    voter?.crash();
    return () => stage.start(voter);
  },
  proxy: (stage): undefined => {
    for (const voter of stage.byRole.slice(0, 3)) stage.startBehindProxy(voter);
  },
  'slow network'(stage): undefined {
    Object.assign(stage.context.internet.shape, { minDelayUs: 25_000, maxDelayUs: 75_000 });
  },
} satisfies Record<string, Condition>;

const EVENTS = {
  'leader crashes': (stage) => stage.byRole[0]?.crash(),
  'follower crashes': (stage, [, first, second]) => (stage.byRole[0] === second ? first : second)?.crash(),
  partition: (stage) => stage.byRole[0]?.cutOff(),
  async 'rolling deploy'(stage, cast) {
    for (const old of cast.toReversed()) {
      stage.start();
      await stage.pass(ROLLING_STEP_MS);
      old.close();
    }
  },
  async 'blue-green deploy'(stage, cast) {
    for (const _ of cast) stage.start();
    await stage.pass(BLUE_GREEN_MS);
    for (const old of cast) old.close();
  },
  'scale-in'(_, [leader, , follower]) {
    leader?.close();
    follower?.close();
  },
} satisfies Record<string, Event>;

function followerStalls(stage: Stage): void {
  stage.after(AFTERMATH_MS, fillPools(stage.byRole.slice(1, 2)));
}

/** One follower stalls, and the others after a second of many grants, as on shared storage. */
async function staggeredStall(stage: Stage): Promise<void> {
  fillPools(stage.byRole.slice(1, 2));
  for (let ms = 0; ms < 800; ms += 100) stage.probeAfter(ms);
  await stage.pass(1000);
  stage.after(AFTERMATH_MS, fillPools(stage.instances));
}

/** Adds contention for one name, from the start of `event` until the faults end. */
function contended(event: Event): Event {
  return async (stage, cast) => {
    const end = stage.contend();
    await event(stage, cast);
    stage.after(AFTERMATH_MS, end);
  };
}

export interface Row {
  /** Whether the event is the only fault. */
  readonly isHealthy: boolean;
  /** Creates a cluster, applies the faults, and ends them. */
  run(stage: Stage): Promise<void>;
}

function rowsOf(name: string, condition: Condition, event: Event, sizes = [3, 5]): [string, Row][] {
  return sizes.map((size) => {
    const run = async (stage: Stage): Promise<void> => {
      await stage.bootstrap(size);
      const cast = stage.byRole;
      stage.log('driver', 'the condition begins');
      const end = condition(stage);
      stage.probeAfter(0);
      await stage.pass(end === undefined ? CONNECT_MS : SETTLE_MS);
      stage.log('driver', 'the event begins');
      await event(stage, cast);
      stage.probeAfter(0);
      await stage.pass(AFTERMATH_MS);
      stage.log('driver', 'the faults end');
      stage.after(0, () => {
        end?.();
        stage.context.internet.mendAll();
      });
    };
    return [`${name}, ${size}`, { isHealthy: condition === CONDITIONS.healthy, run }];
  });
}

/** The key is "condition, event, number of instances". */
export const ROWS: ReadonlyMap<string, Row> = new Map([
  ...Object.entries(CONDITIONS).flatMap(([during, condition]) =>
    Object.entries(EVENTS).flatMap(([name, event]) => rowsOf(`${during}, ${name}`, condition, event)),
  ),
  ...rowsOf('proxy, staggered stall', CONDITIONS.proxy, staggeredStall),
  ...rowsOf('proxy, follower stalls', CONDITIONS.proxy, followerStalls),
  // These cost several times as much as the others, so there are only a few.
  ...rowsOf('healthy, rolling deploy, contended', CONDITIONS.healthy, contended(EVENTS['rolling deploy']), [3]),
  ...rowsOf(
    'busy leader, contended',
    CONDITIONS['busy leader'],
    contended(() => {}),
    [3],
  ),
  ...rowsOf(
    'busy follower, contended',
    CONDITIONS['busy follower'],
    contended(() => {}),
    [3],
  ),
  ...rowsOf('proxy, follower stalls, contended', CONDITIONS.proxy, contended(followerStalls)),
]);
