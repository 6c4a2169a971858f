import { sampleSize } from '@lockd/testkit';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { type Client, TableFixture } from '../table-fixture.ts';

/** One acquire of a program. The program holds the lock until it finishes. */
interface Call {
  readonly names: readonly number[];
  readonly mode: 'exclusive' | 'shared' | 'permit';
  readonly count: number;
}

const numRuns = Number(process.env['FC_RUNS'] ?? sampleSize(200));
const LIMIT = 3;
const NAMES = ['a', 'b', 'c', 'd', 'e'];

const call: fc.Arbitrary<Call> = fc
  .record({
    names: fc.uniqueArray(fc.nat(NAMES.length - 1), { minLength: 1, maxLength: 3 }),
    mode: fc.constantFrom('exclusive' as const, 'exclusive' as const, 'shared' as const, 'permit' as const),
    count: fc.integer({ min: 1, max: LIMIT }),
  })
  // An acquire-all is always exclusive.
  .map(({ names, mode, count }) => ({ names, mode: names.length > 1 ? 'exclusive' : mode, count }));

const programs = fc.array(fc.array(call, { minLength: 1, maxLength: 3 }), { minLength: 2, maxLength: 6 });
const schedule = fc.array(fc.nat(5), { maxLength: 30 });

/**
 * Removes the locks that a generated program must not request: those it already holds and, if `isOrdered`, those that
 * sort before a lock it holds. At cluster level 2, requests take all permits, because that level misses some deadlocks
 * over only some permits.
 */
function sound(calls: readonly Call[], isOrdered: boolean, level: number): Call[] {
  const had: number[] = [];
  return calls.flatMap((each) => {
    const names = each.names.filter((name) => !had.some((old) => (isOrdered ? old >= name : old === name)));
    had.push(...names);
    return names.length === 0 ? [] : [{ ...each, names, count: level < 3 ? LIMIT : each.count }];
  });
}

/** A simulated client program that acquires its locks one after another, and then releases them all. */
class Program {
  readonly #client: Client;
  readonly #calls: Call[];
  readonly #held: number[] = [];
  #waitsAs: number | undefined;
  wasRefused = false;
  isDone = false;

  constructor(client: Client, calls: Call[]) {
    this.#client = client;
    this.#calls = calls;
  }

  /** The session ID and request number of the program's waiting request, if any. */
  get wait(): string | undefined {
    return this.#waitsAs === undefined ? undefined : `${this.#client.id}/${this.#waitsAs}`;
  }

  /** Updates the program's state if the current wait has ended. */
  look(): void {
    if (this.#waitsAs === undefined) return;
    const [, state] = this.#client.state(this.#waitsAs) ?? [];
    if (state === 'waiting') return;
    if (state === 'granted') this.#held.push(this.#waitsAs);
    else this.wasRefused = true;
    this.#waitsAs = undefined;
  }

  go(): void {
    const next = this.wasRefused ? undefined : this.#calls.shift();
    if (next === undefined) {
      for (const handle of this.#held) this.#client.release(handle);
      this.isDone = true;
      return;
    }
    const names = next.names.map((name) => NAMES[name] as string);
    const holding = { holding: [...this.#held] };
    const kind =
      next.mode === 'permit'
        ? { permits: LIMIT, count: next.count }
        : next.mode === 'shared'
          ? { mode: next.mode }
          : {};
    const { handle } =
      names.length > 1
        ? this.#client.acquireAll(names, 60_000, holding)
        : this.#client.acquire(names[0] as string, 60_000, { ...kind, ...holding });
    this.#waitsAs = handle;
  }
}

/** Runs the programs to completion, and breaks a deadlock only when all are blocked. Returns how many were refused. */
function runAll(
  level: number,
  given: readonly (readonly Call[])[],
  order: readonly number[],
  isOrdered: boolean,
): number {
  const fixture = new TableFixture(undefined, level);
  fixture.checkedCount = 0;
  const all = given.map((calls, at) => new Program(fixture.open(`p${at}`), sound(calls, isOrdered, level)));
  const turns = order.values();
  let stuck: readonly string[] = [];
  for (let rounds = 0; ; rounds += 1) {
    for (const program of all) program.look();
    const waits = all.flatMap(({ wait }) => wait ?? []);
    // Waits that were reported as deadlocked must still be waiting.
    expect(waits).toEqual(expect.arrayContaining([...stuck]));
    const left = all.filter(({ isDone }) => !isDone);
    if (left.length === 0) return all.filter(({ wasRefused }) => wasRefused).length;
    expect(rounds).toBeLessThan(200);
    const found = fixture.table.findDeadlock(fixture.index) ?? [];
    stuck = found.flatMap((id, at) => (at % 2 === 0 ? [`${id}/${found[at + 1]}`] : []));
    const able = left.filter(({ wait }) => wait === undefined);
    if (able.length > 0) {
      able[(turns.next().value ?? 0) % able.length]?.go();
      continue;
    }
    expect(found).not.toEqual([]);
    fixture.apply([OP.breakDeadlock, fixture.term, found]);
    stuck = [];
  }
}

describe.each([2, 3])('at level %i, programs that hold one lock while they wait for the next', (level) => {
  test('random programs that hold locks while waiting for more always terminate, because deadlocks are broken', () => {
    fc.assert(
      fc.property(programs, schedule, (given, order) => void runAll(level, given, order, false)),
      { numRuns },
    );
  });

  test('random programs that all acquire their locks in the same order never get a deadlock error', () => {
    fc.assert(
      fc.property(programs, schedule, (given, order) => {
        expect(runAll(level, given, order, true)).toBe(0);
      }),
      { numRuns },
    );
  });
});
