import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { checkHistory } from '../src/checker/check-history.ts';
import { checkLinearizability } from '../src/checker/linearizability.ts';
import type { HistoryLine } from '../src/history/history-line.ts';
import { readHistory } from '../src/history/history-reader.ts';
import { Random } from '../src/random.ts';

const folder = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const filesOf = (name: string): string[] => readdirSync(folder(name)).filter((file) => file.endsWith('.jsonl'));

describe('known-bad histories are rejected, each by the check its file is named after', () => {
  for (const file of filesOf('known-bad')) {
    test(`the known-bad lock history ${file} fails the consistency check that the file is named after`, async () => {
      const expected = (file.split('--')[0] as string).replaceAll('-', ' ');
      const verdicts = checkHistory(await readHistory(`${folder('known-bad')}/${file}`));
      const verdict = verdicts.find(({ check }) => check.replaceAll(',', '') === expected);
      expect(verdict).toBeDefined();
      expect(verdict?.outcome).toBe('fail');
      expect(verdict?.failures[0]?.story.length).toBeGreaterThan(0);
    });
  }
});

describe('known-good histories pass every check', () => {
  for (const file of filesOf('known-good')) {
    test(`the known-good lock history ${file} passes every consistency check`, async () => {
      const verdicts = checkHistory(await readHistory(`${folder('known-good')}/${file}`));
      expect(verdicts.filter(({ outcome }) => outcome !== 'pass' && outcome !== 'nothing')).toEqual([]);
    });
  }
});

test('the history checkers give the same results if the lines of a history file are reversed', async () => {
  const outcomes = (lines: readonly HistoryLine[]): unknown[] =>
    checkHistory(lines).map(({ check, outcome, judged }) => `${check}: ${outcome} (${judged})`);
  for (const name of ['known-bad', 'known-good'])
    for (const file of filesOf(name)) {
      const lines = await readHistory(`${folder(name)}/${file}`);
      expect([file, ...outcomes(lines.toReversed())]).toEqual([file, ...outcomes(lines)]);
    }
});

test('a history with a decreasing fencing token fails the token monotonicity check and no other check', async () => {
  for (const file of ['token-went-back', 'token-of-a-waiter-went-back']) {
    const verdicts = checkHistory(await readHistory(`${folder('known-bad')}/token-monotonicity--${file}.jsonl`));
    expect(verdicts.filter(({ outcome }) => outcome === 'fail').map(({ check }) => check)).toEqual([
      'token monotonicity',
    ]);
  }
});

test('the checker’s counterexample for a FIFO violation includes the release or expiry of each grant involved', async () => {
  const verdicts = checkHistory(
    await readHistory(`${folder('known-bad')}/first-come-first-served--later-one-first.jsonl`),
  );
  const [first] = verdicts.find(({ outcome }) => outcome === 'fail')?.failures ?? [];
  expect(first?.window.map(({ op, owner }) => `${op} ${owner}`)).toEqual([
    'acquire c2/1',
    'acquire c3/1',
    'release c3/1',
    'expire c2/1',
  ]);
});

test('the linearizability checker describes a violation with a minimal counterexample, in plain sentences', async () => {
  const [verdict] = checkHistory(
    await readHistory(`${folder('known-bad')}/linearizability--two-holders-among-many.jsonl`),
  );
  expect(verdict?.summary).toContain('had k at the same time');
  expect(verdict?.failures[0]?.story).toEqual([
    'c0/30 got k with token 30, between 29.000000 s and 29.200000 s',
    'c9/1 got k with token 30, between 29.300000 s and 29.350000 s',
    'c0/30 was released from k by c0, between 29.500000 s and 29.600000 s',
    'c9/1 was released from k by c9, between 29.700000 s and 29.800000 s',
    'the service may end the grant of c0/30 on k by itself from 44.000000 s on',
    'the service may end the grant of c9/1 on k by itself from 44.000000 s on',
  ]);
});

test('the linearizability checker reports the response that no order of the operations can explain', async () => {
  const [verdict] = checkHistory(
    await readHistory(`${folder('known-bad')}/linearizability--stale-read-says-free.jsonl`),
  );
  expect(verdict?.failures[0]?.what).toBe(
    'no order of the operations allows this answer: r1 read k: held by nobody, between 1.000000 s and 1.100000 s',
  );
});

function lineOf(owner: string, call: number, returned: number, more: Partial<HistoryLine>): HistoryLine {
  return {
    client: owner.slice(0, 2),
    op: 'acquire',
    key: 'k',
    owner,
    token: call,
    call,
    return: returned,
    result: 'ok',
    holder: null,
    ...more,
  };
}

test('the linearizability checker’s counterexample names the two overlapping lock holders, not a later waiter', () => {
  const [verdict] = checkHistory([
    lineOf('c3/1', 10, 11, {}),
    lineOf('c1/1', 12, 20, {}),
    lineOf('c7/1', 19, 30, {}),
    lineOf('c1/1', 22, 25, { op: 'release', token: null }),
    lineOf('c7/1', 32, 33, { op: 'release', token: null }),
    lineOf('c3/1', 40, 41, { op: 'release', token: null }),
  ]);
  expect(verdict?.summary).toContain('c3/1 (token 10) and c1/1 (token 12) had k at the same time');
});

test('the linearizability checker’s counterexample for two overlapping holders omits an earlier holder that released correctly', () => {
  const [verdict] = checkHistory([
    lineOf('c0/1', 1, 2, {}),
    lineOf('c0/1', 3, 4, { op: 'release', token: null }),
    lineOf('c1/1', 5, 6, {}),
    lineOf('c1/1', 7, 20, { op: 'release', token: null, result: 'fail' }),
    lineOf('c2/1', 8, 9, {}),
  ]);
  expect(verdict?.summary).toContain('c1/1 (token 5) and c2/1 (token 8) had k at the same time');
  expect(verdict?.failures[0]?.window.map(({ owner }) => owner)).not.toContain('c0/1');
});

test('the linearizability checker reports two overlapping holders, not a correctly refused shared-to-exclusive upgrade in the same history', () => {
  const shared = { mode: 'shared', token: 5 } as const;
  const [verdict] = checkHistory([
    lineOf('c0/1', 1, 2, shared),
    lineOf('c2/1', 3, 4, shared),
    lineOf('c1/1', 3, 4, shared),
    lineOf('c1/1', 5, 6, { op: 'upgrade', result: 'fail', token: null }),
    lineOf('c2/1', 7, 8, { op: 'release', token: null }),
    lineOf('c1/1', 9, 10, { op: 'release', token: null }),
    lineOf('c9/1', 11, 12, {}),
  ]);
  expect(verdict?.summary).toContain('c0/1 (token 5) and c9/1 (token 11) had k at the same time');
});

test('a report counts its times from the given origin, and shows the refusal of a holder that a read names', () => {
  const refused = lineOf('c1/1', 2e9, 5e9, { result: 'fail', token: null, because: 'waiter' });
  const read = lineOf('c2/1', 3e9, 4e9, { op: 'read', owner: null, holder: 'c1/1' });
  const [failure] = checkLinearizability([refused, read], { originNs: 0 }).failures;
  expect(failure?.what).toContain('between 3.000000 s and 4.000000 s');
  expect(failure?.story[0]).toBe('c1/1 was refused k (waiter), between 2.000000 s and 5.000000 s');
});

test('every check counts its times from the given origin', async () => {
  for (const file of filesOf('known-bad')) {
    const verdicts = checkHistory(await readHistory(`${folder('known-bad')}/${file}`), { originNs: -7e15 });
    for (const sentence of verdicts.flatMap(({ failures }) => failures.flatMap(({ story }) => story)))
      expect(sentence).toMatch(/ 7\d{6}\.\d{6} s/);
  }
});

test('an unanswered acquire explains a refused upgrade after an outage of any length', () => {
  const laterNs = 3600e9;
  const refusal = [
    lineOf('c1/1', laterNs, laterNs + 1, { mode: 'shared' }),
    lineOf('c1/1', laterNs + 2, laterNs + 3, { op: 'upgrade', result: 'fail', token: null }),
  ];
  const unanswered = lineOf('c0/1', 1, 2, { mode: 'shared', result: 'unknown', return: null, token: null });
  expect(checkLinearizability(refusal).outcome).toBe('fail');
  expect(checkLinearizability([unanswered, ...refusal]).outcome).toBe('pass');
});

/** Generates a valid history of `clients` processes, with reads, refusals, lost responses and expiries. */
function longHistory(operations: number, keys: number, clients: number, seed: number): HistoryLine[] {
  const random = new Random(seed);
  const lines: HistoryLine[] = [];
  const state = Array.from({ length: keys }, () => ({ holder: undefined as string | undefined, sinceNs: 0 }));
  const freeNs = Array.from({ length: clients }, () => 0);
  let now = 1_000_000;
  let token = 0;
  let handle = 0;
  while (lines.length < operations) {
    now += random.between(1000, 100_000);
    const at = random.between(0, keys - 1);
    const lock = state[at] as (typeof state)[number];
    const key = `k${at}`;
    const client = random.between(0, clients - 1);
    const call = Math.max(freeNs[client] as number, now - random.between(0, 3_000_000));
    if (call > now) continue;
    const returned = now + random.between(0, 3_000_000);
    freeNs[client] = returned;
    const line = (fields: Partial<HistoryLine>): HistoryLine => ({
      client: `c${client}`,
      op: 'read',
      key,
      owner: null,
      token: null,
      call,
      return: returned,
      result: 'ok',
      holder: null,
      ...fields,
    });
    const owner = `c${client}/${++handle}`;
    const dice = random.next();
    if (dice < 0.1) lines.push(line({ holder: lock.holder ?? null }));
    else if (lock.holder === undefined) {
      const isLost = random.chance(0.02);
      lines.push(
        line({
          op: 'acquire',
          owner,
          token: isLost ? null : ++token,
          ...(isLost ? { return: null, result: 'unknown' } : {}),
        }),
      );
      lines.push(line({ op: 'expire', owner, call: isLost ? call : now + 5_000_000, return: null, result: 'unknown' }));
      Object.assign(lock, { holder: owner, sinceNs: now });
    } else if (dice < 0.3) lines.push(line({ op: 'acquire', owner, result: 'fail', holder: lock.holder }));
    else if (dice > 0.98 && now > lock.sinceNs + 5_000_000) lock.holder = undefined;
    else if (dice > 0.6) {
      // The release may come from any client, because the checker models lock state and not ownership.
      lines.push(
        line({
          op: 'release',
          owner: lock.holder,
          ...(random.chance(0.02) ? { return: null, result: 'unknown' } : {}),
        }),
      );
      lock.holder = undefined;
    }
  }
  return lines;
}

describe('large histories', { tags: 'full' }, () => {
  for (const [keys, clients] of [
    [1, 12],
    [8, 24],
    [500, 40],
  ] as const) {
    test(`the linearizability checker verifies 100,000 operations on ${keys} locks by ${clients} clients within 20 s of CPU time`, () => {
      const lines = longHistory(100_000, keys, clients, 7);
      const before = process.cpuUsage();
      const verdict = checkLinearizability(lines);
      const { user, system } = process.cpuUsage(before);
      expect(verdict.outcome).toBe('pass');
      expect((user + system) / 1e6).toBeLessThan(20);
    }, 240_000);
  }

  test('the linearizability checker finds one invalid grant among 100,000 operations, with a counterexample of under 12 operations', () => {
    const lines = longHistory(100_000, 4, 16, 8);
    const grants = lines.filter((line) => line.op === 'acquire' && line.result === 'ok');
    const honest = grants[grants.length >> 1] as HistoryLine;
    const lie: HistoryLine = {
      ...honest,
      client: 'liar',
      owner: 'liar/1',
      call: (honest.return as number) + 10,
      return: (honest.return as number) + 20,
    };
    const expire = {
      ...lie,
      op: 'expire',
      token: null,
      call: lie.call + 1e12,
      return: null,
      result: 'unknown',
    } as const;
    const verdict = checkLinearizability([...lines, lie, expire]);
    expect(verdict.outcome).toBe('fail');
    expect(verdict.failures[0]?.window.length).toBeLessThan(12);
  }, 240_000);
});

test('the linearizability checker returns "undecided" if its search exceeds the step limit', () => {
  const verdict = checkLinearizability(longHistory(2000, 1, 12, 9), { maxSteps: 100 });
  expect(verdict.outcome).toBe('undecided');
  expect(verdict.summary).toContain('100 steps');
});
