/** Recorded logs must always replay to the same results. Never change a fixture: a new meaning needs a new level. */
import { readFileSync } from 'node:fs';
import { describe, expect, test, vi } from 'vitest';
import { type LevelRules, rulesAt } from '../../src/lock-table/commands/level-rules.ts';
import { FIRST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { SILENT_SINK, TableState } from '../../src/lock-table/state/state.ts';
import { logCases } from './log-cases.ts';
import { recordedLogs, replay } from './recorded-logs.ts';
import { LEVELS, tableAt } from './table-fixture.ts';

const RULES = Object.keys(rulesAt(FIRST_LEVEL)) as (keyof LevelRules)[];

/** Inverts a rule in every table, from when its level is set until the end of the test. */
function invert(rule: keyof LevelRules): void {
  const property = Object.getOwnPropertyDescriptor(TableState.prototype, 'level');
  vi.spyOn(TableState.prototype, 'level', 'set').mockImplementation(function (this: TableState, level) {
    property?.set?.call(this, level);
    this.rules = { ...this.rules, [rule]: !this.rules[rule] };
  });
}

describe.each(LEVELS)('a log of format %i', (level) => {
  const logs = recordedLogs(level);
  const logOf = (name: string) => logs.find((log) => log.name === name);

  test('is recorded for every case', () => {
    const missing = [...logCases(level).keys()].filter((name) => logOf(name) === undefined);
    expect(missing, 'run node scripts/keep-logs.ts').toEqual([]);
  });

  test.for(logs)('gives the recorded responses and state hashes: $name', ({ steps, results }) => {
    expect(replay(tableAt(FIRST_LEVEL), steps)).toEqual(results);
  });

  // Moving a rule changes the level before it or its own, so both need its case. Lower levels may lack its commands.
  const decided = RULES.filter((rule) => rulesAt(level + 1)[rule] || logOf(rule) !== undefined);

  test.for(decided)('gives other results if the rule %s is inverted', (rule) => {
    const { steps = [], results } = logOf(rule) ?? {};
    expect(results, 'add a case to log-cases.ts, and run node scripts/keep-logs.ts').toBeDefined();
    invert(rule);
    expect(replay(tableAt(FIRST_LEVEL), steps)).not.toEqual(results);
  });
});

// A line is either `TERM HEX` for a command, or `# INDEX HASH` for the state hash after that entry.
test('a long log of format 1, with unusual names and unreadable entries, gives the recorded state hashes', () => {
  const table = new LockTable();
  let index = 0;
  let hashes = 0;
  for (const line of readFileSync(new URL('fixtures/log-v1.txt', import.meta.url), 'utf8')
    .trimEnd()
    .split('\n')) {
    const [first, second, third] = line.split(' ') as [string, string, string];
    if (first === '#') {
      expect(index).toBe(Number(second));
      expect(table.stateHash(), `state at ${index}`).toBe(third);
      hashes++;
      continue;
    }
    table.applyEntry(Uint8Array.from(Buffer.from(second, 'hex')), ++index, Number(first), SILENT_SINK);
  }
  expect(hashes).toBeGreaterThan(10);
});
