import { describe, expect, test } from 'vitest';
import { acquire } from '../../../src/lock-table/apply/acquire.ts';
import { release } from '../../../src/lock-table/apply/operations.ts';
import { Restoration } from '../../../src/lock-table/snapshot/restoration.ts';
import { walk } from '../../../src/lock-table/snapshot/walk.ts';
import { TABLE_LIMITS } from '../../../src/lock-table/state/limits.ts';
import { NameRecord } from '../../../src/lock-table/state/name-record.ts';
import { Session } from '../../../src/lock-table/state/session.ts';
import { TableState } from '../../../src/lock-table/state/state.ts';

function stateWith(...sessions: readonly Session[]): TableState {
  const state = new TableState(TABLE_LIMITS);
  for (const session of sessions) state.sessions.set(session.id, session);
  state.index = 10;
  return state;
}

const session = (id: number): Session =>
  new Session(id, `nonce ${id}`, 15_000, 0, [], id, { bytes: 0, answerBytes: 0, rateBytes: 0, reservedRecords: 0 });
const lock = (state: TableState, owner: Session, seq: number): void =>
  acquire(state, owner, seq, 'a', 1000, 0, undefined);

describe('a name with a single holder and no waiters', () => {
  test('an uncontended lock is stored without a holder list or wait queue, also after a restore from a snapshot', () => {
    const owner = session(1);
    const state = stateWith(owner);
    lock(state, owner, 1);
    expect(state.names.get('a')).toBe(owner.requests.get(1));
    expect(owner.requests.get(1)?.isAlone).toBe(true);

    const restoration = new Restoration(TABLE_LIMITS);
    for (const record of walk(state, { take: () => true, takeNonce: () => true })) {
      if (record !== undefined) restoration.add(record);
    }
    const restored = restoration.finish();
    expect(restored.names.get('a')).toBe(restored.sessions.get(1)?.requests.get(1));
    expect(restored.sessions.get(1)?.requests.get(1)?.isAlone).toBe(true);
  });

  test('an uncontended lock gets a wait queue when a second request arrives', () => {
    const [first, second] = [session(1), session(2)];
    const state = stateWith(first, second);
    lock(state, first, 1);
    lock(state, second, 1);
    const record = state.names.get('a');
    expect(record).toBeInstanceOf(NameRecord);
    expect(record).toMatchObject({ holder: first.requests.get(1), queue: { head: second.requests.get(1), count: 1 } });
  });

  test('releasing an uncontended lock removes it from the lock table and from its session', () => {
    const owner = session(1);
    const state = stateWith(owner);
    lock(state, owner, 1);
    release(state, owner, 2, 1);
    expect(state.names.size).toBe(0);
    expect(owner.requests.size).toBe(0);
  });
});
