import { settledAs } from '../errors/deferred.ts';
import { invalid } from '../errors/errors.ts';
import type { TimerQueue } from '../time/timer-queue.ts';

const AsyncFunction = (async () => {}).constructor as new () => unknown;

/**
 * Makes every method of a public class check for lost locks before it does anything else. So the signals of lost locks
 * have aborted before the result of the call settles, even if the call only rejects a bad argument. Methods that are
 * added later do this too.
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
        // JavaScript would say that it cannot read a private member.
        const name = String(key);
        throw invalid(
          `\`${name}\` was called without its object: pass \`() => lock.${name}()\` and not \`lock.${name}\`, for example`,
        );
      }
      timers.enforceNow();
      const result: unknown = Reflect.apply(method, this, args);
      // Other methods return promises of ours, which see to it themselves.
      return method instanceof AsyncFunction ? settledAs(result as Promise<unknown>, args) : result;
    };
    Object.defineProperty(call, 'name', { value: method.name });
    Object.defineProperty(prototype, key, { ...descriptor, value: call });
  }
}
