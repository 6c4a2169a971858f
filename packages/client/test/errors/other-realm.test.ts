/** Under Jest, the errors of Node.js belong to another realm than the SDK, so `instanceof Error` is false for them. */
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { connected, outcome } from '../support/setup.ts';

const abortError = (cause: unknown): Error =>
  runInNewContext("Object.assign(new Error('aborted', { cause }), { name: 'AbortError' })", { cause });
const domException = (): Error & { [Symbol.toStringTag]: string } => ({
  name: 'AbortError',
  message: 'aborted',
  [Symbol.toStringTag]: 'DOMException',
});

test.each([abortError, domException])(
  'a lost lock rejects with LockLost if the work throws a foreign %o',
  async (errorOf) => {
    const { world, client } = await connected();
    const work = ({ signal }: { signal: AbortSignal }): Promise<never> =>
      new Promise((_, reject) => signal.addEventListener('abort', () => reject(errorOf(signal.reason))));
    const running = outcome(client.withLock('a', { maxHold: '1s' }, work));
    await world.advance(2000);
    expect(running.error).toMatchObject({ name: 'LockLost', reason: 'max-hold' });
  },
);
