import { withGrace } from '@lockd/client/protocol';
import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  type Command,
  defaultOptions,
  MODE,
  OP,
  OPTION,
  shortestOptions,
} from '../../src/lock-table/commands/definitions.ts';
import { STEP_MS } from '../../src/lock-table/state/steps.ts';
import { LeaseFixture } from './lease-fixture.ts';

/** One node that leads term after term, and commits what it proposes at once. */
function setUp(maxProposals?: number) {
  const cluster = new LeaseFixture(3);
  const node = cluster.node(maxProposals);
  let term = 0;
  const elect = () => node.lead(++term);
  const commit = (...commands: Command[]) => {
    for (const command of commands) cluster.commit(term, command);
    node.catchUp();
  };
  const isHeld = () => node.table.counters().held > 0;
  /** Stops early when the last lock has ended. */
  const serve = (ms: number) => {
    for (const untilMs = node.nowMs + ms; isHeld() && node.nowMs < untilMs; commit(...node.due()))
      node.nowMs = Math.max(node.nowMs, Math.min(untilMs, node.leases.nextDeadlineMs() ?? untilMs));
  };
  elect();
  return { node, elect, commit, serve, isHeld };
}

const acquire = (key: string, ms: number): Command => [OP.keyedAcquire, key, 1, [key], 0, ms, MODE.exclusive, 0, []];
const extend = (key: string, ms: number): Command => [OP.keyedExtend, key, 2, ms];

test('a keyed lease outlasts each extend, and ends within its bound, whatever the leaders (guarantee 6)', async () => {
  const share = (max: number) => fc.integer({ min: 1, max }).map((perMille) => perMille / 1000);
  const event = fc.record({ after: share(100), extendBy: fc.option(share(200), { freq: 2 }) });
  const lengths = fc.constantFrom(5000, 27_000, 29_000, 60_000, 300_000, 700_000);
  const property = fc.property(lengths, share(300), fc.array(event, { maxLength: 8 }), (lengthMs, start, events) => {
    const { node, elect, commit, serve, isHeld } = setUp();
    commit(acquire('k', lengthMs));
    let [promisedMs, allowedMs, extendedMs] = [node.nowMs + withGrace(lengthMs), 4000, 0];
    const change = () => {
      elect();
      allowedMs += 2000;
    };
    serve(Math.round((0.85 + start) * lengthMs));
    for (const { after, extendBy } of events) {
      if (!isHeld()) break;
      if (extendBy === null) change();
      else {
        const ms = Math.round(extendBy * lengthMs);
        commit(extend('k', ms));
        promisedMs = Math.max(promisedMs, node.nowMs + withGrace(ms));
        extendedMs = (7 * lengthMs) / 36 + 12_000;
      }
      serve(Math.round(after * lengthMs));
    }
    for (; isHeld() && node.nowMs <= promisedMs + allowedMs + extendedMs; serve(4500)) change();
    expect(node.nowMs).toBeGreaterThanOrEqual(promisedMs);
    expect(node.nowMs).toBeLessThanOrEqual(promisedMs + allowedMs + extendedMs);
  });
  await fc.assert(property, { numRuns: Number(process.env['FC_RUNS'] ?? sampleSize(300)), plugins: [fc.unbiased()] });
});

/** Elects a leader that finds extended leases of 700 s within their grace. */
function inGrace(keys: readonly string[], maxProposals?: number) {
  const scene = setUp(maxProposals);
  scene.commit(...keys.flatMap((key) => [acquire(key, 700_000), extend(key, 1000)]));
  scene.serve(750_000);
  scene.elect();
  return scene;
}

test('a new leader extends such leases by a seventh, in batches, and repeats what Raft refuses', () => {
  const { node } = inGrace(['a', 'b', 'c'], 2);
  for (const proposal of node.proposals()) node.leases.withdraw(proposal);
  const batches = [node.due(), node.due(), node.due()];
  expect(batches.map(({ length }) => length)).toEqual([2, 1, 0]);
  expect(new Set(batches.flat())).toEqual(new Set(['a', 'b', 'c'].map((key) => [OP.keyedExtend, key, 0, 100_000])));
});

test("a leader's own extend revives no lock that was released before it", () => {
  const { node, commit, isHeld } = inGrace(['a']);
  const own = node.due();
  commit([OP.keyedRelease, 'a', 3], ...own);
  expect([own.length, isHeld()]).toEqual([1, false]);
});

test('a leader that was paused until the end of the lease expires it, instead of extending it', () => {
  const { node, commit, isHeld } = inGrace(['a']);
  node.pass(withGrace(100_000));
  commit(...node.due());
  expect(isHeld()).toBe(false);
});

test('steps that a stalled leader proposes do not age a lease that is granted ahead of them (guarantee 6)', () => {
  const { node, elect, commit, serve } = setUp();
  commit(acquire('ages', 600_000));
  const stalled: Command[] = [];
  for (let step = 0; step < 10; step++) {
    node.pass(STEP_MS);
    stalled.push(...node.due());
  }
  commit([OP.keyedRelease, 'ages', 3], acquire('k', 30_000), ...stalled);
  const grantedMs = node.nowMs;
  elect();
  serve(60_000);
  expect(node.nowMs - grantedMs).toBeGreaterThanOrEqual(withGrace(30_000));
});

test('a short extend does not shorten a keyed lease that a new leader has yet to load (guarantee 6)', () => {
  const { node, elect, commit, serve } = setUp();
  // A new leader loads this many locks in several batches, in the order of their grants.
  const others = Array.from({ length: 3000 }, (_, index) => `other ${index}`);
  commit(...others.map((key) => acquire(key, 1000)), acquire('k', 60_000));
  const grantedMs = node.nowMs;
  elect();
  expect(node.leases.pendingDeadlines).toBeLessThan(others.length);
  commit(extend('k', 1000));
  serve(120_000);
  expect(node.nowMs - grantedMs).toBeGreaterThanOrEqual(withGrace(60_000));
});

test.each([1, 1999])(
  'a new leader ends no lease early, wherever between two steps it was granted (%i ms) (guarantee 6)',
  (ms) => {
    const { node, elect, commit, serve } = setUp();
    commit(acquire('ages', 600_000));
    serve(STEP_MS);
    node.pass(STEP_MS);
    // This step commits late, so the next one follows it closely.
    const step = node.due();
    node.pass(ms);
    commit([OP.keyedRelease, 'ages', 3], acquire('k', 30_000), ...step);
    const grantedMs = node.nowMs;
    serve(3 * STEP_MS - ms);
    elect();
    serve(60_000);
    expect(node.nowMs - grantedMs).toBeGreaterThanOrEqual(withGrace(30_000));
  },
);

/** Opens a session that outlasts the test, and acquires a lock in it with the handle 1. */
function holding(leaseMs: number, maxHoldMs = 0) {
  const scene = setUp();
  scene.commit([OP.open, 'nonce', 600_000, 0, 0, []]);
  const session = scene.node.table.index;
  const options = defaultOptions();
  options[OPTION.maxHoldMs] = maxHoldMs;
  scene.commit([OP.acquire, session, 1, 1, 0, 'job', 0, leaseMs, shortestOptions(options)]);
  return { ...scene, session };
}

test.each([
  ['lease', 6000, 0],
  ['maxHold', 0, 6000],
])('the leader adds the grace to a %s (guarantee 7)', (_, leaseMs, maxHoldMs) => {
  const { node, serve } = holding(leaseMs, maxHoldMs);
  const grantedMs = node.nowMs;
  serve(60_000);
  expect(node.nowMs - grantedMs).toBe(7000);
});

test('a new leader counts a lease from its last extend (guarantee 6)', () => {
  const { node, elect, commit, serve, session } = holding(30_000);
  serve(20_000);
  commit([OP.extend, session, 1, 2, 1, 1, 30_000]);
  const extendedMs = node.nowMs;
  elect();
  serve(60_000);
  expect(node.nowMs - extendedMs).toBe(withGrace(30_000));
});
