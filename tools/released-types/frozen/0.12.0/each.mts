// Doubles and helpers of `each`, as an application wrote them for 0.12.0. Never edit this file to make the check pass.
import type { Each, EachLock, EachOptions, EachResult, HeldLock, LockClient, Tick } from 'lockd';

declare const locks: LockClient;
declare const lock: HeldLock;

const lockOfItem: EachLock = Object.assign(lock, { idempotencyKey: 'key' });
const result: EachResult = { ran: 0, skipped: 0 };

export const each: Each = async (_step, items, _options, body) => {
  for await (const item of items) await body(item, lockOfItem);
  return result;
};
export const tick: Pick<Tick, 'each' | 'scheduledAt'> = { each, scheduledAt: new Date(0) };

export function readOptions(options: EachOptions<number>): unknown[] {
  const id: string | number | bigint = options.id(1);
  const concurrency: number | undefined = options.concurrency;
  const key: string | undefined = options.key;
  const keep: string | number | undefined = options.keep;
  return [id, concurrency, key, keep];
}

locks.schedule('billing', '@daily', async (running) => {
  const { ran, skipped } = await running.each('charge', [1], { id: (row) => row }, (_row, item) => item.idempotencyKey);
  return ran + skipped;
});
