import type { NodeId, RaftStatus, ReadRound } from '@lockd/raft';
import { describe, expect, test, vi } from 'vitest';
import type { AppPayload } from '../../src/peers/app-payload.ts';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import { type ReadDependencies, Reads } from '../../src/requests/reads.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { GatewayFixture } from '../support/gateway-fixture.ts';

/** Creates `Reads` for a node whose requests get no response. `given` overrides dependencies. */
function readsOf(given: Partial<ReadDependencies>): Reads {
  return new Reads({
    self: 'n2' as NodeId,
    clock: new FakeClock(),
    timeoutMs: 1000,
    turns: { wake: () => {} },
    driver: { requestRead: () => ({ type: 'refused' }) },
    peers: { sendApp: () => true },
    table: { index: 5 },
    unreached: { list: () => [] },
    onOverloaded: () => {},
    ...given,
  });
}

describe('reads', () => {
  test('a read that is refused at the node’s limit of pending reads increments lockd_refused_overloaded_total', () => {
    const fixture = new GatewayFixture();
    const limit = vi.spyOn(GATEWAY_LIMITS, 'maxWaitingReads', 'get').mockReturnValue(1 as never);
    fixture.connect('n1').send(['inspect', 1, 'a'], ['inspect', 2, 'a']);
    limit.mockRestore();
    expect(fixture.node('n1').metrics.render()).toContain('lockd_refused_overloaded_total 1\n');
  });

  test('a leader drops the read-index requests of a peer whose link closed, because their IDs may be reused', () => {
    const sent: AppPayload[] = [];
    let round = 0;
    const reads = readsOf({
      self: 'n1' as NodeId,
      driver: { requestRead: () => ({ type: 'round', round: ++round as ReadRound }) },
      peers: { sendApp: (_to, payload) => sent.push(payload) > 0 },
      table: { index: 7 },
    });
    reads.onStatus({ role: 'leader', term: 1, leader: 'n1' } as RaftStatus);
    reads.onAsked('n2' as NodeId, 1);
    reads.onPeerDown('n2' as NodeId);
    // After its restart, the peer reuses ID 1. The first round is confirmed only now.
    reads.onAsked('n2' as NodeId, 1);
    reads.onReadsConfirmed(1 as ReadRound);
    expect(sent).toEqual([]);
    reads.onReadsConfirmed(2 as ReadRound);
    expect(sent).toEqual([{ type: 'read-answer', id: 1, index: 7 }]);
  });

  test('a leader answers a read only after a later heartbeat round is confirmed (guarantee 1)', () => {
    const reads = readsOf({ driver: { requestRead: () => ({ type: 'round', round: 2 as ReadRound }) } });
    reads.onStatus({ role: 'leader', term: 1, leader: 'n2' } as RaftStatus);
    const answer = vi.fn<() => void>();
    reads.add({ answer, fail: () => {} });
    reads.send();
    reads.onReadsConfirmed(1 as ReadRound);
    expect(answer).not.toHaveBeenCalled();
    reads.onReadsConfirmed(2 as ReadRound);
    expect(answer).toHaveBeenCalledOnce();
  });

  test('a follower answers a read only after it has applied the leader’s read index (guarantee 1)', () => {
    const sent: AppPayload[] = [];
    const table = { index: 5 };
    const reads = readsOf({ peers: { sendApp: (_to, payload) => sent.push(payload) > 0 }, table });
    reads.onStatus({ role: 'follower', term: 1, leader: 'n1' } as RaftStatus);
    const answeredAt: number[] = [];
    reads.add({ answer: () => void answeredAt.push(table.index), fail: () => {} });
    reads.send();
    expect(sent).toEqual([{ type: 'read-index', id: 1 }]);
    reads.onAnswered(1, 7);
    for (table.index = 6; table.index < 9; table.index++) reads.onApplied(table.index);
    expect(answeredAt).toEqual([7]);
  });

  test('a follower that has not reached the read index keeps the read pending, and fails it only after losing its leader', () => {
    const clock = new FakeClock();
    const reads = readsOf({ clock });
    reads.onStatus({ role: 'follower', term: 1, leader: 'n1' } as RaftStatus);
    const failed: string[] = [];
    reads.add({ answer: () => {}, fail: (reason) => void failed.push(reason) });
    reads.send();
    reads.onAnswered(1, 7);
    clock.advance(2000);
    expect(failed).toEqual([]);
    reads.onStatus({ role: 'follower', term: 1, leader: undefined } as RaftStatus);
    clock.advance(1000);
    expect(failed).toEqual(['no-leader']);
    expect(reads.underWay).toBe(0);
  });

  test('a node refuses a read immediately if it has reached its limit of pending reads', () => {
    const reads = readsOf({ peers: { sendApp: () => false } });
    const failed: string[] = [];
    const read = { answer: () => {}, fail: (reason: string) => void failed.push(reason) };
    for (let count = 0; count < GATEWAY_LIMITS.maxWaitingReads; count++) reads.add(read);
    expect(failed).toEqual([]);
    reads.add(read);
    expect(failed).toEqual(['overloaded']);
  });

  test('an inspect request for an unused lock returns all fields, with no holders and no waiters', () => {
    const fixture = new GatewayFixture();
    const client = fixture.connect('n1');
    client.send(['inspect', 1, 'free']);
    fixture.turn();
    const row = { name: 'free', kind: 'lock', limit: null, holders: [], waiters: [], holderCount: 0, waiterCount: 0 };
    expect(client.all('result')).toEqual([['result', 1, { ...row, index: 0 }]]);
  });

  test('a node answers list requests in order, one per event loop iteration, and skips those of closed connections', () => {
    const fixture = new GatewayFixture();
    const client = fixture.connect('n1');
    const gone = fixture.connect('n1');
    const ids = [1, 2, 3];
    gone.send(['list', 9, '', 10, null]);
    client.send(...ids.map((id) => ['list', id, '', 10, null] as const));
    const { clock, gateway, requests } = fixture.node('n1');
    clock.endOneTurn();
    requests.onReadsConfirmed(fixture.round as ReadRound);
    gone.break();
    const answered = [0];
    for (let turn = 0; turn < 5; turn++) {
      clock.endOneTurn();
      gateway.flush();
      answered.push(client.all('result').length);
    }
    expect(answered.at(-1)).toBe(3);
    expect(answered.every((count, turn) => turn === 0 || count - (answered[turn - 1] as number) <= 1)).toBe(true);
    expect(client.all('result').map((message) => message[1])).toEqual(ids);
    expect(gone.all('result')).toEqual([]);
  });

  test('a long lock listing processes one batch per event loop iteration, also if another listing client disconnects meanwhile', () => {
    const fixture = new GatewayFixture();
    const [client, gone] = [fixture.connect('n1'), fixture.connect('n1')];
    const { clock, gateway, requests, table } = fixture.node('n1');
    vi.spyOn(table, 'list').mockImplementation(function* () {
      yield;
      yield;
      return [];
    });
    gone.send(['list', 9, '', 10, null]);
    client.send(['list', 1, '', 10, null]);
    clock.endOneTurn();
    requests.onReadsConfirmed(fixture.round as ReadRound);
    clock.endOneTurn();
    gone.break();
    const answered: number[] = [];
    for (let turn = 0; turn < 6; turn++) {
      clock.endOneTurn();
      gateway.flush();
      answered.push(client.all('result').length);
    }
    expect(answered).toEqual([0, 0, 0, 0, 1, 1]);
  });
});
