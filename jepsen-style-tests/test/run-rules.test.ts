import { mkdtempDisposableSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Exemption } from '../src/checker/exemptions.ts';
import { checkExpiryBound } from '../src/checker/expiry-bound.ts';
import { checkStolenTold } from '../src/checker/stolen-told.ts';
import type { Verdict } from '../src/checker/verdict.ts';
import type { Cluster } from '../src/cluster/cluster.ts';
import { emptyDirectory, RunDirectoryError } from '../src/cluster/run-directory.ts';
import type { HistoryLine } from '../src/history/history-line.ts';
import { thefts } from '../src/history/thefts.ts';
import { Collector } from '../src/jepsen/collector.ts';
import { parseCommand } from '../src/jepsen/options.ts';
import { judgeRun, type RunFacts } from '../src/jepsen/run-checks.ts';
import { ESSENTIAL_FAULTS, isEnough, judgedTooLittle } from '../src/jepsen/thresholds.ts';
import { freezeAtWork } from '../src/nemesis/client-faults.ts';
import type { FaultContext, FaultRecord, Victim } from '../src/nemesis/fault.ts';
import { ALL_FAULTS, chooseFaults, runNemesis, scheduleOf } from '../src/nemesis/nemesis.ts';
import { Random } from '../src/random.ts';
import { faultSummary } from '../src/report/fault-summary.ts';
import { UsageError } from '../src/usage.ts';
import { WORKLOADS } from '../src/workload/messages.ts';

const s = 1e9;

test('the Jepsen-style harness refuses an output directory that is not empty, and names what it contains', () => {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'lockd-run-'));
  const directory = temporary.path;
  expect(emptyDirectory(directory)).toBe(directory);
  expect(emptyDirectory(join(directory, 'nodes'))).toBe(join(directory, 'nodes'));
  expect(() => emptyDirectory(directory)).toThrow(/holds nodes, perhaps of an earlier run/);
  writeFileSync(join(directory, 'notes'), '');
  expect(() => emptyDirectory(join(directory, 'notes'))).toThrow(RunDirectoryError);
});

describe('the schedule of faults', () => {
  const take = (seed: number, count: number): string[] => {
    const kinds: string[] = [];
    for (const { fault, random } of scheduleOf(chooseFaults(['kill', 'pause']), seed, 'server')) {
      kinds.push(`${fault.kind} ${random.between(0, 1000)}`);
      if (kinds.length === count) return kinds;
    }
    return kinds;
  };

  test('the same seed gives the same fault schedule, and another seed a different one', () => {
    expect(take(7, 40)).toEqual(take(7, 40));
    expect(take(7, 40)).not.toEqual(take(8, 40));
  });

  test('each round of the fault injection schedule includes every selected fault exactly once', () => {
    const faults = chooseFaults(['all']).filter(({ track }) => track === 'server');
    const kinds: string[] = [];
    for (const { fault } of scheduleOf(faults, 1, 'server')) {
      kinds.push(fault.kind);
      if (kinds.length === faults.length * 3) break;
    }
    for (let round = 0; round < 3; round++) {
      expect(new Set(kinds.slice(round * faults.length, (round + 1) * faults.length)).size).toBe(faults.length);
    }
  });

  test('the fault injection schedule retries a fault once if it had no effect', () => {
    const faults = chooseFaults(['kill-leader', 'bridge']);
    const schedule = scheduleOf(faults, 1, 'server');
    const kinds: string[] = [];
    for (let step = schedule.next(); step.done !== true && kinds.length < 6; step = schedule.next(false)) {
      kinds.push(step.value.fault.kind);
    }
    expect(kinds.map((kind, at) => kind === kinds[at - 1])).toEqual([
      false,
      true,
      false,
      true,
      expect.anything(),
      true,
    ]);
  });

  test.each([1, 2, 1_619_417_572])('seed %i first kills and then isolates the leader, each until it works', (seed) => {
    const faults = chooseFaults(['all']).filter(({ track }) => track === 'server');
    const schedule = scheduleOf(faults, seed, 'server', ESSENTIAL_FAULTS);
    const after = (worked: boolean): string | undefined => schedule.next(worked).value?.fault.kind;
    expect([true, false, false].map(after)).toEqual(['kill-leader', 'kill-leader', 'kill-leader']);
    expect([true, false].map(after)).toEqual(['isolate-leader', 'isolate-leader']);
    const rest = faults.map(({ kind }) => kind).filter((kind) => !ESSENTIAL_FAULTS.includes(kind));
    expect(new Set(rest.map(() => after(true)))).toEqual(new Set(rest));
  });

  test('the harness selects faults to inject by name or group, and throws for an unknown name', () => {
    expect(chooseFaults(['kill-leader']).map(({ kind }) => kind)).toEqual(['kill-leader']);
    expect(chooseFaults(['none'])).toEqual([]);
    expect(new Set([...chooseFaults(['all']), ...chooseFaults(['all'], true)])).toEqual(new Set(ALL_FAULTS));
    expect(() => chooseFaults(['gremlins'])).toThrow(/unknown fault gremlins: choose from/);
  });
});

describe('minimum activity for a valid run', () => {
  const faults = chooseFaults(['kill-leader', 'bridge']);
  const record = (kind: string, worked: boolean): FaultRecord => ({
    kind,
    track: 'server',
    target: 'n1',
    worked,
    evidence: '',
    startNs: 0,
    endNs: 1,
  });
  const five = (kind: string): FaultRecord[] => Array.from({ length: 5 }, () => record(kind, true));

  test('a default run is inconclusive until it has killed and isolated a leader', () => {
    const missingAfter = (...records: FaultRecord[]) => isEnough(60, 2000, chooseFaults(['all']), records).missing;
    expect(missingAfter(record('bridge', true), record('kill-leader', false))).toEqual([
      'kill-leader worked 0 times of at least 1',
      'isolate-leader worked 0 times of at least 1',
    ]);
    expect(missingAfter(record('kill-leader', true), record('isolate-leader', true))).toEqual([]);
  });

  test('the summary accounts for every chosen fault', () => {
    const result = {
      faults: [record('bridge', false), record('bridge', true)],
      skipped: [{ kind: 'disk-full', why: 'it needs root' }],
    };
    expect(faultSummary(chooseFaults(['bridge', 'one-way', 'disk-full']), result)).toEqual([
      'faults that worked: bridge 1/2',
      'faults not reached (raise --seconds): one-way',
      'faults skipped, as explained above: disk-full',
    ]);
  });

  test('a ten-minute Jepsen-style run is conclusive only with 20,000 operations and five effective injections of each fault', () => {
    expect(isEnough(600, 20_000, faults, [...five('kill-leader'), ...five('bridge')])).toEqual({
      isEnough: true,
      missing: [],
    });
    expect(isEnough(600, 19_999, faults, [...five('kill-leader'), ...five('bridge')]).missing).toEqual([
      '19999 operations of at least 20000',
    ]);
  });

  test('a Jepsen-style run with only some of the workloads needs proportionally fewer operations to be conclusive', () => {
    expect(isEnough(600, 2000, faults, [...five('kill-leader'), ...five('bridge')], 0.1).isEnough).toBe(true);
  });

  test('an injected fault that had no effect does not count toward the minimum number of faults for a Jepsen-style run', () => {
    const records = [...five('kill-leader'), ...five('bridge').slice(1), record('bridge', false)];
    expect(isEnough(600, 20_000, faults, records).missing).toEqual(['bridge worked 4 times of at least 5']);
    expect(isEnough(30, 20_000, chooseFaults(['bridge']), [record('bridge', false)]).missing).toEqual([
      'no fault worked at all',
    ]);
  });

  test('a Jepsen-style run is inconclusive if it checked too few expiries or steals for its length and workloads', () => {
    const judged = (ends: number, thefts: number): readonly Verdict[] =>
      [['expiry upper bound', ends] as const, ['stolen and told', thefts] as const].map(([check, count]) => ({
        check,
        judged: count,
        outcome: 'pass',
        summary: '',
        failures: [],
      }));
    const run = { seconds: 600, clients: 4, workloads: WORKLOADS };
    expect(judgedTooLittle(run, judged(20, 10))).toEqual([]);
    expect(judgedTooLittle(run, judged(19, 0))).toEqual([
      'expiry upper bound: 19 judged of at least 20',
      'stolen and told: 0 judged of at least 10',
    ]);
    expect(judgedTooLittle({ ...run, workloads: ['fifo', 'lease'] }, judged(5, 0))).toEqual([]);
    expect(judgedTooLittle({ ...run, seconds: 15 }, judged(0, 0))).toEqual([]);
  });
});

test('the kill-client fault waits for a client process to start if none is running', { tags: 'thorough' }, async () => {
  const ending = new AbortController();
  const victim = { name: 'c5', pid: 1, killAndReplace: () => Promise.resolve() } as Partial<Victim> as Victim;
  let looks = 0;
  const cluster = { repair: () => Promise.resolve() } as Partial<Cluster> as Cluster;
  const victims = (): Victim[] => (++looks < 3 ? [] : [victim]);
  const told: string[] = [];
  await runNemesis({
    context: { cluster, victims, signal: ending.signal } as Partial<FaultContext> as FaultContext,
    faults: chooseFaults(['kill-client']),
    seed: 1,
    onBegin: () => {},
    onOver: () => {},
    onTrouble: (text) => told.push(text),
    onFault: ({ target, worked }) => {
      told.push(`${target} ${worked}`);
      ending.abort();
    },
  });
  expect(told).toEqual(['c5 true']);
});

test('the fault that pauses a lock holder between its read and its write picks another holder if the first has already written', async () => {
  const calls: string[] = [];
  const victims = ['c1', 'c2'].map((name): Victim => {
    const pause = (): Promise<boolean> => Promise.resolve(calls.push(`${name} stops`) > 0);
    return { name, pause, resume: () => void calls.push(`${name} goes on`) } as Partial<Victim> as Victim;
  });
  let writes = 0;
  const outcome = await freezeAtWork(
    {
      ttlMs: 1,
      signal: new AbortController().signal,
      holderAtWork: () => Promise.resolve(victims.shift()),
      writesByOthers: () => writes++,
      isAtWork: (client) => client === 'c2',
    },
    new Random(1),
  );
  expect(outcome).toMatchObject({ target: 'c2', worked: true });
  expect(calls).toEqual(['c1 stops', 'c1 goes on', 'c2 stops', 'c2 goes on']);
});

describe('command-line arguments', () => {
  test('the Jepsen-style harness parses --seconds, --nodes, --seed and --out', () => {
    expect(parseCommand(['--', '--seconds', '600', '--nodes', '5', '--seed', '9', '--out', 'x'], 1)).toMatchObject({
      type: 'run',
      options: { seconds: 600, nodes: 5, seed: 9, out: 'x', ttlMs: 2500 },
    });
  });

  test('the Jepsen-style harness rejects invalid command-line options with a usage error that names the problem', () => {
    expect(() => parseCommand(['--nodes', 'many'], 1)).toThrow(UsageError);
    expect(() => parseCommand(['--workload', 'mining'], 1)).toThrow(/unknown workload mining/);
    expect(() => parseCommand(['--workload', ''], 1)).toThrow(/--workload needs at least one name/);
    expect(() => parseCommand(['--faults', 'kill,plague'], 1)).toThrow(UsageError);
    expect(() => parseCommand(['--check'], 1)).toThrow(/needs at least one history file/);
    expect(() => parseCommand(['--seed', ''], 1)).toThrow(/--seed is a whole number/);
    expect(() => parseCommand(['--fault', 'kill'], 1)).toThrow(/^Unknown option '--fault'$/);
  });

  test('the Jepsen-style harness with --embedded accepts only the faults and options that embedded instances support', () => {
    expect(parseCommand(['--embedded'], 1)).toMatchObject({ options: { isEmbedded: true, workloads: WORKLOADS } });
    expect(chooseFaults(['members'], true).map(({ kind }) => kind)).toEqual(['deploy', 'kill-and-wipe']);
    expect(() => parseCommand(['--faults', 'deploy'], 1)).toThrow('the fault deploy needs --embedded');
    expect(() => parseCommand(['--embedded', '--faults', 'member-churn'], 1)).toThrow('does not work with --embedded');
    expect(() => parseCommand(['--embedded', '--election-timeout', '99'], 1)).toThrow('does not work with --embedded');
  });
});

describe('a client that was killed', () => {
  const line: HistoryLine = {
    client: 'c1',
    op: 'acquire',
    key: 'exclusive:1',
    owner: 'c1/1',
    token: null,
    call: 1,
    return: null,
    result: 'unknown',
    holder: null,
  };

  test('when a client is killed, the history records its pending requests with an unknown outcome, and a possible expiry for its locks', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'lockd-collector-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const collector = new Collector(folder);
    collector.take('c1', { type: 'begin', line });
    collector.take('c1', { type: 'begin', line: { ...line, owner: 'c1/2' } });
    collector.take('c1', { type: 'line', line: { ...line, token: 5, return: 3, result: 'ok' } });
    collector.take('c1', { type: 'hold', owner: 'c1/1', key: 'exclusive:1', token: 5, mayEnd: 900 });
    collector.take('c1', { type: 'releasing', owner: 'c1/1', at: 70 });
    collector.died('c1');
    expect(collector.lines.map(({ op, owner, call, result }) => `${op} ${owner} ${call} ${result}`)).toEqual([
      'acquire c1/1 1 ok',
      'acquire c1/2 1 unknown',
      'expire c1/2 1 unknown',
      'release c1/1 70 unknown',
      'expire c1/1 900 unknown',
    ]);
    await collector.close();
  });
});

describe('verdicts of a run', () => {
  const facts = (change: (collector: Collector) => void, more: Partial<RunFacts> = {}): Map<string, string> => {
    const collector = new Collector('/nowhere');
    change(collector);
    const verdicts = judgeRun({
      collector,
      expiry: { ttlNs: 2.5 * s, leadersSinceNs: [], exemptions: [] },
      stored: new Map(),
      frozenUnfencedHolders: 0,
      leftovers: [],
      silentClients: [],
      troubles: [],
      ...more,
    });
    return new Map(verdicts.map(({ check, outcome }) => [check, outcome]));
  };

  test('the harness fails a run if a set that is protected by fencing tokens loses an added element', () => {
    const run = (stored: string[]): Map<string, string> =>
      facts((c) => c.added.set('fenced', ['a', 'b']), { stored: new Map([['fenced', stored]]) });
    expect(run(['a', 'b']).get('fenced set')).toBe('pass');
    expect(run(['a']).get('fenced set')).toBe('fail');
  });

  test('the harness’s self-test fails if pausing lock holders causes no lost update in data that has no fencing tokens', () => {
    const run = (stored: string[], frozen: number): string | undefined =>
      facts((c) => c.added.set('unfenced', ['a', 'b']), {
        stored: new Map([['unfenced', stored]]),
        frozenUnfencedHolders: frozen,
      }).get('unfenced set shows the anomaly');
    expect(run(['a'], 1)).toBe('pass');
    expect(run(['a', 'b'], 1)).toBe('fail');
    expect(run(['a', 'b'], 0)).toBe('nothing');
  });

  test('the harness fails a run if a once() job runs again after it was completed', () => {
    const first = { client: 'c1', key: 'job', start: 1, end: 2, completed: 3 };
    expect(
      facts((c) => c.onceRuns.push(first, { client: 'c2', key: 'job', start: 4, end: 5, completed: null })).get('once'),
    ).toBe('fail');
    expect(
      facts((c) =>
        c.onceRuns.push({ ...first, completed: null }, { client: 'c2', key: 'job', start: 4, end: 5, completed: 6 }),
      ).get('once'),
    ).toBe('pass');
  });

  test('the harness fails a run if locks remain held at the end, a client makes no progress, or a node exits unexpectedly', () => {
    expect(facts(() => {}, { leftovers: ['x is held by c1/1, 0 wait'] }).get('nothing is left behind')).toBe('fail');
    expect(facts(() => {}, { leftovers: undefined }).get('nothing is left behind')).toBe('fail');
    expect(facts(() => {}, { silentClients: ['c3'] }).get('progress')).toBe('fail');
    expect(facts(() => {}, { troubles: ['n1 exited unexpectedly'] }).get('recovery')).toBe('fail');
  });
});

describe('the expiry bound for a dead holder’s lock', () => {
  const history = (grantedAt: number): HistoryLine[] => [
    {
      client: 'c1',
      op: 'acquire',
      key: 'k',
      owner: 'c1/1',
      token: 5,
      call: 1 * s,
      return: 1.1 * s,
      result: 'ok',
      holder: null,
    },
    {
      client: 'c1',
      op: 'expire',
      key: 'k',
      owner: 'c1/1',
      token: null,
      call: 4 * s,
      return: null,
      result: 'unknown',
      holder: null,
      stalled: true,
    },
    {
      client: 'c2',
      op: 'acquire',
      key: 'k',
      owner: 'c2/1',
      token: 6,
      call: 2 * s,
      return: grantedAt,
      result: 'ok',
      holder: null,
      queued: 2.1 * s,
    },
  ];
  const options = { ttlNs: 2.5 * s, leadersSinceNs: [], exemptions: [] };

  test('the lock expiry checker fails if a dead holder’s lock is freed too long after its session TTL has passed', () => {
    expect(checkExpiryBound(history(5 * s), options).outcome).toBe('pass');
    expect(checkExpiryBound(history(7 * s), options).outcome).toBe('fail');
  });

  test('the lock expiry checker measures a lock’s own lease from the time of its grant', () => {
    const [grant, ...rest] = history(7 * s) as [HistoryLine, ...HistoryLine[]];
    const late = { ...grant, return: 3 * s, lease: 3 * s };
    expect(checkExpiryBound([late, ...rest], options).outcome).toBe('pass');
    expect(checkExpiryBound([{ ...late, lease: 1 * s }, ...rest], options).outcome).toBe('fail');
  });

  test('the lock expiry checker restarts the session TTL when a new leader is elected', () => {
    expect(checkExpiryBound(history(7 * s), { ...options, leadersSinceNs: [3.5 * s] }).outcome).toBe('pass');
  });

  test('the lock expiry checker tolerates a limited extra delay after a node fault', () => {
    const exemptions = [{ fromNs: 5 * s, toNs: 6 * s }];
    expect(checkExpiryBound(history(10 * s), { ...options, exemptions }).outcome).toBe('pass');
    expect(checkExpiryBound(history(12 * s), { ...options, exemptions }).outcome).toBe('fail');
  });
});

describe('bounds for lock options and steals', () => {
  const line = (fields: Partial<HistoryLine>): HistoryLine => ({
    client: 'c1',
    op: 'acquire',
    key: 'k',
    owner: 'c1/1',
    token: null,
    call: 1 * s,
    return: null,
    result: 'unknown',
    holder: null,
    ...fields,
  });
  const options = { ttlNs: 2.5 * s, leadersSinceNs: [], exemptions: [] };
  /** Builds a history in which client c1 gets the lock at 1.1 s, and c2 waits for it from 1.3 s until `grantedAtNs`. */
  const history = (first: Partial<HistoryLine>, end: readonly HistoryLine[], grantedAtNs: number): HistoryLine[] => [
    line({ token: 5, return: 1.1 * s, result: 'ok', ...first }),
    ...end,
    line({
      client: 'c2',
      owner: 'c2/1',
      call: 1.2 * s,
      queued: 1.3 * s,
      token: 6,
      return: grantedAtNs,
      result: 'ok',
    }),
  ];
  const lost = [
    line({ op: 'release', call: 1.9 * s }),
    line({ op: 'expire', call: 2 * s, told: 1.9 * s, lastHeld: 1.9 * s }),
  ];
  const givenBack = [
    line({ op: 'release', call: 1.4 * s, return: 1.5 * s, result: 'ok' }),
    line({ op: 'expire', call: 30 * s }),
  ];

  test.each(['lease', 'maxHold'])('the lock expiry checker counts a %s from its grant, across leaders', (option) => {
    const leadersSinceNs = [20 * s, 40 * s, 55 * s];
    const outcomeAt = (atNs: number, exemptions: { fromNs: number; toNs: number }[] = []) =>
      checkExpiryBound(history({ [option]: 60 * s }, lost, atNs), { ...options, leadersSinceNs, exemptions }).outcome;
    expect([outcomeAt(73 * s), outcomeAt(74 * s)]).toEqual(['pass', 'fail']);
    expect(outcomeAt(88 * s, [{ fromNs: 30 * s, toNs: 40 * s }])).toBe('pass');
  });

  test('the lock expiry checker fails if a lock is held for longer than maxHold and the time that a leader change loses', () => {
    expect(checkExpiryBound(history({ maxHold: 1 * s }, lost, 4 * s), options).outcome).toBe('pass');
    expect(checkExpiryBound(history({ maxHold: 1 * s }, lost, 4.2 * s), options).outcome).toBe('fail');
    expect(
      checkExpiryBound(history({ maxHold: 1 * s }, lost, 4.2 * s), { ...options, leadersSinceNs: [1.5 * s] }).outcome,
    ).toBe('pass');
  });

  test('the lock expiry checker fails if a released lock stays unavailable for longer than its minHold', () => {
    expect(checkExpiryBound(history({ minHold: 1 * s }, givenBack, 4 * s), options).outcome).toBe('pass');
    expect(checkExpiryBound(history({ minHold: 1 * s }, givenBack, 4.2 * s), options).outcome).toBe('fail');
    expect(checkExpiryBound(history({}, givenBack, 4.2 * s), options).outcome).toBe('nothing');
  });

  test('the lock expiry checker allows an expired lock to stay unavailable for its lockDelay, but no longer', () => {
    const grant = { lease: 1 * s, lockDelay: 2 * s };
    expect(checkExpiryBound(history(grant, lost, 6 * s), options).outcome).toBe('pass');
    expect(checkExpiryBound(history(grant, lost, 6.2 * s), options).outcome).toBe('fail');
  });

  test('the lock expiry checker accepts a later expiry if the holder sent a lease extension whose response was lost', () => {
    const [release, expire] = lost as [HistoryLine, HistoryLine];
    const extended = [release, { ...expire, latest: 3 * s }];
    expect(checkExpiryBound(history({ lease: 1 * s }, lost, 4.5 * s), options).outcome).toBe('fail');
    expect(checkExpiryBound(history({ lease: 1 * s }, extended, 4.5 * s), options).outcome).toBe('pass');
  });

  test('the lock expiry checker does not relax its deadline for a fault that affects only an unrelated client', () => {
    const exemption = { fromNs: 2 * s, toNs: 3 * s };
    const run = (client: string): string =>
      checkExpiryBound(history({ maxHold: 1 * s }, lost, 5 * s), { ...options, exemptions: [{ ...exemption, client }] })
        .outcome;
    expect(run('c3')).toBe('fail');
    expect(run('c2')).toBe('nothing');
  });

  test('the history checker fails if the holder of a stolen lock is notified too late, with extra time allowed for injected faults', () => {
    const robbed = (lastHeld: number): HistoryLine[] => [
      line({ token: 5, return: 1.1 * s, result: 'ok' }),
      line({ op: 'expire', call: 9 * s, told: lastHeld + 1e6, lastHeld }),
      line({ client: 'c2', owner: 'c2/1', call: 2 * s, token: 6, return: 2.1 * s, result: 'ok', steal: true }),
    ];
    const told = { ttlNs: 2.5 * s, exemptions: [], withinNs: 3 * s };
    expect(checkStolenTold(robbed(4 * s), told).outcome).toBe('pass');
    expect(checkStolenTold(robbed(6 * s), told).outcome).toBe('fail');
    const exemption = { fromNs: 3 * s, toNs: 4 * s };
    expect(checkStolenTold(robbed(6 * s), { ...told, exemptions: [{ ...exemption, client: 'c1' }] }).outcome).toBe(
      'nothing',
    );
    expect(checkStolenTold(robbed(7 * s), { ...told, exemptions: [exemption] }).outcome).toBe('pass');
    expect(checkStolenTold(robbed(8 * s), { ...told, exemptions: [exemption] }).outcome).toBe('fail');
  });

  test('the history checker fails if the holder of a stolen lock is never notified, unless it soon releases the lock', () => {
    const outcome = (lastHeld: number, exemptions: Exemption[] = []): string =>
      checkStolenTold(
        [
          line({ token: 5, return: 1.1 * s, result: 'ok' }),
          line({ op: 'release', call: lastHeld + 1, return: null, result: 'unknown' }),
          line({ op: 'expire', call: 9 * s, lastHeld }),
          line({ client: 'c2', owner: 'c2/1', call: 2 * s, token: 6, return: 2.1 * s, result: 'ok', steal: true }),
        ],
        { ttlNs: 2.5 * s, exemptions, withinNs: 3 * s },
      ).outcome;
    expect([outcome(1.5 * s), outcome(4 * s), outcome(6 * s)]).toEqual(['nothing', 'nothing', 'fail']);
    const fault = { fromNs: 3 * s, toNs: 4 * s };
    expect([outcome(7 * s, [fault]), outcome(8 * s, [fault])]).toEqual(['nothing', 'fail']);
    expect(outcome(8 * s, [{ ...fault, client: 'c1' }])).toBe('nothing');
  });

  test('the check that holders are notified of a stolen lock skips a holder that released the lock, or had already lost it', () => {
    const thief = line({
      client: 'c2',
      owner: 'c2/1',
      call: 2 * s,
      token: 6,
      return: 2.1 * s,
      result: 'ok',
      steal: true,
    });
    const judged = (...end: readonly HistoryLine[]): number =>
      checkStolenTold([line({ token: 5, return: 1.1 * s, result: 'ok' }), ...end, thief], {
        ttlNs: 2.5 * s,
        exemptions: [],
        withinNs: 3 * s,
      }).judged;
    const refused = line({ op: 'release', call: 2.2 * s, return: 2.3 * s, result: 'fail' });
    expect(judged(refused, line({ op: 'expire', call: 9 * s, told: 2.3 * s, lastHeld: 2.2 * s }))).toBe(0);
    expect(judged(line({ op: 'expire', call: 9 * s, told: 1.9 * s, lastHeld: 1.8 * s }))).toBe(0);
    expect(judged(line({ op: 'expire', call: 9 * s, told: 2.2 * s, lastHeld: 2.1 * s }))).toBe(1);
  });
});

describe('a steal', () => {
  const acquire = (owner: string, token: number, call: number, more: Partial<HistoryLine> = {}): HistoryLine => ({
    client: owner.slice(0, 2),
    op: 'acquire',
    key: 'steal:1',
    owner,
    token,
    call,
    return: call + 10,
    result: 'ok',
    holder: null,
    ...more,
  });

  test('the history checker treats a steal as possibly ending the current holder’s lock, but not that of an earlier or later holder', () => {
    const releases = thefts([
      acquire('c1/1', 1, 0),
      { ...acquire('c1/1', 1, 20), op: 'release', token: null },
      acquire('c2/1', 2, 50),
      acquire('c3/1', 3, 100, { steal: true }),
      acquire('c4/1', 4, 105),
    ]);
    expect(releases.map(({ client, owner, call, result, thief }) => [client, owner, call, result, thief])).toEqual([
      ['c3', 'c2/1', 100, 'unknown', 'c3/1'],
    ]);
  });
});
