import * as fc from 'fast-check';
import { type Command, MODE, OP, type Options } from '../../src/lock-table/commands/definitions.ts';

/**
 * One step of a script that fast-check generates and shrinks. Steps refer to sessions and handles by their age, so that
 * a script stays meaningful when earlier steps are removed.
 */
export type Step =
  | { readonly do: 'open'; readonly nonce: number; readonly flags: number }
  | {
      readonly do: 'acquire';
      readonly by: number;
      readonly name: number;
      readonly waits: boolean;
      readonly lease: boolean;
      readonly options: OptionsDraw | null;
    }
  | {
      readonly do: 'acquire-all';
      readonly by: number;
      readonly names: readonly number[];
      readonly waits: boolean;
      readonly maxHold: boolean;
      readonly minHold: boolean;
      readonly delay: boolean;
    }
  | { readonly do: 'on-handle'; readonly op: number; readonly by: number; readonly back: number }
  | { readonly do: 'set-limit'; readonly by: number; readonly name: number; readonly limit: number }
  | { readonly do: 'close'; readonly by: number }
  | { readonly do: 'repeat'; readonly back: number }
  | {
      readonly do: 'attach' | 'detach' | 'expire' | 'begin-ending' | 'identify';
      readonly by: number;
      readonly isLate: boolean;
    }
  | { readonly do: 'end'; readonly what: number; readonly by: number; readonly back: number; readonly isLate: boolean }
  | { readonly do: 'end-reserve'; readonly which: number }
  | KeyedStep
  | { readonly do: 'new-term' }
  | { readonly do: 'minute' }
  | { readonly do: 'step' }
  | { readonly do: 'time' }
  | { readonly do: 'revoke'; readonly by: number; readonly name: number; readonly of: number; readonly back: number }
  | {
      readonly do: 'unreserve' | 'count-down' | 'reset-completion' | 'reset-latch';
      readonly by: number;
      readonly name: number;
    };

/** A command of a keyed lock. `secret` selects the key, or the value of the Redis adapter. */
interface KeyedStep {
  readonly do: 'keyed';
  readonly op: number;
  readonly secret: number;
  readonly by: number;
  readonly names: readonly number[];
  readonly mode: number;
  readonly waits: boolean;
  readonly leaseMs: number;
}

interface OptionsDraw {
  readonly mode: number;
  readonly limit: number;
  readonly maxHold: boolean;
  readonly minHold: boolean;
  readonly delay: boolean;
  readonly reenter: readonly number[];
  readonly holding: readonly number[];
  readonly steal: boolean;
  readonly once: boolean;
  /**
   * If set together with `once`, the job uses a different key, and from cluster level 3 on also sets `skipIfRunning`.
   */
  readonly skips?: boolean;
  readonly confirms: boolean;
  readonly several: boolean;
}

const by = fc.nat(5);
const back = fc.nat(6);
const rarely = fc.integer({ min: 0, max: 7 }).map((draw) => draw === 7);
const options: fc.Arbitrary<OptionsDraw> = fc.record({
  mode: fc.constantFrom(0, 0, 1, 1, 1, 2, 2, 3),
  limit: fc.integer({ min: 1, max: 3 }),
  maxHold: rarely,
  minHold: rarely,
  delay: rarely,
  reenter: fc.array(back, { maxLength: 2 }),
  holding: fc.oneof({ weight: 4, arbitrary: fc.constant([]) }, fc.array(back, { maxLength: 3 })),
  steal: rarely,
  once: rarely,
  skips: fc.boolean(),
  confirms: fc.boolean(),
  several: fc.boolean(),
});

export const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('open' as const),
      nonce: fc.nat(12),
      flags: fc.constantFrom(0, 0, 0, 1, 3),
    }),
  },
  {
    weight: 20,
    arbitrary: fc.record({
      do: fc.constant('acquire' as const),
      by,
      name: fc.nat(3),
      waits: fc.boolean(),
      lease: rarely,
      options: fc.option(options),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('acquire-all' as const),
      by,
      names: fc.uniqueArray(fc.nat(3), { minLength: 1, maxLength: 3 }),
      waits: fc.boolean(),
      maxHold: rarely,
      minHold: rarely,
      delay: rarely,
    }),
  },
  {
    weight: 20,
    arbitrary: fc.record({
      do: fc.constant('on-handle' as const),
      op: fc.constantFrom(
        OP.release,
        OP.release,
        OP.release,
        OP.cancel,
        OP.cancel,
        OP.extend,
        OP.downgrade,
        OP.upgrade,
        OP.complete,
        OP.confirm,
        OP.confirm,
      ),
      by,
      back,
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('set-limit' as const),
      by,
      name: fc.nat(3),
      limit: fc.integer({ min: 1, max: 3 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('close' as const), by }) },
  { weight: 4, arbitrary: fc.record({ do: fc.constant('repeat' as const), back: fc.nat(8) }) },
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constantFrom('attach' as const, 'detach' as const, 'expire' as const),
      by,
      isLate: rarely,
    }),
  },
  { weight: 4, arbitrary: fc.record({ do: fc.constant('end' as const), what: fc.nat(4), by, back, isLate: rarely }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('end-reserve' as const), which: fc.nat(3) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('new-term' as const) }) },
  {
    weight: 2,
    arbitrary: fc.constantFrom({ do: 'minute' as const }, { do: 'step' as const }, { do: 'time' as const }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constantFrom('unreserve' as const, 'count-down' as const), by, name: fc.nat(3) }),
  },
  fc.record({ do: fc.constantFrom('reset-completion' as const, 'reset-latch' as const), by, name: fc.nat(3) }),
  fc.record({ do: fc.constant('revoke' as const), by, name: fc.nat(3), of: by, back }),
);

export const CREDENTIALS: readonly string[] = ['billing', 'mail'];

function credentialOf(number: number): readonly string[] {
  const name = CREDENTIALS[number % 3];
  return name === undefined ? [] : ['credential', name];
}

export const script = (maxLength: number): fc.Arbitrary<Step[]> => fc.array(step, { maxLength, size: 'max' });

const keyedStep: fc.Arbitrary<Step> = fc.record({
  do: fc.constant('keyed' as const),
  op: fc.constantFrom(
    ...[OP.keyedAcquire, OP.keyedAcquire, OP.keyedAcquire, OP.keyedAcquire, OP.keyedExtend, OP.keyedRelease],
    ...[OP.keyedDetach, OP.endKeyedWait, OP.endGrant],
    ...[OP.redisAcquire, OP.redisExtend, OP.redisRelease, OP.redisDelete],
  ),
  secret: fc.nat(5),
  by,
  names: fc.oneof(fc.tuple(fc.nat(3)), fc.uniqueArray(fc.nat(3), { minLength: 1, maxLength: 3 })),
  mode: fc.constantFrom(MODE.exclusive, MODE.exclusive, MODE.shared, MODE.permit),
  waits: fc.boolean(),
  leaseMs: fc.constantFrom(500, 500, 60_000, 0),
});

const theft = fc.tuple(by, fc.nat(3)).map(([thief, name]) => acquireOf(thief, name, { steal: true }));

const operatorStep: fc.Arbitrary<Step> = fc.record({
  do: fc.constantFrom('begin-ending' as const, 'identify' as const),
  by,
  isLate: rarely,
});

/**
 * Like `script`, with keyed locks, client identities, and sessions that an operator ends. Below cluster level 3, those
 * steps do nothing.
 */
export const keyedScript = (maxLength: number): fc.Arbitrary<Step[]> =>
  fc.array(fc.oneof({ weight: 10, arbitrary: step }, { weight: 9, arbitrary: keyedStep }, theft, operatorStep), {
    maxLength,
    size: 'max',
  });

const actor = fc.constantFrom(0, 0, 0, 1, 1, 2);
const recent = fc.nat(2);
const plain: OptionsDraw = {
  mode: MODE.exclusive,
  limit: 2,
  maxHold: false,
  minHold: false,
  delay: false,
  reenter: [],
  holding: [],
  steal: false,
  once: false,
  confirms: false,
  several: false,
};
export const acquireOf = (by: number, name: number, options: Partial<OptionsDraw>, waits = true): Step => ({
  do: 'acquire',
  by,
  name,
  waits,
  lease: false,
  options: { ...plain, ...options },
});
const allOf = (by: number): Step => ({
  do: 'acquire-all',
  by,
  names: [0, 1],
  waits: true,
  maxHold: false,
  minHold: false,
  delay: false,
});
const onHandle = (op: number, by: number, back: number): Step => ({ do: 'on-handle', op, by, back });

/** One step, or a few related steps. */
const scene: fc.Arbitrary<Step[]> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc
      .record({ by: actor, names: fc.constantFrom([0, 1], [1, 0]), maxHold: rarely, minHold: rarely, delay: rarely })
      .map((draw): Step[] => [{ do: 'acquire-all', waits: true, ...draw }]),
  },
  {
    weight: 8,
    arbitrary: fc
      .tuple(actor, fc.nat(1), fc.constantFrom(MODE.exclusive, MODE.shared, MODE.permit), fc.boolean())
      .map(([by, name, mode, waits]) => [acquireOf(by, name, { mode }, waits)]),
  },
  {
    weight: 8,
    arbitrary: fc
      .tuple(fc.constantFrom(OP.release, OP.release, OP.cancel, OP.upgrade), actor, recent)
      .map((draw) => [onHandle(...draw)]),
  },
  {
    weight: 4,
    arbitrary: fc
      .record({ what: fc.nat(2), by: actor, back: recent })
      .map((draw): Step[] => [{ do: 'end', isLate: false, ...draw }]),
  },
  { weight: 4, arbitrary: fc.nat(1).map((which): Step[] => [{ do: 'end-reserve', which }]) },
  {
    weight: 3,
    // Downgrades an acquire-all, lets another client share one name, and tries to upgrade again.
    arbitrary: fc
      .tuple(actor, actor, fc.nat(1))
      .map(([by, other, name]) => [
        allOf(by),
        onHandle(OP.downgrade, by, 0),
        acquireOf(other, name, { mode: MODE.shared }),
        onHandle(OP.upgrade, by, 1),
      ]),
  },
  {
    weight: 3,
    // Cancels an acquire-all while another request is queued behind it.
    arbitrary: fc
      .tuple(actor, actor, fc.nat(1))
      .map(([by, other, name]) => [allOf(by), acquireOf(other, name, {}), onHandle(OP.cancel, by, 0)]),
  },
  {
    weight: 3,
    // This scenario revokes a semaphore permit, in some cases after the permit was re-entered.
    arbitrary: fc
      .tuple(actor, actor, fc.boolean(), fc.boolean())
      .map(([by, of, minHold, reenters]): Step[] => [
        acquireOf(of, 0, { mode: MODE.permit, minHold }),
        acquireOf(of, 0, { mode: MODE.permit, reenter: reenters ? [0] : [] }),
        { do: 'revoke', by, name: 0, of, back: 1 },
      ]),
  },
  {
    weight: 3,
    // A tick with `skipIfRunning` arrives before or after a job completes, and the completion record is then reset.
    arbitrary: fc
      .tuple(actor, actor, fc.boolean())
      .map(([by, other, isCompleted]): Step[] => [
        acquireOf(by, 1, { once: true }),
        ...(isCompleted ? [onHandle(OP.complete, by, 0)] : []),
        acquireOf(other, 1, { once: true, skips: true }),
        { do: 'reset-completion', by: other, name: 1 },
      ]),
  },
  {
    weight: 3,
    // Releases a permit whose slot stays reserved.
    arbitrary: actor.map((by) => [acquireOf(by, 0, { mode: MODE.permit, minHold: true }), onHandle(OP.release, by, 0)]),
  },
  {
    weight: 3,
    // Re-enters a lock, and releases the outer hold first.
    arbitrary: actor.map((by) => [
      acquireOf(by, 0, { maxHold: true }),
      acquireOf(by, 0, { reenter: [0] }),
      onHandle(OP.release, by, 1),
    ]),
  },
);

/**
 * Short scripts with three clients and two names, often acquired together. Bugs that involve several names need a few
 * specific steps in a row, which a long random script rarely generates.
 */
export const story: fc.Arbitrary<Step[]> = fc
  .array(scene, { minLength: 2, maxLength: 8, size: 'max' })
  .map((scenes) => [0, 1, 2].map((nonce): Step => ({ do: 'open', nonce, flags: 0 })).concat(scenes.flat()));

/** The lock table state that `ScriptWriter` needs to generate meaningful commands. */
export interface ScriptView {
  /** The cluster level. Commands of a later level are not generated. */
  readonly level: number;
  attachmentOf(session: number): number | undefined;
  epochOf(session: number): number | undefined;
  generationOf(session: number, handle: number): number;
  completionGenerationOf(key: string): number;
  /** Returns the identifiers (generations) of the running `minHold` and `lockDelay` reservations. */
  reservations(): readonly number[];
  /** The current leases or waits of keyed locks. */
  keyedDeadlines?(kind: 'lease' | 'wait'): readonly { readonly lock: number; readonly generation: number }[];
}

interface Author {
  readonly id: number;
  readonly nonce: string;
  seq: number;
  /** The highest acknowledged sequence number. Repeats of later operations are still answered. */
  acked: number;
}

const NAMES = ['a', 'b', 'c', 'd'];

/**
 * Converts the steps of a random test script to log commands, one at a time. Tracks the state that clients and leaders
 * would track.
 */
export class ScriptWriter {
  index = 0;
  term = 1;
  readonly sent: Command[] = [];
  readonly #authors: Author[] = [];
  readonly #view: ScriptView;

  constructor(view: ScriptView) {
    this.#view = view;
  }

  /** Returns the command for the entry `this.index`, or undefined if the step does not apply. */
  next(step: Step): Command | undefined {
    const command = this.#command(step);
    if (command === undefined) return undefined;
    this.index++;
    if (command[0] === OP.open) {
      this.#authors.push({ id: this.index, nonce: command[1], seq: 0, acked: 0 });
    }
    this.sent.push(command);
    return command;
  }

  #keyed({ op, secret, by, names: places, mode, waits, leaseMs }: KeyedStep): Command | undefined {
    const names = places.map((name) => NAMES[name]!);
    const [key, value, attempt] = [`secret-key-${secret}`, `secret-value-${secret % 2}`, by % 2];
    if (op === OP.keyedAcquire) {
      const ownMode = names.length > 1 ? MODE.exclusive : mode;
      const command = [
        op,
        key,
        attempt,
        names,
        waits ? 1000 : 0,
        leaseMs,
        ownMode,
        ownMode === MODE.permit ? 2 : 0,
        [],
      ] as const;
      return by % 2 === 0 ? command : [...command, credentialOf(secret)];
    }
    if (op === OP.keyedExtend) return [op, key, attempt, leaseMs];
    if (op === OP.keyedRelease || op === OP.keyedDetach) return [op, key, attempt];
    if (op === OP.endGrant || op === OP.endKeyedWait) {
      const deadlines = this.#view.keyedDeadlines?.(op === OP.endGrant ? 'lease' : 'wait') ?? [];
      const due = deadlines[secret % deadlines.length];
      if (due === undefined) return undefined;
      return op === OP.endGrant
        ? [op, due.lock, 0, this.term, due.generation]
        : [op, due.lock, this.term, due.generation];
    }
    const author = this.#authors[this.#authors.length - 1 - by];
    if (author === undefined) return undefined;
    const head = [author.id, this.#view.epochOf(author.id) ?? 1, ++author.seq, author.acked, names] as const;
    if (op === OP.redisAcquire) return [op, ...head, value, leaseMs];
    if (op === OP.redisExtend) return [op, ...head, value, 0, leaseMs];
    return op === OP.redisRelease ? [op, ...head, value, 0] : [OP.redisDelete, ...head];
  }

  #command(step: Step): Command | undefined {
    const isLater =
      step.do === 'unreserve' || step.do === 'count-down' || (step.do === 'on-handle' && step.op === OP.confirm);
    if (isLater && this.#view.level < 2) return undefined;
    if (/^(?:reset|revoke|begin-ending|identify)/.test(step.do) && this.#view.level < 3) return undefined;
    if (step.do === 'open') return [OP.open, `nonce-${step.nonce}`, 15_000, this.index, step.flags, []];
    if (step.do === 'keyed') return this.#view.level < 3 ? undefined : this.#keyed(step);
    if (step.do === 'repeat') return this.sent[this.sent.length - 1 - step.back];
    if (step.do === 'new-term') {
      this.term++;
      return [OP.continueWork];
    }
    if (step.do === 'minute') return [OP.countMinute];
    if (step.do === 'time') return this.#view.level < 2 ? undefined : [OP.noteTime, 1000 * this.index];
    if (step.do === 'step') return this.#view.level < 2 ? undefined : [OP.countStep];
    if (step.do === 'end-reserve') {
      const standing = this.#view.reservations();
      return standing.length === 0 ? undefined : [OP.endReserve, standing[step.which % standing.length]!, this.term];
    }
    const author = this.#authors[this.#authors.length - 1 - step.by];
    if (author === undefined) return undefined;
    const { id } = author;
    const epoch = this.#view.epochOf(id) ?? 1;
    switch (step.do) {
      case 'attach':
        return [OP.attach, id, author.nonce, step.isLate ? epoch : epoch + 1];
      case 'detach':
        return [OP.detach, id, step.isLate ? Math.max(1, epoch - 1) : epoch];
      case 'begin-ending':
        return [OP.beginEnding, id, step.isLate ? [] : ['by', 'ops']];
      case 'identify':
        return [
          OP.identify,
          id,
          step.isLate ? epoch - 1 : epoch,
          ['address', `10.0.0.${this.index % 200}`, ...credentialOf(this.index)],
        ];
      case 'expire':
        return [OP.endSession, id, step.isLate ? this.term - 1 : this.term, this.#view.attachmentOf(id) ?? id];
      case 'end': {
        const handle = author.seq - step.back;
        if (handle < 1) return undefined;
        const term = step.isLate ? this.term - 1 : this.term;
        if (step.what === 0) return [OP.endGrant, id, handle, term, this.#view.generationOf(id, handle)];
        if (step.what === 1) return [OP.endWait, id, handle, term];
        if (step.what === 2) return [OP.endMaxHold, id, handle, term];
        if (step.what === 4) return this.#view.level < 2 ? undefined : [OP.endAsking, id, handle, term];
        return [OP.endOnce, '1:ak', this.#view.completionGenerationOf('1:ak'), term];
      }
      default:
    }
    // Acknowledge responses with a lag, as real clients do.
    const seq = ++author.seq;
    const acked = Math.max(author.acked, seq - 6);
    author.acked = acked;
    /** Every other operation has its form of cluster level 4. */
    const hasLevel4 = this.#view.level >= 4 && seq % 2 === 0;
    const older = (distance: number): number => Math.max(1, seq - 1 - distance);
    switch (step.do) {
      case 'acquire': {
        const name = NAMES[step.name]!;
        const waitMs = step.waits ? 1000 : 0;
        if (step.options === null && !step.lease) return [OP.acquire, id, epoch, seq, acked, name, waitMs];
        return [
          OP.acquire,
          id,
          epoch,
          seq,
          acked,
          name,
          waitMs,
          step.lease ? 500 : 0,
          optionsOf(step.options, older, this.#view.level),
        ];
      }
      case 'acquire-all': {
        const names = step.names.map((name) => NAMES[name]!);
        const maxHoldMs = step.maxHold ? 900 : 0;
        const minHoldMs = step.minHold ? 300 : 0;
        const lockDelayMs = step.delay ? 200 : 0;
        return [
          OP.acquireAll,
          id,
          epoch,
          seq,
          acked,
          names,
          step.waits ? 1000 : 0,
          0,
          [0, 0, maxHoldMs, minHoldMs, lockDelayMs, [], [], [], 0, ''],
        ];
      }
      case 'set-limit':
        return [OP.setLimit, id, epoch, seq, acked, NAMES[step.name]!, step.limit];
      case 'close':
        return hasLevel4
          ? [OP.close, id, epoch, seq, acked, [older(0), seq % 5, older(1), 3]]
          : [OP.close, id, epoch, seq, acked];
      case 'count-down':
        return [OP.countDown, id, epoch, seq, acked, NAMES[step.name]!, `key ${seq % 5}`, 60_000];
      case 'reset-completion':
        return [OP.resetCompletion, id, epoch, seq, acked, NAMES[step.name]!, 'k'];
      case 'reset-latch':
        return [OP.resetLatch, id, epoch, seq, acked, NAMES[step.name]!];
      case 'revoke': {
        const holder = this.#authors.at(-1 - step.of) ?? author;
        const handle = Math.max(1, holder.seq - step.back - (holder === author ? 1 : 0));
        return [
          OP.revokePermit,
          id,
          epoch,
          seq,
          acked,
          NAMES[step.name]!,
          holder.id,
          handle,
          seq % 2 === 0 ? 0 : 200,
          ['by', 'ops'],
        ];
      }
      case 'unreserve':
        return [OP.unreserve, id, epoch, seq, acked, NAMES[step.name]!];
      default:
    }
    const handle = older(step.back);
    switch (step.op) {
      case OP.extend:
        return [OP.extend, id, epoch, seq, acked, handle, 700];
      case OP.complete:
        return hasLevel4
          ? [OP.complete, id, epoch, seq, acked, handle, 'k', 60_000, 1]
          : [OP.complete, id, epoch, seq, acked, handle, 'k', 60_000];
      case OP.release:
        return hasLevel4
          ? [OP.release, id, epoch, seq, acked, handle, seq % 5]
          : [OP.release, id, epoch, seq, acked, handle];
      default:
        return [step.op as typeof OP.release, id, epoch, seq, acked, handle];
    }
  }
}

function optionsOf(draw: OptionsDraw | null, older: (distance: number) => number, level: number): Options {
  if (draw === null) return [0, 0, 0, 0, 0, [], [], [], 0, ''];
  const first = [
    draw.mode === MODE.latch ? MODE.shared : draw.mode,
    draw.mode === MODE.permit ? draw.limit : 0,
    draw.maxHold ? 900 : 0,
    draw.minHold ? 300 : 0,
    draw.delay ? 200 : 0,
    [],
    draw.reenter.map(older),
    draw.holding.map(older),
    draw.steal && draw.mode === MODE.exclusive ? 1 : 0,
    draw.once ? (draw.skips === true ? 'j' : 'k') : '',
  ] as const;
  if (level < 2) return first;
  if (draw.mode === MODE.latch) return [MODE.latch, draw.limit, 0, 0, 0, [], [], [], 0, '', 0, 1, 0];
  const count = draw.several && draw.mode === MODE.permit ? Math.min(2, draw.limit) : 1;
  const stealAfterMs = draw.several && first[8] === 1 ? 400 : 0;
  if (level >= 3 && draw.once && draw.skips === true) return [...first, draw.confirms ? 1 : 0, count, stealAfterMs, 1];
  return draw.confirms || count > 1 || stealAfterMs > 0
    ? [...first, draw.confirms ? 1 : 0, count, stealAfterMs]
    : first;
}
