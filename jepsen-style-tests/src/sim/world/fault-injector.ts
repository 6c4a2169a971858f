import type { Chance, World } from '@lockd/raft/testing';
import type { InjectedFault, Limits } from '../simulation.ts';
import type { Counters } from './counters.ts';
import type { Trace } from './trace.ts';

/**
 * A fault that the seed has drawn. Its name and its random stream stay the same if other parts of the run are omitted.
 */
export interface Drawn {
  readonly name: string;
  readonly fault: string;
  readonly chance: Chance;
}

/** The parts of a simulated run that the fault injector uses. */
export interface InjectorContext {
  readonly world: World;
  readonly trace: Trace;
  readonly counters: Counters;
}

export interface Schedule {
  /** Faults that may be drawn. */
  readonly enabled: readonly string[];
  /** Mean time between two faults, in microseconds. */
  readonly everyUs: number;
  /** No fault is scheduled after this time. */
  readonly untilUs: number;
  readonly chance: Chance;
  /** The random stream from which each fault that a Raft event triggers derives its own stream. */
  readonly ambushChance: Chance;
  readonly limits: Limits;
}

/**
 * Decides when faults are injected. Scheduled faults come at random times, and are numbered. Triggered faults come at
 * specific events, and are named after them. The class also records the injected faults, and ends those with lasting
 * effects.
 */
export class FaultInjector {
  readonly #context: InjectorContext;
  readonly #schedule: Schedule;
  readonly #only: ReadonlySet<string> | undefined;
  /** The faults that happened, in order. */
  readonly cameAbout: InjectedFault[] = [];
  #drawn = 0;
  #drawnUs = 0;
  /** How often each node has had each kind of event that can trigger a fault. */
  readonly #occasions = new Map<string, number>();
  readonly #undo = new Set<() => void>();
  /**
   * For each setting that faults override, by object and name: its normal value, followed by the value of each active
   * fault.
   */
  readonly #held = new Map<object, Map<string, number[]>>();
  #isOver = false;

  constructor(context: InjectorContext, schedule: Schedule) {
    this.#context = context;
    this.#schedule = schedule;
    const { only } = schedule.limits;
    this.#only = only === undefined ? undefined : new Set(only);
  }

  /** Whether the faults have ended. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /**
   * Calls `inject` for each scheduled fault in turn. Omitted faults are still drawn, so the others keep their times and
   * numbers.
   */
  start(inject: (drawn: Drawn) => void): void {
    const { enabled, everyUs, untilUs, chance, limits } = this.#schedule;
    if (enabled.length === 0) return;
    const lastUs = this.#drawnUs;
    let name: string;
    let fault: string;
    do {
      this.#drawnUs += 1 + chance.below(2 * everyUs);
      this.#drawn += 1;
      fault = chance.pick(enabled);
      name = String(this.#drawn);
      if (this.#drawnUs > untilUs) return;
    } while (!this.#isWanted(name));
    const drawn = { name, fault, chance: chance.split(name) };
    const { gapMs } = limits;
    const gapUs = this.#drawnUs - lastUs;
    this.#context.world.in(gapMs === undefined ? gapUs : Math.min(gapUs, 1000 * gapMs), () => {
      if (this.#isOver) return;
      inject(drawn);
      this.start(inject);
    });
  }

  /**
   * Decides, with a probability of `perMille` in 1000, whether the event `occasion` on the node `who` triggers a fault.
   */
  ambush(
    who: string,
    occasion: string,
    perMille: number,
  ): { readonly name: string; readonly chance: Chance } | undefined {
    if (perMille === 0 || this.#isOver) return undefined;
    const where = `${who}.${occasion}`;
    const number = (this.#occasions.get(where) ?? 0) + 1;
    this.#occasions.set(where, number);
    const name = `${where}.${number}`;
    if (!this.#isWanted(name)) return undefined;
    const chance = this.#schedule.ambushChance.split(name);
    return chance.perMille(perMille) ? { name, chance } : undefined;
  }

  /** Undoes all active faults, and stops injecting new ones. */
  end(): void {
    this.#isOver = true;
    for (const undo of [...this.#undo]) undo();
  }

  /** Calls `undo` after `delayUs`, or at the end of the faults if that comes first. */
  later(delayUs: number, undo: () => void): void {
    const once = (): void => {
      if (this.#undo.delete(once)) undo();
    };
    this.#undo.add(once);
    this.#context.world.in(delayUs, once);
  }

  /**
   * Raises a numeric field of `shape` to `value` for `lastsUs`. If several faults overlap, the highest value applies.
   */
  raise<What extends string>(shape: Record<What, number>, what: What, value: number, lastsUs: number): void {
    this.#overlay(shape, what, shape[what], value, lastsUs, (highest) => {
      shape[what] = highest;
    });
  }

  /**
   * Raises the setting `what` of `thing` to `value` for `lastsUs`, by calling `set`. Faults on the same setting may
   * overlap: whenever one begins or ends, `set` receives the highest active value, or 0 if none is left.
   */
  hold(thing: object, what: string, value: number, lastsUs: number, set: (highest: number) => void): void {
    this.#overlay(thing, what, 0, value, lastsUs, set);
  }

  /** Records an injected fault, and counts it. */
  struck(drawn: Pick<Drawn, 'name' | 'fault'>): void {
    this.record(drawn);
    this.count(drawn.fault);
  }

  /** Records an injected fault. The caller counts it later, if it has an effect. */
  record({ name, fault }: Pick<Drawn, 'name' | 'fault'>): void {
    this.cameAbout.push({ name, what: fault, atUs: this.#context.world.nowUs });
    this.log('strikes', `${name}: ${fault}`);
  }

  count(fault: string): void {
    this.#context.counters.add(`fault: ${fault}`);
  }

  log(what: string, details: string, number = 0): void {
    this.#context.trace.event(this.#context.world.nowUs, 'nemesis', what, () => details, number);
  }

  #overlay(
    thing: object,
    what: string,
    usual: number,
    value: number,
    lastsUs: number,
    set: (highest: number) => void,
  ): void {
    const ofThing = this.#held.getOrInsertComputed(thing, () => new Map<string, number[]>());
    const values = ofThing.get(what) ?? [usual];
    ofThing.set(what, values);
    values.push(value);
    set(Math.max(...values));
    this.later(lastsUs, () => {
      values.splice(values.indexOf(value), 1);
      set(Math.max(...values));
    });
  }

  #isWanted(name: string): boolean {
    return this.#only === undefined || this.#only.has(name);
  }
}
