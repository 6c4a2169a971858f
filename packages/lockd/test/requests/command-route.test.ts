import { ENTRY_KIND, type NodeId, type ProposeResult, type RaftStatus } from '@lockd/raft';
import { describe, expect, test } from 'vitest';
import { decodeCommand, encodeCommand } from '../../src/lock-table/commands/command.ts';
import { type Command, OP } from '../../src/lock-table/commands/definitions.ts';
import { MetricsRegistry } from '../../src/metrics/registry.ts';
import type { AppPayload } from '../../src/peers/app-payload.ts';
import { CommandRoute } from '../../src/requests/command-route.ts';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { takeTurns } from '../support/turns.ts';

const SELF = 'n1' as NodeId;
const OTHER = 'n2' as NodeId;

/** A `CommandRoute`, which proposes or forwards clients' commands, with a fake Raft driver, peers and clock. */
class RouteFixture {
  readonly clock = new FakeClock();
  readonly proposed: number[] = [];
  /** For each proposal, the node that forwarded it. */
  readonly awaitedBy: (NodeId | undefined)[] = [];
  readonly sent: { to: NodeId; payload: AppPayload }[] = [];
  answer: 'accepted' | 'overloaded' | 'transferring' | 'invalid' = 'accepted';
  isLinked = true;
  uncommitted = 0;
  turns = 0;
  lossesTold = 0;
  /** Size in bytes of the largest batch that was proposed or forwarded. */
  largest = 0;
  readonly refused: string[] = [];
  readonly #turns = takeTurns(this.clock, () => {
    this.turns++;
    this.route.flush();
  });
  readonly route = new CommandRoute({
    metrics: new MetricsRegistry(),
    self: SELF,
    clock: this.clock,
    timeoutMs: 500,
    turns: this.#turns,
    driver: {
      propose: (bytes, start, ends, awaitedBy): ProposeResult => {
        this.largest = Math.max(this.largest, bytes.length);
        if (this.answer !== 'accepted') return { type: 'refused', reason: this.answer, leader: SELF };
        this.proposed.push(...commands(bytes, start, ends));
        this.awaitedBy.push(awaitedBy);
        return { type: 'accepted', firstIndex: 1, term: 1 } as ProposeResult;
      },
      status: () => ({ lastIndex: this.uncommitted, commitIndex: 0 }) as RaftStatus,
    },
    peers: {
      sendApp: (to, payload) => {
        if (payload.type === 'forward') this.largest = Math.max(this.largest, payload.bytes.length);
        if (this.isLinked) this.sent.push({ to, payload });
        return this.isLinked;
      },
    },
    onMayBeLost: () => {
      this.lossesTold++;
    },
  });

  owner(): { isStale: boolean; notProposed(tag: number, reason: string): void } {
    return { isStale: false, notProposed: (tag, reason) => this.refused.push(`${tag} ${reason}`) };
  }

  status(role: RaftStatus['role'], leader: NodeId | undefined, term = 1): void {
    this.route.onStatus({ role, leader, term } as RaftStatus);
  }

  forwarded(): number[] {
    return this.sent.flatMap(({ payload }) =>
      payload.type === 'forward' ? commands(payload.bytes, payload.start, payload.ends) : [],
    );
  }
}

/** Returns a command that carries `value`, padded to about `bytes`. */
function command(value: number, bytes = 0): Command {
  return bytes === 0 ? [OP.detach, value, 1] : [OP.open, 'n'.repeat(bytes), value, 0, 0, []];
}

/** Decodes a batch of commands, and returns the values that `command` put into them. */
function commands(bytes: Uint8Array, start: number, ends: Uint32Array): number[] {
  let from = start;
  return [...ends].map((end) => {
    expect(bytes[from]).toBe(ENTRY_KIND.command);
    const decoded = decodeCommand(bytes, from + 1, end) as Command;
    from = end;
    return Number(decoded[0] === OP.open ? decoded[2] : decoded[1]);
  });
}

function forwardOf(value: number): Extract<AppPayload, { type: 'forward' }> {
  const bytes = Uint8Array.of(ENTRY_KIND.command, ...encodeCommand(command(value)));
  return { type: 'forward', batch: 1, start: 0, ends: Uint32Array.of(bytes.length), bytes };
}

describe('CommandRoute', () => {
  test.each(['leader', 'follower'] as const)(
    'a node in the role of %s splits a large batch of client commands into parts of at most 2 MiB, and keeps their order',
    (role) => {
      const fixture = new RouteFixture();
      fixture.status(role, role === 'leader' ? SELF : OTHER);
      for (let value = 0; value < 300; value++) fixture.route.add(command(value, 64 * 1024), fixture.owner(), value);
      fixture.clock.endTurn();
      const handedOn = role === 'leader' ? fixture.proposed : fixture.forwarded();
      expect(handedOn).toEqual(Array.from({ length: 300 }, (_, value) => value));
      // A larger part would exceed the limits of a proposal and of a peer frame.
      expect(fixture.largest).toBeLessThanOrEqual(2 * 1024 * 1024);
      expect(fixture.refused).toEqual([]);
    },
  );

  test('a leader proposes the client commands of one event loop iteration in order, at the end of that iteration', () => {
    const fixture = new RouteFixture();
    fixture.status('leader', SELF);
    for (const value of [1, 2, 3]) fixture.route.add(command(value), undefined, value);
    expect(fixture.proposed).toEqual([]);
    fixture.clock.endTurn();
    expect(fixture.proposed).toEqual([1, 2, 3]);
  });

  test('a leader tells Raft which follower has forwarded a command, so that this follower is notified of the commit immediately', () => {
    const fixture = new RouteFixture();
    fixture.status('leader', SELF);
    fixture.route.onForward(OTHER, forwardOf(1));
    fixture.route.add(command(2), undefined, 2);
    fixture.clock.endTurn();
    expect(fixture.proposed).toEqual([1, 2]);
    expect(fixture.awaitedBy).toEqual([OTHER, undefined]);
  });

  test('a follower forwards the client commands of one event loop iteration to the leader in one frame', () => {
    const fixture = new RouteFixture();
    fixture.status('follower', OTHER);
    for (const value of [1, 2, 3]) fixture.route.add(command(value), undefined, value);
    fixture.clock.endTurn();
    expect(fixture.sent.map(({ to }) => to)).toEqual([OTHER]);
    expect(fixture.forwarded()).toEqual([1, 2, 3]);
  });

  test('a node queues client commands while there is no leader, and proposes them before later ones', () => {
    const fixture = new RouteFixture();
    fixture.status('follower', undefined);
    fixture.route.add(command(1), fixture.owner(), 1);
    fixture.clock.endTurn();
    fixture.route.add(command(2), fixture.owner(), 2);
    fixture.clock.endTurn();
    fixture.status('leader', SELF);
    fixture.route.add(command(3), fixture.owner(), 3);
    fixture.clock.endTurn();
    expect(fixture.proposed).toEqual([1, 2, 3]);
    expect(fixture.refused).toEqual([]);
  });

  test('a node refuses each client command that has waited for a leader longer than the election timeout', () => {
    const fixture = new RouteFixture();
    fixture.status('follower', undefined);
    fixture.route.add(command(1), fixture.owner(), 1);
    fixture.clock.endTurn();
    fixture.clock.advance(250);
    fixture.route.add(command(2), fixture.owner(), 2);
    fixture.clock.endTurn();
    fixture.clock.advance(251);
    expect(fixture.refused).toEqual(['1 no-leader']);
    fixture.clock.advance(250);
    expect(fixture.refused).toEqual(['1 no-leader', '2 no-leader']);
    fixture.status('leader', SELF);
    fixture.clock.endTurn();
    expect(fixture.proposed).toEqual([]);
  });

  test('a node without a leader reports that commands may be lost if its queue of client commands exceeds the byte limit', () => {
    const fixture = new RouteFixture();
    fixture.status('follower', undefined);
    const bytes = 1024 * 1024;
    for (let value = 0; value < GATEWAY_LIMITS.maxWaitingBytes / bytes; value++)
      fixture.route.add(command(value, bytes), fixture.owner(), value);
    fixture.clock.endTurn();
    expect(fixture.route.waitingBytes).toBeLessThanOrEqual(GATEWAY_LIMITS.maxWaitingBytes);
    expect(fixture.lossesTold).toBe(1);
    expect(fixture.refused).toEqual([]);
  });

  test('after a leader change, a follower reports that forwarded commands may be lost, and does not resend them', () => {
    const fixture = new RouteFixture();
    fixture.status('follower', OTHER);
    fixture.route.add(command(1), fixture.owner(), 1);
    fixture.clock.endTurn();
    fixture.status('follower', undefined);
    expect(fixture.lossesTold).toBe(1);
    fixture.status('leader', SELF, 2);
    fixture.clock.endTurn();
    expect(fixture.lossesTold).toBe(1);
    expect(fixture.proposed).toEqual([]);
    expect(fixture.forwarded()).toEqual([1]);
  });

  test('a leader that steps down reports that its clients’ commands may be lost', () => {
    const fixture = new RouteFixture();
    fixture.status('leader', SELF);
    fixture.status('follower', OTHER, 2);
    expect(fixture.lossesTold).toBe(1);
  });

  test('a follower reports that commands may be lost when its connection to the leader closes, but not for another peer', () => {
    const fixture = new RouteFixture();
    fixture.status('follower', OTHER);
    fixture.route.onPeerDown('n3' as NodeId);
    expect(fixture.lossesTold).toBe(0);
    fixture.route.onPeerDown(OTHER);
    expect(fixture.lossesTold).toBe(1);
  });

  test('a node drops the queued commands of a session whose client was asked to reattach and resend them', () => {
    const fixture = new RouteFixture();
    fixture.status('follower', undefined);
    const [told, other] = [fixture.owner(), fixture.owner()];
    fixture.route.add(command(1), told, 1);
    fixture.route.add(command(2), other, 1);
    fixture.route.add(command(3), told, 2);
    fixture.clock.endTurn();
    told.isStale = true;
    fixture.status('leader', SELF);
    expect(fixture.proposed).toEqual([2]);
  });

  test('a leader keeps client commands queued, without a timeout, while Raft refuses proposals as overloaded', () => {
    const fixture = new RouteFixture();
    fixture.status('leader', SELF);
    fixture.answer = 'overloaded';
    fixture.route.add(command(1), fixture.owner(), 1);
    fixture.clock.endTurn();
    fixture.clock.advance(5000);
    expect(fixture.refused).toEqual([]);
    fixture.answer = 'accepted';
    fixture.route.onTurnEnd();
    expect(fixture.proposed).toEqual([1]);
  });

  test('a leader queues client commands during a leadership transfer, and forwards them to the new leader', () => {
    const fixture = new RouteFixture();
    fixture.status('leader', SELF);
    fixture.answer = 'transferring';
    fixture.route.add(command(1), fixture.owner(), 1);
    fixture.clock.endTurn();
    fixture.status('follower', OTHER, 2);
    expect(fixture.forwarded()).toEqual([1]);
  });

  test('a follower pauses forwarding after the leader has refused a batch, and resumes at once if a new leader is elected', () => {
    const fixture = new RouteFixture();
    const add = (value: number): void => {
      fixture.route.add(command(value), fixture.owner(), value);
      fixture.clock.endTurn();
    };
    fixture.status('follower', OTHER);
    add(1);
    fixture.route.onForwardRefused(OTHER);
    expect(fixture.lossesTold).toBe(1);
    add(2);
    expect(fixture.forwarded()).toEqual([1]);
    fixture.clock.advance(GATEWAY_LIMITS.refusedPauseMs);
    expect(fixture.forwarded()).toEqual([1, 2]);
    fixture.route.onForwardRefused(OTHER);
    add(3);
    expect(fixture.forwarded()).toEqual([1, 2]);
    fixture.status('follower', 'n3' as NodeId, 2);
    expect(fixture.forwarded()).toEqual([1, 2, 3]);
    // A late refusal from the former leader reports no further loss.
    const { lossesTold } = fixture;
    fixture.route.onForwardRefused(OTHER);
    expect(fixture.lossesTold).toBe(lossesTold);
  });

  test('a follower refuses commands that another node has forwarded to it, and does not forward them further', () => {
    const fixture = new RouteFixture();
    fixture.status('follower', 'n3' as NodeId);
    fixture.route.onForward(OTHER, { ...forwardOf(9), batch: 7 });
    expect(fixture.sent).toEqual([{ to: OTHER, payload: { type: 'forward-refused', batch: 7, reason: 'not-leader' } }]);
  });
});

describe('commands that a leader holds back for a group commit', () => {
  const numbers = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);

  /** Returns a leader with twenty uncommitted commands, and twenty more that are held back. */
  function groupCommit(): RouteFixture {
    const fixture = new RouteFixture();
    fixture.status('leader', SELF);
    for (const value of numbers(0, 20)) fixture.route.add(command(value), fixture.owner(), value);
    fixture.clock.endTurn();
    expect(fixture.proposed).toEqual(numbers(0, 20));
    fixture.uncommitted = 20;
    for (const value of numbers(20, 40)) fixture.route.add(command(value), fixture.owner(), value);
    fixture.clock.endTurn();
    expect(fixture.proposed).toEqual(numbers(0, 20));
    return fixture;
  }

  test('a leader proposes the commands held for a group commit as one ordered batch as soon as enough have arrived', () => {
    const fixture = groupCommit();
    fixture.uncommitted = 0;
    const turns = fixture.turns;
    fixture.clock.endTurn();
    for (const value of numbers(40, 53)) fixture.route.add(command(value), fixture.owner(), value);
    fixture.clock.endTurn();
    expect(fixture.turns).toBe(turns);
    fixture.route.add(command(53), fixture.owner(), 53);
    fixture.clock.endTurn();
    expect(fixture.turns).toBe(turns + 1);
    expect(fixture.proposed).toEqual(numbers(0, 54));
    expect(fixture.awaitedBy).toHaveLength(2);
  });

  test('a leader proposes the commands held for a group commit at the deadline if no more arrive', () => {
    const fixture = groupCommit();
    fixture.clock.advance(GATEWAY_LIMITS.gatherMs);
    fixture.clock.endTurn();
    expect(fixture.proposed).toEqual(numbers(0, 40));
  });

  test('a deposed leader forwards the commands that it held for a group commit to the new leader, in order', () => {
    const fixture = groupCommit();
    fixture.status('follower', OTHER, 2);
    fixture.route.add(command(40), fixture.owner(), 40);
    fixture.clock.advance(GATEWAY_LIMITS.gatherMs);
    fixture.clock.endTurn();
    expect(fixture.forwarded()).toEqual(numbers(20, 41));
    expect(fixture.proposed).toEqual(numbers(0, 20));
  });

  test('a group commit that was pending when a leader was deposed does not delay commands after its re-election', () => {
    const fixture = groupCommit();
    fixture.status('follower', OTHER, 2);
    fixture.clock.advance(GATEWAY_LIMITS.gatherMs);
    fixture.clock.endTurn();
    fixture.status('leader', SELF, 3);
    fixture.uncommitted = 0;
    fixture.clock.advance(100);
    fixture.route.add(command(99), fixture.owner(), 99);
    fixture.clock.endTurn();
    expect(fixture.proposed).toEqual([...numbers(0, 20), 99]);
  });
});
