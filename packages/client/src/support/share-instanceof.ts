/**
 * Makes `instanceof` true for objects of the same class from another copy of lockd. A workspace or a bundler can load
 * several, and `@lockd/client` may be installed beside `lockd`. `name` must never change, because the copies can be of
 * different releases. Subclasses that applications derive keep the ordinary `instanceof`.
 */
export function shareInstanceof(kind: abstract new (...args: never[]) => object, name: string): void {
  const mark = Symbol.for(`@lockd/client ${name}`);
  Object.defineProperty(kind.prototype, mark, { value: true });
  Object.defineProperty(kind, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== kind) return Function.prototype[Symbol.hasInstance].call(this as typeof kind, value);
      return typeof value === 'object' && value !== null && mark in value;
    },
  });
}
