import { settledAs } from '../errors/deferred.ts';
import { invalid } from '../errors/errors.ts';
import type { TimerQueue } from '../time/timer-queue.ts';

const AsyncFunction = (async () => {}).constructor as new () => unknown;

/**
 * Wraps every method of a public class so that it first checks for lost locks. The signals of lost locks therefore
 * abort before any call settles, even one that only rejects an invalid argument.
 */
export function lossesFirst<Instance extends object>(
  publicClass: { readonly prototype: Instance },
  timersOf: (instance: Instance) => Pick<TimerQueue, 'enforceNow'>,
): void {
  const { prototype } = publicClass;
  for (const key of Reflect.ownKeys(prototype)) {
    const descriptor = Object.getOwnPropertyDescriptor(prototype, key) as PropertyDescriptor;
    const method: unknown = descriptor.value;
    if (key === 'constructor' || typeof method !== 'function') continue;
    const call = function (this: Instance, ...args: readonly unknown[]): unknown {
      let timers: Pick<TimerQueue, 'enforceNow'>;
      try {
        timers = timersOf(this);
      } catch {
        // The method was called without its object. Replace the engine's confusing error about a private member.
        const name = String(key);
        throw invalid(
          `\`${name}\` was called without its object as \`this\`: pass \`() => lock.${name}()\` and not \`lock.${name}\`, for example`,
        );
      }
      timers.enforceNow();
      const result: unknown = Reflect.apply(method, this, args);
      // Wrap the promise of an async method, so that an expected error, such as an abort, causes no unhandled
      // rejection. The other methods return the SDK's own promises, which already behave that way.
      return method instanceof AsyncFunction ? settledAs(result as Promise<unknown>, args) : result;
    };
    Object.defineProperty(call, 'name', { value: method.name });
    Object.defineProperty(prototype, key, { ...descriptor, value: call });
  }
}
