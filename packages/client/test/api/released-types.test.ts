import { type ConnectOptions, connect, type Duration, type LockClient, type Semaphore } from '@lockd/client';
import { expect, test } from 'vitest';

// The real check is that this compiles: a wider parameter type or an added overload can break it.
test('wrappers and test doubles that were written for version 0.1 still type-check', () => {
  const open: typeof connect = (options) => {
    const count = options.endpoints?.map((endpoint) => endpoint.length).length;
    return connect({ ...options, clientName: `service with ${count} endpoints` });
  };
  const openExplicitly: typeof connect = (options: ConnectOptions) => connect(options);
  const endpointsOf = (options: Parameters<typeof connect>[0]): readonly string[] | undefined => options.endpoints;
  const semaphore = {} as Semaphore;
  const double: Pick<LockClient, 'semaphore' | 'tryAcquire'> = {
    semaphore: (name, options) => (options.limit > 1 && name !== '' ? semaphore : semaphore),
    tryAcquire: async () => ({ ok: false, holder: undefined, because: undefined, retryAfterMs: undefined }),
  };
  const explicitDouble: Pick<LockClient, 'semaphore'> = {
    semaphore: (_name: string, { limit }: { limit: number }) => (limit > 1 ? semaphore : semaphore),
  };
  const limitOf = (options: Parameters<LockClient['semaphore']>[1]): number => options.limit;
  const wait: Duration = '5s';
  expect([open, openExplicitly, double.semaphore, explicitDouble.semaphore]).toHaveLength(4);
  expect([endpointsOf({ endpoints: ['a'] }), limitOf({ limit: 2 }), wait]).toEqual([['a'], 2, '5s']);
});
