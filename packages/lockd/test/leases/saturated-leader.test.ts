import { withGrace } from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';
import { encodeCommand } from '../../src/lock-table/commands/command.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import { GatewayFixture } from '../support/gateway-fixture.ts';

const TTL_MS = 6000;
const LEASE_MS = 1200;
const STEP_MS = 100;
const LOAD = encodeCommand([OP.keyedRelease, 'other', 1]);

/** A holder at the follower n2, which applies each entry at once. The leader n1 always has entries left to apply. */
function saturated(lagMs: number) {
  const fixture = new GatewayFixture();
  const [leader, follower] = [fixture.node('n1'), fixture.node('n2')];
  const holder = fixture.connect('n2');
  const send = (...message: unknown[]): void => {
    holder.send(message);
    fixture.turn();
  };
  const open = (): number => {
    send('open', 1, 'holder', TTL_MS, 0, null);
    return holder.all('opened')[0]?.[2] as number;
  };
  /** The log's last index at each step that the leader has yet to reach. */
  const backlog: number[] = [];
  const pass = (ms: number): void => {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      if (backlog.length === 0) leader.lastIndex = fixture.lastIndex;
      fixture.add(LOAD);
      backlog.push(fixture.lastIndex);
      if (backlog.length > lagMs / STEP_MS) leader.lastIndex = backlog.shift() as number;
      fixture.advance(STEP_MS);
      expect(leader.table.index).toBeLessThan(fixture.lastIndex);
    }
  };
  return { holder, open, send, pass, isHeld: () => follower.table.isTaken('job') };
}

describe.each([300, 2000])('a leader that applies each entry %i ms late', (lagMs) => {
  test.each([
    ['lease', LEASE_MS, LEASE_MS],
    ['session', null, TTL_MS],
  ])('expires a %s when it is due, and no sooner (guarantee 6)', (_, leaseMs, lengthMs) => {
    const { open, send, pass, isHeld } = saturated(lagMs);
    send('acquire', open(), 1, 0, 'job', 0, leaseMs);
    pass(withGrace(lengthMs) - STEP_MS);
    expect(isHeld()).toBe(true);
    pass(STEP_MS);
    expect(isHeld()).toBe(false);
  });

  test('keeps a lock whose extend it has yet to apply (guarantee 6)', () => {
    const { holder, open, send, pass, isHeld } = saturated(lagMs);
    const session = open();
    send('acquire', session, 1, 0, 'job', 0, LEASE_MS);
    pass(withGrace(LEASE_MS) - STEP_MS);
    send('extend', session, 2, 1, 1, LEASE_MS);
    expect(holder.all('ok')).toHaveLength(1);
    pass(withGrace(LEASE_MS));
    expect(isHeld()).toBe(true);
    pass(lagMs + STEP_MS);
    expect(isHeld()).toBe(false);
  });

  test('keeps a session whose attach it has yet to apply (guarantee 6)', () => {
    const { open, send, pass, isHeld } = saturated(lagMs);
    const session = open();
    send('acquire', session, 1, 0, 'job', 0);
    pass(withGrace(TTL_MS) - STEP_MS);
    send('attach', 2, session, 'holder', 2);
    pass(withGrace(TTL_MS));
    expect(isHeld()).toBe(true);
    pass(lagMs + STEP_MS);
    expect(isHeld()).toBe(false);
  });

  test('keeps a session that is renewed from before it has applied the open (guarantee 6)', () => {
    const { open, send, pass, isHeld } = saturated(lagMs);
    pass(lagMs);
    const session = open();
    send('acquire', session, 1, 0, 'job', 0);
    for (let stamp = 1; stamp <= 3; stamp++) {
      send('renew', session, stamp);
      pass(TTL_MS);
    }
    expect(isHeld()).toBe(true);
  });
});
