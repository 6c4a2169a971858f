import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { chunksOf, restored, TableFixture } from '../table-fixture.ts';

const step = fc.record({
  action: fc.constantFrom('wait', 'wait', 'steal', 'cancel', 'cancel run', 'detach', 'attach'),
  client: fc.nat(3),
  number: fc.nat(300),
});

test('a long wait queue reports the positions of its waiters, and grants the lock to the first connected waiter', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 25 }), (steps) => {
      const fixture = new TableFixture();
      fixture.checkedCount = 0;
      const holder = fixture.open('holder');
      holder.acquire('name');
      const clients = ['a', 'b', 'c', 'd'].map((nonce) => fixture.open(nonce));
      const away = new Set<unknown>();
      let queue: { readonly client: (typeof clients)[number]; readonly handle: number }[] = [];
      for (const { action, number, ...chosen } of steps) {
        const client = clients[chosen.client] as (typeof clients)[number];
        away.delete(client);
        client.attach();
        if (action === 'detach') {
          client.detach();
          away.add(client);
        } else if (action === 'wait' || action === 'steal') {
          for (let count = 0; count < number; count++) {
            client.acked = client.seq;
            const given = action === 'steal' ? { steal: true, stealAfterMs: 1000 } : undefined;
            const waiter = { client, handle: client.acquire('name', 60_000, given).handle };
            if (action === 'steal') queue.unshift(waiter);
            else queue.push(waiter);
          }
        } else if (action !== 'attach') {
          const isCancelled = (place: number): boolean => (action === 'cancel' ? place % 3 !== 0 : place >= number);
          const cancelled = new Set(queue.filter((waiter, place) => waiter.client === client && isCancelled(place)));
          for (const { handle } of cancelled) {
            client.acked = client.seq;
            client.cancel(handle);
          }
          queue = queue.filter((waiter) => !cancelled.has(waiter));
        }
        fixture.finishWork();
      }
      const places = queue.map((_, place) => (place === queue.length - 1 ? place : Math.min(place, 1000)) + 1);
      for (const table of [fixture.table, restored(chunksOf(fixture.table.beginSnapshot()))])
        expect(queue.map(({ client, handle }) => table.askRequest(client.id, handle)[2])).toEqual(places);
      holder.release(1);
      const next = queue.find(({ client }) => !away.has(client));
      expect(fixture.holders('name')).toEqual(next === undefined ? [] : [`${next.client.id}/${next.handle}`]);
    }),
    { numRuns: 10 },
  );
});
