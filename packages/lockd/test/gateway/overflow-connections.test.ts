import { expect, test } from 'vitest';
import { GatewayFixture } from '../support/gateway-fixture.ts';

/** The `hello` fields that the SDK sends when it intends to open sessions. */
const SDK = { client: 'lockd-client-js/0.2.0', onlyLeader: true };
const OVERFLOW = { isVisitor: true };
const open = ['open', 1, 'secret', 15_000, 0, null] as const;

test('a node at its connection limit refuses SDK clients with a retryable error', () => {
  const client = new GatewayFixture().connect('n1', OVERFLOW, SDK);
  expect(client.received).toEqual([
    ['error', 0, 0, 'LOCKD_OVERLOADED', expect.stringMatching(/connection limit/), 'not-applied', true, null],
  ]);
  expect(client.isCut).toBe(true);
});

test('a node at its connection limit answers a status query on a further connection, but opens no session there', () => {
  const fixture = new GatewayFixture();
  const page = fixture.connect('n1', OVERFLOW);
  page.send(['status', 1]);
  fixture.turn();
  expect(page.received.map(([name]) => name)).toEqual(['welcome', 'result']);
  page.send(open);
  expect(page.isCut).toBe(true);
});

test('a node at its connection limit still opens a session and serves admin requests for the CLI', () => {
  const fixture = new GatewayFixture();
  const operator = fixture.connect('n1', OVERFLOW, { ...SDK, client: 'lockd-cli' });
  operator.send(open, ['admin', 2, 'member-list', {}]);
  fixture.turn();
  expect(operator.received.map(([name]) => name).sort()).toEqual(['opened', 'result', 'welcome']);
});
