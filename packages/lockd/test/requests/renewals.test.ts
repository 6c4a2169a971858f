import { expect, test, vi } from 'vitest';
import { Renewals } from '../../src/requests/renewals.ts';

test('a leader that has stopped with an unconfirmed renewal does not ask for turns without end', () => {
  const wake = vi.fn<() => void>();
  const renewals = new Renewals({
    clock: { nowMs: () => 0 },
    driver: { requestRead: () => ({ type: 'refused', reason: 'not-leader' }) },
    leases: { wantsRound: true, takeAcks: () => [] },
    sessions: { attached: () => [] },
    turns: { wake },
  } as never);
  renewals.onStatus({ role: 'leader', isReady: true, term: 1, leader: 'n1' } as never);
  renewals.onTurnEnd();
  expect(wake).toHaveBeenCalledOnce();
  renewals.send();
  renewals.onTurnEnd();
  expect(wake).toHaveBeenCalledOnce();
});
