/** Several requests use one keyed lock at once, on two clients. At most one of them may succeed. */

import { type EachLock, type KeyedHold, LockdError } from '@lockd/client';
import { period } from '../../../periods.ts';
import { Violation } from '../../world/violation.ts';
import type { Drawn, Table, WAIT } from './options.ts';
import { type Actor, type Scope, THROWN, withSignal } from './scope.ts';

export const CHECKOUT_ARGS = {
  seats: [1, 2],
  lease: [3000, 600],
  /** How many functions throw before one returns. */
  declines: [0, 1],
  /** The longest outlasts the lease, and a renewal. */
  workMs: [200, 0, 7000],
} as const satisfies Table;

type CheckoutStep = Drawn<typeof CHECKOUT_ARGS> & { readonly options?: Partial<Drawn<typeof WAIT>> };

export interface Cart {
  readonly step: CheckoutStep;
  readonly hold: KeyedHold;
  readonly owner: Actor;
  readonly names: readonly string[];
  readonly uses: { readonly lock: EachLock; isRunning: boolean }[];
  isPaid: boolean;
}

const cartCounts = new WeakMap<Actor, number>();

export async function checkout(scope: Scope, step: CheckoutStep): Promise<void> {
  const { stage, actor } = scope;
  const { keyed } = actor.client;
  cartCounts.set(actor, (cartCounts.get(actor) ?? 0) + 1);
  const names = ['A', 'B'].slice(0, step.seats).map((seat) => `seat ${cartCounts.get(actor)}${seat} of ${actor.name}`);
  const options = { lease: period(step.lease), wait: 0 };
  const hold = await (names.length === 1
    ? keyed.acquire(names[0] as string, options)
    : keyed.acquireAll(names, options));
  const cart: Cart = { step, hold, owner: actor, names, uses: [], isPaid: false };
  stage.startElsewhere?.(actor, { call: 'pay', cart });
  const payHere = (): Promise<void> =>
    pay(scope, cart).catch((error: unknown) => stage.witness.stepEnded(actor, { call: 'pay' }, error));
  await Promise.all([payHere(), payHere()]);
}

export async function pay(scope: Scope, cart: Cart): Promise<void> {
  const { stage, actor } = scope;
  const { step, hold, uses } = cart;
  if (actor.options.prefix !== cart.owner.options.prefix) return;
  const fail = (what: string): void => stage.fail(new Violation('one hold pays once', `${cart.names[0]} ${what}`));
  let hasStarted = false;
  try {
    await actor.client.keyed.withLock(hold, withSignal(scope, step.options ?? {}), async (lock) => {
      hasStarted = true;
      const problem = problemOf(cart, lock);
      if (problem !== undefined) fail(problem);
      const use = { lock, isRunning: true };
      const isDeclined = uses.push(use) <= step.declines;
      await stage.sleep(step.workMs);
      use.isRunning = false;
      if (isDeclined) throw THROWN;
    });
    if (cart.isPaid) fail('is paid twice');
    cart.isPaid = true;
  } catch (error) {
    if (hasStarted && error instanceof LockdError && error.code === 'LOCKD_NOT_HELD') fail('is refused too late');
    throw error;
  }
}

function problemOf({ uses, names, isPaid }: Cart, lock: EachLock): string | undefined {
  const last = uses.at(-1)?.lock;
  if (isPaid) return 'is used after its payment';
  if (uses.some((use) => use.isRunning && use.lock.held)) return 'has two users';
  if (lock.names.join() !== names.join()) return `is used as ${lock.names.join()}`;
  if (lock.token <= (last?.token ?? 0)) return 'is used with a token that does not fence the last user';
  return lock.idempotencyKey === (last ?? lock).idempotencyKey ? undefined : 'has two idempotency keys';
}
