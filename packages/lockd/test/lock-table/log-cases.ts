/**
 * The logs that `node scripts/keep-logs.ts` records. Tests replay the recorded bytes, and a release's log is recorded
 * only once. So to cover more, add a case with a new name instead of changing one.
 */
import * as fc from 'fast-check';
import { type Command, LOSS, OP } from '../../src/lock-table/commands/definitions.ts';
import type { LevelRules } from '../../src/lock-table/commands/level-rules.ts';
import { FIRST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { LeaderBooks } from './leader-books.ts';
import type { LogStep } from './recorded-logs.ts';
import type { Call } from './recording-sink.ts';
import { keyedScript, type Step, story } from './scripts.ts';
import { type Client, TableFixture } from './table-fixture.ts';

const HASH_EVERY = 10;
const WAIT_MS = 1000;

/** A table that keeps its log. */
class Log extends TableFixture {
  readonly steps: LogStep<Command>[] = [];
  override checkedCount = 0;

  constructor() {
    super(undefined, FIRST_LEVEL);
  }

  override apply(command: Command): Call[] {
    if (this.index % HASH_EVERY === 0) this.steps.push({ read: 'stateHash' });
    this.steps.push({ term: this.term, command });
    return super.apply(command);
  }

  raise(level: number): void {
    if (level === this.table.level) return;
    this.steps.push({ level });
    this.table.raiseLevel(level, ++this.index, this.term);
  }

  /** Proposes to break a deadlock among these waits, by ending or granting the first. */
  breakDeadlock(...waits: (readonly [Client, number])[]): void {
    this.apply([OP.breakDeadlock, this.term, waits.flatMap(([client, handle]) => [client.id, handle])]);
  }
}

/** Writes a log for a cluster at `level`, or returns false if that level lacks the commands or rules that it needs. */
type Case = (log: Log, level: number) => boolean;

function from(firstLevel: number, write: (log: Log, a: Client, b: Client, c: Client, d: Client) => void): Case {
  return (log, level) => {
    if (level < firstLevel) return false;
    log.raise(level);
    write(log, log.open('a'), log.open('b'), log.open('c'), log.open('d'));
    return true;
  };
}

const names = (count: number): string[] => Array.from({ length: count }, (_, number) => `n${number}`);

/** Returns the handle of a request that needs no wait. */
const hold = (client: Client, name: string, options: Parameters<Client['acquire']>[2] = {}): number =>
  client.acquire(name, 0, options).handle;

/** Returns a wait of a caller that holds the locks `holding`. */
function wait(
  client: Client,
  name: string,
  holding: number[],
  options: Parameters<Client['acquire']>[2] = {},
): readonly [Client, number] {
  return [client, client.acquire(name, WAIT_MS, { ...options, holding }).handle];
}

/** For each rule, a log whose results depend on it. */
const RULE_CASES: Record<keyof LevelRules, Case> = {
  limitPerRequest: from(1, (_, a, b, c) => {
    const permit = hold(a, 'permits', { permits: 2 });
    hold(b, 'permits', { permits: 3 });
    hold(c, 'permits');
    c.acquireAll(['permits', 'other'], 0);
    hold(a, 'permits', { reenter: [permit] });
    a.setLimit('permits', 4);
    hold(a, 'lock');
    hold(b, 'lock', { permits: 2 });
    a.setLimit('lock', 2);
  }),
  reentryExtendsDelays: from(1, (_, a, b) => {
    hold(a, 'x', { reenter: [hold(a, 'x')], minHoldMs: 300, lockDelayMs: 200 });
    a.expire();
    hold(b, 'x');
  }),
  reentryKeepsMode: from(1, (_, a, b) => {
    const outer = hold(a, 'x');
    hold(a, 'x', { reenter: [outer], mode: 'shared' });
    a.release(outer);
    hold(b, 'x', { mode: 'shared' });
  }),
  holdingListsOnlyGrants: from(1, (_, a, b) => {
    hold(b, 'x');
    hold(a, 'y', { holding: [a.acquire('x').handle, hold(a, 'z')] });
  }),
  reportsRetryAfter: from(1, (_, a, b) => {
    a.release(hold(a, 'x', { minHoldMs: 300 }));
    hold(b, 'x');
  }),
  recordsTimes: from(1, (_, a, b) => {
    hold(a, 'x', { mode: 'shared' });
    hold(b, 'x', { mode: 'shared' });
  }),
  stealReservesOtherNames: from(1, (_, a, b, c) => {
    a.acquireAll(['x', 'y']);
    hold(b, 'x', { steal: true });
    hold(c, 'y');
  }),
  cancelUndoesGrant: from(1, (_, a, b) => {
    a.cancel(hold(a, 'x', { minHoldMs: 300 }));
    hold(b, 'x');
  }),
  downgradeNeedsSoleHandle: from(1, (_, a, b) => {
    const outer = hold(a, 'x');
    hold(a, 'x', { reenter: [outer] });
    a.downgrade(outer);
    hold(b, 'x', { mode: 'shared' });
  }),
  holderOvertakesAcquireAll: from(1, (_, a, b, c) => {
    const [x, z] = [hold(a, 'x'), hold(c, 'z')];
    b.acquireAll(['x', 'y', 'z']);
    wait(a, 'y', [x]);
    wait(a, 'z', [x]);
    c.release(z);
  }),
  detectsDeadlocks: from(1, (log, a, b) => {
    const [x, y] = [hold(a, 'x'), hold(b, 'y')];
    wait(a, 'y', [x]);
    wait(b, 'x', [y]);
    log.steps.push({ read: 'mayDeadlock' });
  }),
  countsSteps: from(1, (log, a) => {
    a.acquire('x', 0, {}, 60_000);
    log.steps.push({ read: 'steps' });
  }),

  sharedBypassesQueue: from(1, (_, a, b) => {
    const shared = hold(a, 'x', { mode: 'shared' });
    b.acquire('x');
    wait(a, 'x', [shared], { mode: 'shared' });
  }),
  readyStealerGoesFirst: from(2, (log, a, b, c) => {
    hold(a, 'x');
    const { handle } = b.acquire('x', WAIT_MS, { steal: true, stealAfterMs: 400 });
    c.acquire('x', WAIT_MS, { steal: true, stealAfterMs: 400 });
    log.apply([OP.endAsking, b.id, handle, log.term]);
  }),
  serveRefusesOverLimit: from(2, (log, a, b, c, d) => {
    // The grant of the acquire-all uses up the entry's work budget.
    const permit = hold(a, 'permits', { permits: 3 });
    b.acquireAll(['permits', ...names(999)]);
    c.acquire('permits', WAIT_MS, { permits: 3, count: 3 });
    a.setLimit('permits', 2);
    a.release(permit);
    log.finishWork();
    b.close();
    log.finishWork();

    // Only the order of the queue blocks the wait that exceeds the limit.
    const [x, y] = [hold(a, 'x'), hold(d, 'y')];
    const holder = wait(d, 'x', [y]);
    hold(log.open('e'), 'held permits', { permits: 3 });
    for (const name of ['held permits', 'free permits']) {
      const { handle } = c.acquireAll([name, 'y']);
      const overLimit = wait(a, name, [x], { permits: 3, count: 3 });
      a.setLimit(name, 2);
      log.breakDeadlock(overLimit, [c, handle], holder);
    }
  }),
  stealReservesPerHandle: from(2, (_, a, b, c) => {
    const { handle } = a.acquireAll(['x', 'y']);
    const inner = hold(a, 'y', { reenter: [handle] });
    hold(b, 'x', { steal: true });
    a.release(handle);
    hold(c, 'y');
    a.release(inner);
    hold(c, 'y');
  }),
  reservationKeepsForcedBy: from(1, (_, a) => {
    a.release(hold(a, 'x', { minHoldMs: 300, metadata: ['by', 'ops'] }));
  }),
  upgradesSharedReentry: from(2, (_, a, b) => {
    const outer = hold(a, 'x');
    a.upgrade(hold(a, 'x', { reenter: [outer], mode: 'shared' }));
    a.release(outer);
    hold(b, 'x', { mode: 'shared' });
  }),
  completionAnswersWaiters: from(1, (_, a, b, c) => {
    const job = hold(a, 'x', { onceKey: 'k' });
    for (const client of [b, c]) client.acquire('x', WAIT_MS, { onceKey: 'k' });
    c.detach();
    a.complete(job, 'k');
    c.attach();
    a.release(job);
  }),
  overtakingHasBudget: from(2, (_, a, b, c, d) => {
    const [x, y, unrelated] = [hold(a, 'x'), hold(c, 'y'), hold(d, 'unrelated')];
    b.acquireAll(['x', 'y', ...names(998)]);
    for (let count = 0; count < 200; count++) wait(d, 'y', [unrelated]);
    wait(a, 'y', [x]);
    c.release(y);
  }),
  tracksLongestTtl: from(1, (_, a) => void a.close()),
  visitCostsPerName: from(1, (log, a, b) => {
    hold(a, 'n0');
    const last = hold(a, 'last');
    for (let count = 0; count < 20; count++) b.acquireAll(names(60));
    b.acquire('last');
    b.detach();
    a.release(last);
    b.attach();
    log.finishWork();
  }),
  boundsReportedCycle: from(2, (log, a) => {
    const ring = names(101);
    const holds = ring.map((name) => hold(a, name));
    log.breakDeadlock(...ring.map((name, place) => wait(a, name, [holds.at(place - 1) as number])));
  }),
  verdictUsesPinnedHolds: from(2, (log, a, b, c) => {
    // The release of the other permit would not suffice.
    const [permit, x] = [hold(a, 'permits', { permits: 2 }), hold(c, 'x')];
    hold(b, 'permits', { permits: 2 });
    log.breakDeadlock(wait(c, 'permits', [x], { permits: 2, count: 2 }), wait(a, 'x', [permit]));
  }),
  latchQueuesHaveReservedNames: from(2, (_, a, b, c) => {
    hold(c, 'latch:2:x');
    for (const client of [a, b]) client.acquire('x', WAIT_MS, { latch: 2 });
    a.acquire('y', WAIT_MS, { latch: 1 });
    b.countDown('y', 'first');
  }),
};

/** The most holders of a lock, and waiters ahead of a request, that the deadlock check of level 2 examines. */
const EXAMINED = 1000;

const DEADLOCK_CASES: Record<string, Case> = {
  'a deadlock of two locks': from(2, (log, a, b, c) => {
    const [x, y] = [hold(a, 'x'), hold(b, 'y')];
    const waits = [wait(a, 'y', [x]), wait(b, 'x', [y])] as const;
    log.breakDeadlock(waits[0]);
    log.breakDeadlock(wait(c, 'x', []), ...waits);
    log.breakDeadlock(...waits);
    log.breakDeadlock(...waits);
  }),
  'a deadlock with several waits of one holder': from(2, (log, a, b) => {
    const [x, y, z] = [hold(a, 'x'), hold(b, 'y'), hold(b, 'z')];
    log.breakDeadlock(wait(b, 'x', [y, z]), wait(a, 'y', [x]), wait(a, 'z', [x]));
  }),
  'a deadlock through a re-entry and an acquire-all': from(2, (log, a, b) => {
    const inner = hold(a, 'y', { reenter: [a.acquireAll(['x', 'y']).handle] });
    const z = hold(b, 'z');
    log.breakDeadlock([b, b.acquireAll(['free', 'y'], WAIT_MS, { holding: [z] }).handle], wait(a, 'z', [inner]));
  }),
  'a deadlock with shared holders': from(2, (log, a, b, c) => {
    hold(c, 'x', { mode: 'shared' });
    const [x, y] = [hold(a, 'x', { mode: 'shared' }), hold(b, 'y')];
    const [writer, holder] = [wait(c, 'x', []), wait(a, 'y', [x])];
    log.breakDeadlock(wait(b, 'x', [y], { mode: 'shared' }), writer, holder);
    log.breakDeadlock(wait(b, 'x', [y]), holder);
  }),
  'a deadlock of a shared wait and an exclusive holder': from(2, (log, a, b) => {
    const [x, y] = [hold(a, 'x'), hold(b, 'y')];
    log.breakDeadlock(wait(b, 'x', [y], { mode: 'shared' }), wait(a, 'y', [x]));
  }),
  'a deadlock with permits': from(2, (log, a, b, c, d) => {
    const [first, second] = [hold(a, 'permits', { permits: 3 }), hold(b, 'permits', { permits: 3 })];
    d.release(hold(d, 'permits', { permits: 3, minHoldMs: 300 }));
    const [x, y] = [hold(c, 'x'), hold(c, 'y')];
    const waits = [wait(c, 'permits', [x, y], { permits: 3 }), wait(a, 'x', [first])] as const;
    log.breakDeadlock(...waits);
    log.breakDeadlock(...waits, wait(b, 'y', [second]));
  }),
  'a deadlock by the order of a queue': from(2, (log, a, b, c, d) => {
    const [x, y, taken] = [hold(a, 'x'), hold(b, 'y'), hold(d, 'z')];
    const all = [c, c.acquireAll(['y', 'z']).handle] as const;
    const waits = [wait(a, 'z', [x]), all, wait(b, 'x', [y])] as const;
    log.breakDeadlock(...waits);
    a.detach();
    d.release(taken);
    log.breakDeadlock(...waits);
    a.attach();
    log.breakDeadlock(...waits);
  }),
  'a deadlock behind a disconnected waiter': from(2, (log, a, b, c, d) => {
    const [x, y] = [hold(a, 'x'), hold(b, 'y')];
    d.acquireAll(['y', 'z']);
    const all = [c, c.acquireAll(['y', 'z']).handle] as const;
    const waits = [wait(a, 'z', [x]), all, wait(b, 'x', [y])] as const;
    c.detach();
    log.breakDeadlock(...waits);
  }),
  'a deadlock with a wait that may overtake': from(2, (log, a, b, c) => {
    const x = hold(a, 'x');
    const [y, z] = [hold(b, 'y'), hold(a, 'z')];
    hold(c, 'taken');
    const all = [b, b.acquireAll(['x', 'taken'], WAIT_MS, { holding: [y] }).handle] as const;
    log.breakDeadlock(all, wait(a, 'y', [x]), wait(a, 'taken', [x, z]));
  }),
  'a deadlock behind many holders': from(2, (log, a, b, c) => {
    const others = Array.from({ length: EXAMINED }, () => hold(c, 'x', { mode: 'shared' }));
    const [x, y] = [hold(a, 'x', { mode: 'shared' }), hold(b, 'y')];
    const waits = [wait(b, 'x', [y]), wait(a, 'y', [x])] as const;
    log.breakDeadlock(...waits);
    c.release(others[0] as number);
    log.breakDeadlock(...waits);
  }),
  'a deadlock behind many waiters': from(2, (log, a, b, c, d) => {
    const [x, y] = [hold(a, 'x'), hold(b, 'y')];
    const all = [c, c.acquireAll(['y', 'z']).handle] as const;
    const others = Array.from({ length: EXAMINED }, () => d.acquire('z').handle);
    const waits = [wait(a, 'z', [x]), all, wait(b, 'x', [y])] as const;
    log.breakDeadlock(...waits);
    d.cancel(others[0] as number);
    log.breakDeadlock(...waits);
  }),
};

/** Writes random commands. With `isUpgraded`, the log passes through every level. */
async function generated(scripts: fc.Arbitrary<Step[]>, seed: number, isUpgraded: boolean): Promise<Case> {
  const steps = (await fc.sample(scripts, { seed, numRuns: 8 })).flat();
  return (log, level) => {
    if (isUpgraded && level === FIRST_LEVEL) return false;
    const books = new LeaderBooks(log.table);
    const writer = books.writer();
    for (const [place, step] of steps.entries()) {
      log.raise(isUpgraded ? FIRST_LEVEL + Math.floor((place * level) / steps.length) : level);
      writer.index = log.index;
      const command = writer.next(step);
      log.term = writer.term;
      if (command !== undefined) books.note(log.apply(command));
    }
    return true;
  };
}

const GENERATED_CASES: [string, Case][] = [];
for (let seed = 0; seed < 4; seed++)
  GENERATED_CASES.push(
    [`random commands ${seed}`, await generated(keyedScript(200), seed, false)],
    [`random commands on two names ${seed}`, await generated(story, seed, false)],
    [`random commands during upgrades ${seed}`, await generated(keyedScript(200), 100 + seed, true)],
  );

/** Leaves state in the form of each level for the next one. */
const upgrades: Case = (log, level) => {
  if (level === FIRST_LEVEL) return false;
  const [a, b, c] = [log.open('a'), log.open('b'), log.open('c')];
  const permit = hold(a, 'permits', { permits: 2 });
  const outer = hold(a, 'entered');
  hold(a, 'entered', { reenter: [outer], mode: 'shared' });
  log.raise(2);
  hold(b, 'permits', { permits: 3 });
  hold(a, 'permits', { reenter: [permit] });
  a.release(outer);
  hold(b, 'entered', { mode: 'shared' });
  b.acquire('latch', WAIT_MS, { latch: 1 });
  const { handle } = a.acquireAll(['x', 'y']);
  hold(a, 'y', { reenter: [handle] });
  hold(b, 'x', { steal: true });
  log.raise(level);
  c.acquire('latch', WAIT_MS, { latch: 1 });
  a.countDown('latch', 'first');
  a.release(handle);
  hold(c, 'y');
  return true;
};

const LEVEL_4_CASES: Record<string, Case> = {
  'a record that releases its lock': from(4, (log, a, b, c) => {
    const job = hold(a, 'job', { onceKey: 'monday' });
    b.acquire('job', WAIT_MS, { onceKey: 'monday' });
    c.acquire('job', WAIT_MS, { onceKey: 'tuesday' });
    const finish: Command = [OP.complete, a.id, a.epoch, ++a.seq, a.acked, job, 'monday', 60_000, 1];
    log.apply(finish);
    log.apply(finish);
  }),
  'reported losses': from(4, (log, a, b) => {
    const outer = hold(a, 'entered');
    hold(a, 'entered', { reenter: [outer] });
    log.apply([OP.release, a.id, a.epoch, ++a.seq, a.acked, outer, LOSS['max-hold']]);
    const losses = names(1500).flatMap((name) => [hold(b, name), LOSS['session-ended']]);
    log.apply([OP.close, b.id, b.epoch, ++b.seq, b.acked, losses]);
  }),
};

/** Returns the steps of each case that a cluster at `level` can run, by name. */
export function logCases(level: number): Map<string, LogStep<Command>[]> {
  const cases = Object.entries({ ...RULE_CASES, ...DEADLOCK_CASES, ...LEVEL_4_CASES, upgrades });
  const logs = new Map<string, LogStep<Command>[]>();
  for (const [name, write] of [...cases, ...GENERATED_CASES]) {
    const log = new Log();
    if (write(log, level)) logs.set(name, [...log.steps, { read: 'stateHash' }]);
  }
  return logs;
}
