import { LockdError } from '@lockd/client';
import { expect, test, vi } from 'vitest';
import { recoveredState } from '../../../src/backup/recovered-state.ts';
import { release } from '../../../src/cli/commands/release.ts';
import { Settings } from '../../../src/cli/common/settings.ts';
import { explain } from '../../../src/explain/lock-text.ts';
import { MODE, OP } from '../../../src/lock-table/commands/definitions.ts';
import { TableFixture } from '../../lock-table/table-fixture.ts';

const client = vi.hoisted(() => ({ inspect: vi.fn<() => unknown>(), unreserve: vi.fn<() => unknown>() }));
vi.mock('../../../src/cli/client/connection.ts', async (original) => ({
  ...(await original<object>()),
  withClient: (_: unknown, use: (given: unknown) => unknown) => use(client),
}));

const HOUR_MS = 3_600_000;

/**
 * Returns the lock table after a recovery from a cluster in which HTTP or Redis locks held two of the three permits of
 * `pool`.
 */
function recovered(): TableFixture {
  const [lost, next] = [new TableFixture(), new TableFixture()];
  for (const key of ['a', 'b']) lost.apply([OP.keyedAcquire, key, 1, ['pool'], 0, HOUR_MS, MODE.permit, 3, []]);
  return Object.assign(next, { table: recoveredState(lost.table, 100, 1), index: 100 });
}

function why(fixture: TableFixture): string {
  return explain([fixture.table.inspect('pool') ?? expect.unreachable()], 0).join(' ');
}

test('lockd why lists the semaphore permits of HTTP or Redis clients that stay reserved after lockd recover', () => {
  const fixture = recovered();
  fixture.open('holder').acquire('pool', 0, { permits: 3 });
  expect(why(fixture)).toContain(
    'It also has 2 reservations of former holders. The first stays reserved for 70 min because of the recovery of a keyed lock',
  );
});

test('lockd why reports the lockDelay of an expired shared holder while another client still holds the lock', () => {
  const fixture = new TableFixture();
  const [dead, alive] = [fixture.open('dead'), fixture.open('alive')];
  for (const each of [dead, alive]) each.acquire('pool', 0, { mode: 'shared', lockDelayMs: HOUR_MS });
  dead.expire();
  expect(why(fixture)).toContain(
    'a reservation of a former holder. It stays reserved for 60 min because of lockDelay.',
  );
});

test('lockd release --force warns that the holder of an HTTP or Redis lock from before lockd recover may still be working', async () => {
  client.inspect.mockReturnValue(recovered().table.inspect('pool'));
  const stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await release('pool', new Settings({ force: true }, {}));
  const { calls } = stdout.mock;
  expect(calls.join()).toMatch(/is free now\. .*keyed lock.*may still be working/);
  stdout.mockRestore();
});

test.each([
  ['LOCKD_SESSION_EXPIRED', 'unknown', 1],
  ['LOCKD_NO_QUORUM', 'unknown', 69],
] as const)(
  'after %s with the outcome %s, lockd release --force names what to check',
  async (code, outcome, exitCode) => {
    client.inspect.mockReturnValue(recovered().table.inspect('pool'));
    client.unreserve.mockRejectedValueOnce(new LockdError(code, 'no response', { retryable: true, outcome }));
    await expect(release('pool', new Settings({ force: true }, {}))).rejects.toMatchObject({
      message: expect.stringMatching(
        `may still take effect.*check with lockd inspect \\S+ that.*no response \\(${code}\\)`,
      ),
      exitCode,
    });
  },
);

test('lockd release --force passes on an error that has had no effect', async () => {
  client.inspect.mockReturnValue(recovered().table.inspect('pool'));
  const error = new LockdError('LOCKD_NO_QUORUM', 'no leader', { retryable: true, outcome: 'not-applied' });
  client.unreserve.mockRejectedValueOnce(error);
  await expect(release('pool', new Settings({ force: true }, {}))).rejects.toBe(error);
});
