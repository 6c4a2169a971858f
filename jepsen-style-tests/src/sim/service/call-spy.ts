import type { HeldLock, LockClient } from '@lockd/client';
import { durationMs } from '@lockd/client/portable';
import { keyHashOf } from 'lockd/service';
import type { CallRecord, OutcomeCheck } from './outcome-check.ts';

type Method = (...args: unknown[]) => unknown;
type Describe = (args: readonly unknown[]) => readonly [subject: readonly unknown[], leaseMs?: number];

const ACQUIRES = ['acquire', 'tryLock', 'withLock', 'acquireAll', 'withAll', 'once', 'cronJob'] as const;

/**
 * Reports each call that changes the lock table to an `OutcomeCheck`, whichever workload makes it. It replaces methods,
 * as a test's spy does, because the SDK's objects have private fields and cannot stand behind a proxy.
 */
export class CallSpy {
  readonly #check: OutcomeCheck;

  constructor(check: OutcomeCheck) {
    this.#check = check;
  }

  watchClient(client: LockClient): void {
    for (const method of ACQUIRES) this.#watch(client, method, ([names]) => [['acquire', ...new Set([names].flat())]]);
    this.#watch(client, 'unreserve', named('unreserve'));
    this.#watch(client, 'resetCompletion', named('reset-completion'));
    this.#watch(client, 'revokePermit', named('revoke-permit'));
    this.#watch(client.keyed, 'acquire', ([name, options]) => {
      const { key, lease } = options as { readonly key: string; readonly lease: unknown };
      return keyed('keyed-acquire')([name, key, lease]);
    });
    this.#watch(client.keyed, 'extend', keyed('keyed-extend'));
    this.#watch(client.keyed, 'release', keyed('keyed-release'));
    const permits = { acquire: 'acquire', tryPermit: 'acquire', withPermit: 'acquire', setLimit: 'set-limit' };
    this.#watchResults(client, 'semaphore', permits);
    this.#watchResults(client, 'latch', { countDown: 'count-down', reset: 'reset-latch' });
    this.#watchResults(client, 'election', { run: 'acquire' });
  }

  /** The scripts must take one key and a value, and extend the lock if they also get a duration. */
  watchRedis(redis: Record<'set' | 'pexpire' | 'del' | 'eval', unknown>): void {
    this.#watch(redis, 'set', named('redis-acquire'));
    this.#watch(redis, 'pexpire', named('redis-extend'));
    this.#watch(redis, 'del', named('redis-release'));
    this.#watch(redis, 'eval', ([, , name, , ms]) => [[ms === undefined ? 'redis-release' : 'redis-extend', name]]);
  }

  /** Watches the objects that `factory` returns. `types` has the request type of each method. */
  #watchResults(client: LockClient, factory: keyof LockClient, types: Readonly<Record<string, string>>): void {
    replace(client, factory, (create, args) => {
      const created = create(...args) as Record<string, unknown>;
      for (const [method, type] of Object.entries(types)) this.#watch(created, method, () => [[type, args[0]]]);
      return created;
    });
  }

  #watch<Target extends object>(target: Target, method: keyof Target & string, describe: Describe): void {
    replace(target, method, (original, args) => {
      const [subject, leaseMs] = describe(args);
      const call = this.#check.began(`${method} (${subject.slice(1).join(' ')})`, subject, leaseMs);
      /** The error of a function has the outcome of a call inside it. */
      const passedOn = new Set<unknown>();
      const watched =
        (body: Method): Method =>
        (lock) => {
          this.#succeeded(call, lock);
          try {
            const work = body(lock);
            if (work instanceof Promise) work.catch((error: unknown) => passedOn.add(error));
            return work;
          } catch (error) {
            passedOn.add(error);
            throw error;
          }
        };
      const result = original(...args.map((given) => (typeof given === 'function' ? watched(given as Method) : given)));
      (result as Promise<unknown>).then(
        (value) => call.state === 'pending' && this.#succeeded(call, value),
        (error: unknown) => passedOn.has(error) || this.#check.failed(call, error),
      );
      return result;
    });
  }

  #succeeded(call: CallRecord, value: unknown): void {
    call.state = 'succeeded';
    const lock = ((value as { readonly lock?: unknown } | undefined)?.lock ?? value) as HeldLock | undefined;
    if (lock?.handle === undefined) return;
    for (const method of ['release', 'extend', 'upgrade', 'downgrade'] as const)
      this.#watch(lock, method, () => [[method, lock.session, lock.handle]]);
  }
}

function named(type: string): Describe {
  return ([name]) => [[type, name]];
}

function keyed(type: string): Describe {
  return ([name, key, lease]) => [[type, keyHashOf([name as string], key as string)], durationMs(lease) ?? Number.NaN];
}

function replace<Target extends object>(
  target: Target,
  method: keyof Target,
  by: (original: Method, args: readonly unknown[]) => unknown,
): void {
  const original = (target[method] as Method).bind(target);
  Object.defineProperty(target, method, { value: (...args: unknown[]) => by(original, args), configurable: true });
}
