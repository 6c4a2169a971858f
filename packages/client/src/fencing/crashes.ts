/** Makes `cluster.crash` of `lockd/testing` end a client's transactions, as the end of its process would. */
import { HeldLock } from '../api/held-lock.ts';
import { trackedLocks } from '../api/holding.ts';
import { offAbort, onAbort } from '../errors/abort-relay.ts';
import { type Borrowed, type Guard, ignore, runTransaction } from './transaction.ts';

/**
 * Returns the signal that aborts when the test cluster crashes the client of `lock`. A lock that is plain data belongs
 * to the client under whose lock the current call runs. Undefined outside a test cluster.
 */
export function crashSignalOf(lock: object): AbortSignal | undefined {
  const held = lock instanceof HeldLock ? lock : trackedLocks()?.[0];
  return held && HeldLock.holdOf(held).host.hooks.crashed;
}

/** Like `runTransaction`. Once `crashed` aborts, the connection is closed, and the result never settles. */
export async function runUntilCrash<Value>(
  crashed: AbortSignal,
  borrow: () => Promise<Borrowed>,
  guard: Guard,
  work: (connection: unknown) => Value | PromiseLike<Value>,
): Promise<Value> {
  const unlessCrashed = (): Promise<never> | undefined => (crashed.aborted ? new Promise(ignore) : undefined);
  let borrowed: Borrowed | undefined;
  const relay = { onAbort: () => borrowed?.release(true) };
  const borrowWhileAlive = async (): Promise<Borrowed> => {
    await unlessCrashed();
    borrowed = await borrow();
    if (crashed.aborted) relay.onAbort();
    await unlessCrashed();
    return borrowed;
  };
  onAbort(crashed, relay);
  try {
    return await runTransaction(borrowWhileAlive, guard, work);
  } finally {
    offAbort(crashed, relay);
    await unlessCrashed();
  }
}
