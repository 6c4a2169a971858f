import { settledForCaller } from '../errors/callers.ts';
import { invalid } from '../errors/errors.ts';
import type { TimerQueue } from '../time/timer-queue.ts';

interface Rules<Instance> {
  timersOf(instance: Instance): Pick<TimerQueue, 'enforceNow'>;
  /** Returns the lock's name or names, for the errors of a call. Without it, promises are returned as they are. */
  nameOf?(instance: Instance, firstArgument: unknown, method: string | symbol): unknown;
  /** The method that returns a promise with rules of its own, and calls `forCaller` itself. */
  readonly except?: string;
}

/**
 * Wraps every method of a public class, so that a new one cannot miss these rules:
 *
 * - It first checks for lost locks. Their signals therefore abort before any call settles, even one that only rejects
 *   an invalid argument.
 * - Its errors show the caller and the lock, and an expected one, such as an abort, causes no unhandled rejection.
 */
export function publicCalls<Instance extends object>(
  { prototype }: { readonly prototype: Instance },
  rules: Rules<Instance>,
): void {
  for (const key of Reflect.ownKeys(prototype)) {
    const descriptor = Object.getOwnPropertyDescriptor(prototype, key) as PropertyDescriptor;
    const method: unknown = descriptor.value;
    if (key === 'constructor' || typeof method !== 'function') continue;
    const call = function (this: Instance, ...args: readonly unknown[]): unknown {
      let timers: Pick<TimerQueue, 'enforceNow'>;
      try {
        timers = rules.timersOf(this);
      } catch {
        // The method was called without its object. Replace the engine's confusing error about a private member.
        const name = String(key);
        throw invalid(
          `\`${name}\` was called without its object as \`this\`: pass \`() => lock.${name}()\` and not \`lock.${name}\`, for example`,
        );
      }
      timers.enforceNow();
      const result: unknown = Reflect.apply(method, this, args);
      if (rules.nameOf === undefined || key === rules.except || !isPromise(result)) return result;
      return settledForCaller(result, rules.nameOf(this, args[0], key), args);
    };
    Object.defineProperty(call, 'name', { value: method.name });
    Object.defineProperty(prototype, key, { ...descriptor, value: call });
  }
}

/** `instanceof` would miss the promise of an async method if the application has replaced the global `Promise`. */
function isPromise(value: unknown): value is Promise<unknown> {
  return typeof (value as Partial<Promise<unknown>> | undefined)?.then === 'function';
}
