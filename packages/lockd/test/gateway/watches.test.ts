import { LIMITS, REPLY, type WatchResult } from '@lockd/client/protocol';
import { expect, test, vi } from 'vitest';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { GATEWAY_LIMITS } from '../../src/requests/limits.ts';
import { Bench, chunksOf } from '../lock-table/bench-client.ts';
import { type BenchConnection, GatewayBench } from '../support/gateway-bench.ts';

const results = (connection: BenchConnection): WatchResult[] =>
  connection.all('result').map((message) => message[REPLY.result.value] as WatchResult);

/** Returns a connection to the leader, and the version of a free name. */
function connect(bench: GatewayBench): [BenchConnection, string] {
  const connection = bench.connect('n1');
  connection.say(['watch', 0, 'job']);
  bench.turn();
  const version = results(connection)[0]?.version as string;
  connection.received.length = 0;
  return [connection, version];
}

/** Replaces the leader's table by a snapshot in which `job` is held. */
function installSnapshot(bench: GatewayBench): void {
  const source = new Bench(undefined, LATEST_LEVEL);
  source.open('holder').acquire('job');
  const writer = bench.node('n1').table.beginRestore();
  for (const chunk of chunksOf(source.table.beginSnapshot())) writer.write(chunk);
  while (!writer.settle());
  writer.finish();
}

test('an installed snapshot triggers only the watches of the names that it changes', () => {
  const bench = new GatewayBench();
  const [connection, free] = connect(bench);
  connection.say(['watch', 1, 'job', free], ['watch', 2, 'other', free]);
  bench.turn();
  expect(results(connection)).toEqual([]);
  installSnapshot(bench);
  bench.turn();
  expect(results(connection)).toMatchObject([{ state: { name: 'job', holderCount: 1 } }]);
});

test('a table that is reset to replay its log does not trigger a watch with an older state', () => {
  const bench = new GatewayBench();
  installSnapshot(bench);
  const [connection, held] = connect(bench);
  connection.say(['watch', 1, 'job', held]);
  bench.turn();
  bench.node('n1').table.reset();
  bench.turn();
  expect(results(connection)).toEqual([]);
});

test('watches are bounded, and the table reports no changes once they are cancelled or disconnected', () => {
  const bench = new GatewayBench();
  const { table, gateway } = bench.node('n1');
  const [connection, free] = connect(bench);
  expect(table.changeListener).toBeUndefined();
  connection.say(...Array.from({ length: LIMITS.maxWatches + 1 }, (_, id) => ['watch', id + 1, `n${id}`, free]));
  connection.say(['watch', 1, 'job', free], ['unwatch', 2], ['unwatch', 2]);
  bench.turn();
  expect(connection.all('error').map((error) => [error[REPLY.error.number], error[REPLY.error.code]])).toEqual([
    [LIMITS.maxWatches + 1, 'LOCKD_OVERLOADED'],
    [1, 'LOCKD_INVALID'],
  ]);
  expect(gateway.underWay()['watches']).toBe(LIMITS.maxWatches - 1);
  connection.break();
  expect(table.changeListener).toBeUndefined();
});

test('the watches of all connections of a node are bounded', () => {
  vi.spyOn(GATEWAY_LIMITS, 'maxWatchesPerNode', 'get').mockReturnValue(2 as never);
  const bench = new GatewayBench();
  const watchers = [connect(bench), connect(bench), connect(bench)];
  for (const [connection, free] of watchers) connection.say(['watch', 1, 'job', free]);
  bench.turn();
  expect(watchers.map(([connection]) => connection.all('error')[0]?.[REPLY.error.message])).toEqual([
    undefined,
    undefined,
    expect.stringContaining('on this node'),
  ]);
  expect(bench.node('n1').metrics.render()).toContain('lockd_refused_overloaded_total 1\n');
});

test('a downgrade triggers a watch', () => {
  const bench = new GatewayBench();
  const holder = bench.connect('n1');
  holder.say(['open', 1, 'nonce', 15_000, 0, null]);
  bench.turn();
  const session = holder.all('opened')[0]?.[REPLY.opened.session];
  holder.say(['acquire', session, 1, 0, 'job', 0]);
  const [connection, exclusive] = connect(bench);
  connection.say(['watch', 1, 'job', exclusive]);
  bench.turn();
  expect(results(connection)).toEqual([]);
  holder.say(['downgrade', session, 2, 0, 1]);
  bench.turn();
  expect(results(connection)).toMatchObject([{ state: { holders: [{ mode: 'shared' }] } }]);
});

test('many watchers of one name are answered over several turns', () => {
  const bench = new GatewayBench();
  const [connection, free] = connect(bench);
  connection.say(...Array.from({ length: LIMITS.maxWatches }, (_, id) => ['watch', id + 1, 'job', free]));
  bench.turn();
  installSnapshot(bench);
  bench.node('n1').gateway.answer();
  expect(results(connection)).toHaveLength(GATEWAY_LIMITS.maxRowsPerTurn / 2);
  bench.turn();
  expect(results(connection)).toHaveLength(LIMITS.maxWatches);
});

test('a node without a leader refuses a watch, instead of answering from its own state', () => {
  const bench = new GatewayBench();
  const connection = bench.connect('n2');
  bench.elect(undefined);
  connection.say(['watch', 1, 'job']);
  bench.advance(2000);
  expect(connection.all('error')[0]?.[REPLY.error.code]).toBe('LOCKD_NO_QUORUM');
  expect([results(connection), bench.node('n2').gateway.underWay()['watches']]).toEqual([[], 0]);
});
