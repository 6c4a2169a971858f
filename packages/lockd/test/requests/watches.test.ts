import { LIMITS, REPLY, type WatchResult } from '@lockd/client/protocol';
import { expect, test, vi } from 'vitest';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import { chunksOf, TableFixture } from '../lock-table/table-fixture.ts';
import { type FixtureConnection, GatewayFixture } from '../support/gateway-fixture.ts';

const results = (connection: FixtureConnection): WatchResult[] =>
  connection.all('result').map((message) => message[REPLY.result.value] as WatchResult);

/** Returns a connection to the leader, and the current watch version of the lock `job`. */
function connect(fixture: GatewayFixture): [FixtureConnection, string] {
  const connection = fixture.connect('n1');
  connection.send(['watch', 0, 'job']);
  fixture.turn();
  const version = results(connection)[0]?.version as string;
  connection.received.length = 0;
  return [connection, version];
}

/** Replaces the leader's table by a snapshot in which `job` is held. */
function installSnapshot(fixture: GatewayFixture): void {
  const source = new TableFixture(undefined, LATEST_LEVEL);
  source.open('holder').acquire('job');
  const writer = fixture.node('n1').table.beginRestore();
  for (const chunk of chunksOf(source.table.beginSnapshot())) writer.write(chunk);
  while (!writer.settle());
  writer.finish();
}

test('an installed snapshot triggers only the watches of the locks that it changes', () => {
  const fixture = new GatewayFixture();
  const [connection, free] = connect(fixture);
  connection.send(['watch', 1, 'job', free], ['watch', 2, 'other', free]);
  fixture.turn();
  expect(results(connection)).toEqual([]);
  installSnapshot(fixture);
  fixture.turn();
  expect(results(connection)).toMatchObject([{ state: { name: 'job', holderCount: 1 } }]);
});

test('a node that resets its lock table to replay the log does not report an older state to a watcher', () => {
  const fixture = new GatewayFixture();
  installSnapshot(fixture);
  const [connection, held] = connect(fixture);
  connection.send(['watch', 1, 'job', held]);
  fixture.turn();
  fixture.node('n1').table.reset();
  fixture.turn();
  expect(results(connection)).toEqual([]);
});

test('a connection’s number of watches is limited, and cancelled or disconnected watches are removed', () => {
  const fixture = new GatewayFixture();
  const { table, gateway } = fixture.node('n1');
  const [connection, free] = connect(fixture);
  expect(table.changeListener).toBeUndefined();
  connection.send(...Array.from({ length: LIMITS.maxWatches + 1 }, (_, id) => ['watch', id + 1, `n${id}`, free]));
  connection.send(['watch', 1, 'job', free], ['unwatch', 2], ['unwatch', 2]);
  fixture.turn();
  expect(connection.all('error').map((error) => [error[REPLY.error.number], error[REPLY.error.code]])).toEqual([
    [LIMITS.maxWatches + 1, 'LOCKD_OVERLOADED'],
    [1, 'LOCKD_INVALID'],
  ]);
  expect(gateway.underWay()['watches']).toBe(LIMITS.maxWatches - 1);
  connection.break();
  expect(table.changeListener).toBeUndefined();
});

test('a node refuses a watch beyond its limit for all connections together', () => {
  vi.spyOn(GATEWAY_LIMITS, 'maxWatchesPerNode', 'get').mockReturnValue(2 as never);
  const fixture = new GatewayFixture();
  const watchers = [connect(fixture), connect(fixture), connect(fixture)];
  for (const [connection, free] of watchers) connection.send(['watch', 1, 'job', free]);
  fixture.turn();
  expect(watchers.map(([connection]) => connection.all('error')[0]?.[REPLY.error.message])).toEqual([
    undefined,
    undefined,
    expect.stringContaining('on this node'),
  ]);
  expect(fixture.node('n1').metrics.render()).toContain('lockd_refused_overloaded_total 1\n');
});

test('downgrading an exclusive lock to shared notifies a watcher of that lock', () => {
  const fixture = new GatewayFixture();
  const holder = fixture.connect('n1');
  holder.send(['open', 1, 'nonce', 15_000, 0, null]);
  fixture.turn();
  const session = holder.all('opened')[0]?.[REPLY.opened.session];
  holder.send(['acquire', session, 1, 0, 'job', 0]);
  const [connection, exclusive] = connect(fixture);
  connection.send(['watch', 1, 'job', exclusive]);
  fixture.turn();
  expect(results(connection)).toEqual([]);
  holder.send(['downgrade', session, 2, 0, 1]);
  fixture.turn();
  expect(results(connection)).toMatchObject([{ state: { holders: [{ mode: 'shared' }] } }]);
});

test('a node notifies many watchers of one lock over several event loop iterations', () => {
  const fixture = new GatewayFixture();
  const [connection, free] = connect(fixture);
  connection.send(...Array.from({ length: LIMITS.maxWatches }, (_, id) => ['watch', id + 1, 'job', free]));
  fixture.turn();
  installSnapshot(fixture);
  fixture.node('n1').requests.answer();
  fixture.node('n1').gateway.flush();
  expect(results(connection)).toHaveLength(GATEWAY_LIMITS.maxRowsPerTurn / 2);
  fixture.turn();
  expect(results(connection)).toHaveLength(LIMITS.maxWatches);
});

test('a node without a leader refuses a watch, instead of answering from its own state', () => {
  const fixture = new GatewayFixture();
  const connection = fixture.connect('n2');
  fixture.elect(undefined);
  connection.send(['watch', 1, 'job']);
  fixture.advance(2000);
  expect(connection.all('error')[0]?.[REPLY.error.code]).toBe('LOCKD_NO_QUORUM');
  expect([results(connection), fixture.node('n2').gateway.underWay()['watches']]).toEqual([[], 0]);
});
