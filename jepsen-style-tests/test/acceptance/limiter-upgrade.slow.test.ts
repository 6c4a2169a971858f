import * as current from '@lockd/client';
import { LOCKD_BIN, Release, until, WAIT_MS } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { monotonicNs, sleep } from '../../src/clock.ts';
import { mostInPeriod } from '../../src/shop/provider.ts';
import { withRealCluster } from '../support/real-cluster.ts';

/** Each limiter has one rate, so that each rate is reached. A call uses `used` of its `estimate`. */
const QUOTAS = [
  { name: 'calls', rate: 12, perMs: 2000, estimate: 1, used: 1 },
  { name: 'tokens', rate: 60_000, perMs: 2000, estimate: 9001, used: 4001 },
  { name: 'budget', rate: 100_000, perMs: 86_400_000, estimate: 3001, used: 1001 },
] as const;

type Quota = (typeof QUOTAS)[number];

function optionsOf({ name, rate, perMs }: Quota): current.LimiterOptions {
  const limit = { rate, per: `${perMs}ms` } as const;
  return name === 'calls' ? limit : { rates: { tokens: limit } };
}

test('an instance of the last release shares quotas with this one, through failovers, deploys and a rolling upgrade', {
  timeout: 240_000,
  tags: 'full',
}, async () => {
  const earlier = new Release();
  onTestFinished(() => earlier.remove());
  const released = await earlier.client();
  await withRealCluster(
    async ({ cluster, endpoints }) => {
      const starts: { quota: Quota; sdk: unknown; atNs: number; tokens: number }[] = [];
      const unexpected: unknown[] = [];
      const mostOf = (quota: Quota): number =>
        mostInPeriod(
          starts.filter((start) => start.quota === quota),
          quota.perMs,
          ({ tokens }) => tokens,
        );

      /** Starts an instance with a backlog for each quota. Resolves with a function that closes it. */
      const startInstance = async (sdk: typeof current): Promise<() => Promise<void>> => {
        const locks = await sdk.connect({ endpoints, prefix: 'shop/', sessionTtl: '30s', onReleaseError() {} });
        const closing = new AbortController();
        const work = async (quota: Quota): Promise<void> => {
          const cost = (tokens: number) => (quota.name === 'calls' ? {} : { tokens });
          while (!closing.signal.aborted)
            await locks
              .limiter(quota.name, optionsOf(quota))
              .run({ cost: cost(quota.estimate) }, async ({ setCost }) => {
                starts.push({ quota, sdk, atNs: monotonicNs(), tokens: quota.used });
                // The budget lasts through several faults.
                await sleep(quota.name === 'budget' ? 700 : 20);
                setCost(cost(quota.used));
              })
              .catch((error) => error.code === 'LOCKD_CLOSED' || error.retryable || unexpected.push(error));
        };
        const workers = [...QUOTAS, ...QUOTAS].map(work);
        return async () => {
          closing.abort();
          await Promise.all([locks.close(), ...workers]);
        };
      };
      const bothGoOn = (): Promise<unknown> => {
        const before = starts.length;
        const countOf = (sdk: unknown, quota: Quota) =>
          starts.slice(before).filter((start) => start.sdk === sdk && start.quota === quota).length;
        return until('calls of both releases', () =>
          [released, current].every((sdk) => QUOTAS.slice(0, 2).every((quota) => countOf(sdk, quota) >= 4)),
        );
      };

      const stops = [await startInstance(released), await startInstance(current)];
      try {
        await bothGoOn();
        // Each node is killed once, so at least one kill hits the leader.
        for (const [at, node] of [...cluster.nodes.values()].entries()) {
          await node.kill();
          await bothGoOn();
          node.bin = LOCKD_BIN;
          await node.start();
          expect(await cluster.waitForHealth(WAIT_MS)).toBe(true);
          await stops.shift()!();
          stops.push(await startInstance(at % 2 === 0 ? released : current));
          await bothGoOn();
        }
        // A quota that is not reached could not be exceeded either.
        await until('each quota to be reached', () => QUOTAS.every((quota) => mostOf(quota) > 0.75 * quota.rate));
        await bothGoOn();
      } finally {
        await Promise.all(stops.map((stop) => stop()));
      }
      expect(QUOTAS.filter((quota) => mostOf(quota) > quota.rate)).toEqual([]);
      expect(unexpected).toEqual([]);
    },
    { bin: earlier.bin },
  );
});
