import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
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

const permits = (count: number): Call => ({ names: [1], mode: 'permit', count });
const exclusive: Call = { names: [0], mode: 'exclusive', count: 1 };
/** Two programs wait for each other, but the third holds just the permit that ends this. Few random cases do that. */
const LAST_PERMITS: [Call[][], number[]] = [
  [[permits(1), exclusive], [exclusive, permits(2)], [permits(1)]],
  [0, 1, 2, 0, 0, 1],
];

/**
 * Removes the locks that a generated program must not request: those it already holds and, if `isOrdered`, those that
 * sort before a lock it holds.
 */
function sound(calls: readonly Call[], isOrdered: boolean): Call[] {
  const had: number[] = [];
  return calls.flatMap((each) => {
    const names = each.names.filter((name) => !had.some((old) => (isOrdered ? old >= name : old === name)));
    had.push(...names);
    return names.length === 0 ? [] : [{ ...each, names }];
  });
}

/**
 * Cluster level 2 misses a deadlock if a request for permits waits for several holders, and its rules cannot change. So
 * there, a request takes all permits, and a name is either a semaphore or a shared lock.
 */
function atLevel2(each: Call): Call {
  if (each.mode === 'exclusive') return each;
  return { ...each, mode: (each.names[0] as number) % 2 === 0 ? 'shared' : 'permit', count: LIMIT };
}

function fits(wanted: Call, held: readonly Call[]): boolean {
  const rivals = held.filter(({ names }) => names.some((name) => wanted.names.includes(name)));
  if (rivals.some(({ mode }) => mode === 'exclusive' || mode !== wanted.mode)) return false;
  return wanted.mode !== 'permit' || rivals.reduce((sum, { count }) => sum + count, wanted.count) <= LIMIT;
}

/** Returns the programs whose waits no order of grants can end, even if all other programs release their locks. */
function deadlocked(all: readonly Program[]): readonly Program[] {
  const held = all.flatMap((program) => program.held);
  const blocked = all.filter(({ wanted }) => wanted !== undefined && !fits(wanted, held));
  return blocked.length === all.length ? all : deadlocked(blocked);
}

/** A simulated client program that acquires its locks one after another, and then releases them all. */
class Program {
  readonly #client: Client;
  readonly #calls: Call[];
  /** The granted calls, by their handles. */
  readonly #held = new Map<number, Call>();
  #wait: { readonly handle: number; readonly call: Call } | undefined;
  wasRefused = false;
  isDone = false;

  constructor(client: Client, calls: Call[]) {
    this.#client = client;
    this.#calls = calls;
  }

  get held(): readonly Call[] {
    return [...this.#held.values()];
  }

  /** The call that is waiting, if any. */
  get wanted(): Call | undefined {
    return this.#wait?.call;
  }

  /** Updates the program's state if the current wait has ended. Returns true if it was refused. */
  poll(): boolean {
    if (this.#wait === undefined) return false;
    const [, state] = this.#client.state(this.#wait.handle) ?? [];
    if (state === 'waiting') return false;
    if (state === 'granted') this.#held.set(this.#wait.handle, this.#wait.call);
    else this.wasRefused = true;
    this.#wait = undefined;
    return this.wasRefused;
  }

  go(): void {
    const next = this.wasRefused ? undefined : this.#calls.shift();
    if (next === undefined) {
      for (const handle of this.#held.keys()) this.#client.release(handle);
      this.isDone = true;
      return;
    }
    const names = next.names.map((name) => NAMES[name] as string);
    const holding = { holding: [...this.#held.keys()] };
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
    this.#wait = { handle, call: next };
  }
}

/**
 * Runs the programs to completion, and returns how many were refused. `order` selects each step: that of a program, or
 * the breaking of a deadlock.
 */
function runAll(
  level: number,
  given: readonly (readonly Call[])[],
  order: readonly number[],
  isOrdered: boolean,
): number {
  const fixture = new TableFixture(undefined, level);
  fixture.checkedCount = 0;
  const all = given.map((calls, at) => {
    const allowed = sound(calls, isOrdered);
    return new Program(fixture.open(`p${at}`), level < 3 ? allowed.map(atLevel2) : allowed);
  });
  const turns = order.values();
  for (let rounds = 0; ; rounds += 1) {
    const left = all.filter(({ isDone }) => !isDone);
    if (left.length === 0) return all.filter(({ wasRefused }) => wasRefused).length;
    expect(rounds).toBeLessThan(200);
    const steps = left.filter(({ wanted }) => wanted === undefined).map((program) => () => program.go());
    const found = fixture.table.findDeadlock(fixture.index);
    if (found !== undefined) steps.push(() => fixture.apply([OP.breakDeadlock, fixture.term, found]));
    expect(steps.length, 'every program waits, and no deadlock is found').toBeGreaterThan(0);
    const mayBeRefused = deadlocked(left);
    steps[(turns.next().value ?? 0) % steps.length]?.();
    for (const program of left)
      if (program.poll()) expect(mayBeRefused.includes(program), 'a refused program was deadlocked').toBe(true);
  }
}

describe.each([2, 3])('at level %i, programs that hold one lock while they wait for the next', (level) => {
  test('random programs that hold locks while waiting for more always terminate, and are refused only in a deadlock', async () => {
    await fc.assert(
      fc.property(programs, schedule, (given, order) => void runAll(level, given, order, false)),
      { numRuns, examples: [LAST_PERMITS] },
    );
  });

  test('random programs that all acquire their locks in the same order never get a deadlock error', async () => {
    await fc.assert(
      fc.property(programs, schedule, (given, order) => {
        expect(runAll(level, given, order, true)).toBe(0);
      }),
      { numRuns },
    );
  });
});
