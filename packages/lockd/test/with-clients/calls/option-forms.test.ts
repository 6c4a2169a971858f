import type { HeldLock } from '@lockd/client';
import { expect, test } from 'vitest';
import { setUp } from '../schedule/schedule-fixture.ts';

test('withPermit and election.run take their options before or after the function', async () => {
  const { a } = await setUp();
  const [semaphore, election] = [a.semaphore('permits', { limit: 1 }), a.election('leader')];
  const options = { metadata: { order: 'any' } };
  const body = async (lock: HeldLock) =>
    (await a.inspect(lock.name, { signal: lock.signal })).holders[0]?.metadata?.['order'];
  const results: (string | undefined)[] = [
    await semaphore.withPermit(options, body),
    await semaphore.withPermit(body, options),
    await election.run(options, body),
    await election.run(body, options),
    await semaphore.withPermit(undefined, (permit) => permit.name),
    await election.run(undefined, (term) => term.release().then(() => term.name)),
  ];
  expect(results).toEqual(['any', 'any', 'any', 'any', 'permits', 'leader']);
  await expect(election.run({ signal: AbortSignal.abort() }, body)).rejects.toMatchObject({ name: 'AbortError' });
  await expect(election.run('name' as never, body)).rejects.toThrow('options must be an object');
  await expect(semaphore.withPermit(2 as never, body)).rejects.toThrow('options must be an object');
  await expect(semaphore.withPermit(options as never)).rejects.toThrow('needs a function');
});

test.each(['sessionTtl', 'connectTimeout', 'requestTimeout', 'releaseTimeout', 'deadlockAfter'] as const)(
  '`%s` accepts an environment variable that has a unit, is empty or is not set',
  async (name) => {
    const { connect } = await setUp();
    const connectWith = (variable: string | undefined) => {
      const options: Partial<Record<typeof name, string | undefined>> = { [name]: variable };
      return connect(options);
    };
    for (const variable of ['5s', '', undefined]) await connectWith(variable);
    await expect(connectWith('30')).rejects.toThrow('write 30s or 30ms');
    await expect(connectWith('soon')).rejects.toThrow(name);
  },
);
