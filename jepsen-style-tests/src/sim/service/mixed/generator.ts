/**
 * Generates random SDK test programs with fast-check. Each seed first selects a subset of calls, options and values,
 * and its programs use only those (swarm testing). If every program used everything, most would end in an early timeout
 * or close, and a given combination of four features would be very rare.
 */
import * as fc from 'fast-check';
import { Random } from '../../../random.ts';
import { CALLS, type Call } from './calls.ts';
import { CLOSE, CONNECT, type Table } from './options.ts';
import { FAULTS, type Program, type Step, type Task } from './program.ts';
import './surface.ts';

const MAX_DEPTH = 3;
/** Each seed enables only a fraction of all SDK calls and options. It picks that fraction from this list. */
const SHARES = [0.1, 0.25, 0.5];
/** Calls and options that change who holds a lock or who waits for whom. Each is enabled in most seeds. */
const CENTRAL: ReadonlySet<string> = new Set([
  'withAll',
  'reenter',
  'nest',
  'upgrade',
  'contend',
  'once',
  'enclosedJob',
  'interruptedLibrary',
  'changeLimit',
  'batch',
  'each',
  'concurrency',
  'deposit',
  'mode',
  'steal',
]);
const CENTRAL_SHARE = 0.6;
/** Each seed multiplies the weight of each enabled call by one of these factors. */
const CALL_FACTORS = [1, 1, 3];
/** Each seed picks, for each enabled option, one of these probabilities (in percent) that a call uses it. */
const OPTION_PERCENTS = [15, 30, 60, 90];
/**
 * The fraction of seeds in which lock requests have no timeout. One timeout would end a deadlock, and so hide that the
 * cluster failed to detect it.
 */
const ENDLESS_SHARE = 0.4;

/** Returns 0 if the seed does not use this call or option, and otherwise one of `amounts`. */
function amountOf(seed: number, feature: string, amounts: readonly number[]): number {
  const share = CENTRAL.has(feature) ? CENTRAL_SHARE : Random.split(seed, 'share').pick(SHARES);
  const random = Random.split(seed, `amount of ${feature}`);
  return random.chance(share) ? random.pick(amounts) : 0;
}

/**
 * Picks from a random nonempty subset of `values`. The subset depends only on the seed and `key`, so that all calls of
 * a seed compete for the same lock names.
 */
function someOf<Value>(seed: number, key: string, values: readonly Value[]): fc.Arbitrary<Value> {
  const random = Random.split(seed, `values of ${key}`);
  const kept = values.filter(() => random.chance(0.75));
  return fc.constantFrom(...(kept.length > 0 ? kept : [random.pick(values)]));
}

function listsOf(table: Table): [string, readonly unknown[]][] {
  return Object.entries(table).flatMap(([key, values]) => ('skipped' in values ? [] : [[key, values]]));
}

function optionsOf(seed: number, table: Table): fc.Arbitrary<object> {
  const fields = listsOf(table).flatMap(([key, values]): [string, fc.Arbitrary<unknown>][] => {
    if (
      key === 'wait' &&
      values.includes(Number.POSITIVE_INFINITY) &&
      Random.split(seed, 'endless waits').chance(ENDLESS_SHARE)
    )
      return [[key, fc.constant(Number.POSITIVE_INFINITY)]];
    const percent = amountOf(seed, key, OPTION_PERCENTS);
    const absent = { weight: 100 - percent, arbitrary: fc.constant(undefined) };
    const present = { weight: percent, arbitrary: someOf(seed, key, values) };
    return percent === 0 ? [] : [[key, fc.oneof({ withCrossShrink: true }, absent, present)]];
  });
  return fc.record(Object.fromEntries(fields)).map(withoutEmpty);
}

/** Removes undefined and empty fields, to keep printed programs short. */
function withoutEmpty(fields: object): object {
  const isEmpty = (value: unknown): boolean =>
    value === undefined || (typeof value === 'object' && Object.keys(value ?? {}).length === 0);
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value)));
}

/** Generates top-level steps, which need no enclosing lock. If `only` is given, they use only those calls. */
export function steps(seed: number, only?: readonly string[]): fc.Arbitrary<Step> {
  const calls = Object.entries(CALLS as unknown as Readonly<Record<string, Call>>).map(([name, call]) => {
    const factor = only?.includes(name) === false ? 0 : amountOf(seed, name, CALL_FACTORS);
    // `withLock` is always enabled, so that every seed takes locks.
    return { name, call, weight: 4 * call.weight * (name === 'withLock' ? Math.max(factor, 1) : factor) };
  });
  const known = new Map<string, fc.Arbitrary<Step>>();
  const stepAt = (depth: number, isLocked: boolean): fc.Arbitrary<Step> => {
    const cached = known.get(`${depth} ${isLocked}`);
    if (cached !== undefined) return cached;
    const choices = calls
      .filter(({ call, weight }) => weight > 0 && (isLocked || call.needsLock !== true))
      .map(({ name, call, weight }) => {
        const hasBody = call.body !== undefined && depth < MAX_DEPTH;
        const fields = {
          call: fc.constant(name),
          ...Object.fromEntries(listsOf(call.args).map(([key, values]) => [key, someOf(seed, key, values)])),
          options: optionsOf(seed, call.options),
          ...(hasBody && { body: fc.array(stepAt(depth + 1, isLocked || call.body === 'locked'), { maxLength: 2 }) }),
        };
        return { weight, arbitrary: fc.record(fields).map((step) => withoutEmpty(step) as Step) };
      });
    const step = fc.oneof(...choices);
    known.set(`${depth} ${isLocked}`, step);
    return step;
  };
  return stepAt(0, false);
}

export function programs(seed: number): fc.Arbitrary<Program> {
  const random = Random.split(seed, 'program');
  const client = fc.nat(3);
  const lagMs = random.chance(0.4) ? fc.constant(0) : fc.constantFrom(0, 10, 200, 200);
  const fault = fc.record({
    fault: someOf(seed, 'fault', FAULTS),
    client,
    afterMs: fc.nat(20).map((tenths) => 100 * tenths),
    forMs: someOf(seed, 'forMs', [1000, 300, 3000, 10_000]),
  });
  const task = fc.record({
    client,
    atMs: fc.nat(20).map((tenths) => 100 * tenths),
    steps: fc.array(steps(seed), { minLength: 1, maxLength: 2 }),
  });
  // Extra tasks that close a client at a random time, independent of the client's other steps.
  const closing = fc.record({
    client,
    atMs: fc.nat(50).map((tenths) => 100 * tenths),
    steps: optionsOf(seed, CLOSE).map((options) => [{ call: 'close', afterMs: 0, options }]),
  });
  const tasks = fc.tuple(
    fc.array(task, { maxLength: 20, size: 'max' }),
    fc.array(closing, { maxLength: random.chance(0.7) ? 0 : 3 }),
  );
  return fc.record({
    tasks: tasks.map((lists): Task[] => lists.flat()),
    faults: fc.array(fault, { maxLength: random.chance(0.6) ? 0 : 3 }),
    clients: fc.array(fc.record({ options: optionsOf(seed, CONNECT), lagMs }), { minLength: 1, maxLength: 4 }),
  });
}
