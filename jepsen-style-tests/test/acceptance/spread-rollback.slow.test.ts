import { connect, type HeldLock, type LockClient } from '@lockd/client';
import { LOCKD_BIN, Release, until, WAIT_MS } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { withRealCluster } from '../support/real-cluster.ts';

const IDS = Array.from({ length: 12 }, (_, id) => id);

test('items keep one owner while instances with spread replace those of the last release with one election for each, and through a rollback', async () => {
  const earlier = new Release();
  onTestFinished(() => earlier.remove());
  const released = await earlier.client();
  await withRealCluster(
    async ({ cluster, endpoints }) => {
      const options = { endpoints, prefix: 'shop/', sessionTtl: '60s' } as const;
      const owners = new Map<number, LockClient>();
      const tokens = new Map<number, number>();
      const problems: unknown[] = [];
      const onError = (error: unknown): unknown => problems.push(error);
      const own = async (locks: LockClient, id: number, { signal, token }: HeldLock): Promise<void> => {
        if (owners.has(id) || token <= (tokens.get(id) ?? 0)) problems.push(`${id} has two owners`);
        owners.set(id, locks);
        tokens.set(id, token);
        if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
        owners.delete(id);
      };
      const startOld = async (): Promise<LockClient> => {
        const locks: LockClient = await released.connect(options);
        for (const id of IDS)
          locks
            .election(`sync/${id}`)
            .run((term) => own(locks, id, term))
            .catch(onError);
        return locks;
      };
      const startNew = async (): Promise<LockClient> => {
        const locks = await connect(options);
        locks.spread('sync', { items: IDS, onError }, (id, term) => own(locks, id, term));
        return locks;
      };
      const ownedBy = (...clients: LockClient[]): Promise<unknown> =>
        until('an owner for each item', () => IDS.every((id) => clients.includes(owners.get(id) as LockClient)));
      const roll = async (bin: string): Promise<void> => {
        for (const node of cluster.nodes.values()) {
          expect(await node.terminate()).toBe(true);
          node.bin = bin;
          await node.start();
          expect(await cluster.waitForHealth(WAIT_MS)).toBe(true);
        }
      };

      const old = await startOld();
      await ownedBy(old);
      const [first, second] = [await startNew(), await startNew()];
      await until('the waiters', async () => (await old.list('sync/')).every(({ waiterCount }) => waiterCount > 0));
      await old.close();
      await ownedBy(first, second);
      await roll(LOCKD_BIN);
      await first.close();
      await ownedBy(second);

      const restored = await startOld();
      await roll(earlier.bin);
      await ownedBy(second);
      await second.close();
      await ownedBy(restored);
      await restored.close();
      expect(problems).toEqual([]);
    },
    { bin: earlier.bin },
  );
}, 240_000);
