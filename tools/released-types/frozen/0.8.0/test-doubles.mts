// Test doubles and wrappers as an application wrote them for 0.8.0. Never edit this file to make the check pass.
import type { Election, HeldLock, Latch, LockClient, Semaphore } from 'lockd';
import type { SqlFence } from 'lockd/fencing';

declare const lock: HeldLock;
declare const real: { client: LockClient; semaphore: Semaphore; election: Election; latch: Latch; fence: SqlFence };

export const client: Pick<LockClient, 'acquire' | 'tryAcquire' | 'withLock' | 'inspect' | 'semaphore' | 'close'> = {
  acquire: async (name, options) => (options?.mode === 'shared' ? lock : real.client.acquire(name, options)),
  tryAcquire: (name, options) => real.client.tryAcquire(name, options),
  withLock: async <Value,>(_name: string, ...rest: unknown[]) => (rest.at(-1) as (held: HeldLock) => Value)(lock),
  inspect: (name) => real.client.inspect(name.trim()),
  semaphore: (name, options) => real.client.semaphore(name, { limit: options.limit + 1 }),
  close: async () => {},
};

export const held: Pick<HeldLock, 'name' | 'token' | 'held' | 'signal' | 'assertHeld' | 'extend' | 'release'> = {
  name: 'seat',
  token: 1,
  held: true,
  signal: new AbortController().signal,
  assertHeld: () => {},
  extend: (lease) => lock.extend(lease),
  release: () => lock.release(),
};

export const semaphore: Pick<Semaphore, 'acquire' | 'tryAcquire' | 'withPermit'> = {
  acquire: (options) => real.semaphore.acquire(options),
  tryAcquire: (options) => real.semaphore.tryAcquire(options),
  withPermit: async (first, second) => {
    if (typeof first === 'function') return first(lock);
    if (typeof second === 'function') return second(lock);
    throw new Error('no function');
  },
};

export const election: Pick<Election, 'run'> = {
  run: async (first, second) => {
    if (typeof first === 'function') return first(lock);
    if (typeof second === 'function') return second(lock);
    throw new Error('no function');
  },
};

export const fence: Pick<SqlFence, 'guard' | 'transaction'> = {
  guard: (fenced, query) => real.fence.guard(fenced, query),
  transaction: (pool, fenced, fn) => real.fence.transaction(pool, { ...fenced, name: fenced.name.trim() }, fn),
};

export const wrappers = {
  withPermit: (...args: Parameters<Semaphore['withPermit']>) => real.semaphore.withPermit(...args),
  run: (...args: Parameters<Election['run']>) => real.election.run(...args),
  wait: (...args: Parameters<Latch['wait']>) => real.latch.wait(...args),
};
