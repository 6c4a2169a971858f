import type { RaftStatus } from '@lockd/raft';
import { expect, test } from 'vitest';
import { decodeCommand } from '../../src/lock-table/commands/command.ts';
import { type Command, MODE, OP } from '../../src/lock-table/commands/definitions.ts';
import { TimeKeeper } from '../../src/node/time-keeper.ts';
import type { Proposer } from '../../src/support/proposer.ts';
import { TableFixture } from '../lock-table/table-fixture.ts';
import { FakeClock } from '../support/fake-clock.ts';

const MINUTE_MS = 60_000;

/**
 * Returns a leader that applies its proposals immediately. `idle` advances time by a minute, and returns the number of
 * new log entries.
 */
function leader() {
  const [fixture, clock] = [new TableFixture(), new FakeClock()];
  const driver: Proposer = {
    status: () => ({ role: 'leader', isReady: true }) as RaftStatus,
    propose: (bytes) => {
      fixture.apply(decodeCommand(bytes, 1, bytes.length) as Command);
      return { type: 'accepted' } as ReturnType<Proposer['propose']>;
    },
  };
  const keeper = new TimeKeeper({ clock, table: fixture.table, driver });
  const idle = (): number => {
    const before = fixture.index;
    for (let second = 0; second < MINUTE_MS / 1000; second++) {
      keeper.tick();
      clock.advance(1000);
    }
    return fixture.index - before;
  };
  // Append an initial timestamp entry, because the lock table reports no age for anything created before the first one.
  fixture.apply([OP.noteTime, clock.wallMs()]);
  return { fixture, clock, idle };
}

test.each(['session', 'keyed lock'])(
  'when an expired lock passes to a waiter (%s), an idle leader appends one timestamp entry so that inspect can show the lock’s age',
  (kind) => {
    const { fixture, clock, idle } = leader();
    const [dead, next] = [fixture.open('dead'), fixture.open('next')];
    dead.acquire('job');
    if (kind === 'session') next.acquire('job');
    else fixture.apply([OP.keyedAcquire, 'key', 1, ['job'], MINUTE_MS, MINUTE_MS, MODE.exclusive, 0, []]);
    idle();
    dead.expire();
    const grantedAt = clock.wallMs();
    expect([idle(), idle()]).toEqual([1, 0]);
    expect(fixture.table.firstHolder('job', clock.wallMs())?.since).toBe(grantedAt + 5000);
  },
);

test('after a session opens, an idle leader appends one timestamp entry to the Raft log, so that the session’s age can be shown', () => {
  const { fixture, clock, idle } = leader();
  const { id } = fixture.open('idle');
  const openedAt = clock.wallMs();
  expect([idle(), idle()]).toEqual([1, 0]);
  expect(fixture.table.sessionInfo(id, clock.wallMs())?.since).toBe(openedAt + 5000);
});
