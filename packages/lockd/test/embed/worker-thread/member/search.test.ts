/** A real `Controller` without data searches for a leader among scripted instances, on a fake clock. */
import { EventEmitter } from 'node:events';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { SUBPROTOCOL_CONTROL } from '../../../../src/embed/discovery/protocol.ts';
import { Controller, type ControllerEnvironment } from '../../../../src/embed/worker-thread/member/controller.ts';
import { clientOf, OLD, report, voter, voterIn } from '../../kubernetes/examples.ts';
import { World } from '../../kubernetes/world.ts';

async function start(world: World, more: Partial<ControllerEnvironment> = {}) {
  const controller = await Controller.open({ ...world.environment(), ...more });
  void controller.run();
  onTestFinished(() => controller.stop());
  /** Sends control requests on one connection, closes it, and resolves to the text of the answers. */
  const call = async (...requests: [op: string, args: object][]): Promise<string> => {
    let answers = '';
    const send = (frame: string): void => void (answers += frame);
    const socket = Object.assign(new EventEmitter(), {
      readyState: 1,
      bufferedAmount: 0,
      send,
      close() {},
      terminate() {},
    });
    controller.acceptClient(socket, SUBPROTOCOL_CONTROL);
    const messages = [['hello', { version: 1 }], ...requests.map((request, at) => ['admin', at + 1, ...request])];
    socket.emit('message', Buffer.from(JSON.stringify(messages)), false);
    await world.pass(0);
    world.clock.endTurn();
    socket.emit('close');
    return answers;
  };
  return { controller, call };
}

const leaderAt = (name: string) => voter(name, 0, { leader: clientOf(name) });

describe('an instance that is called by an unlisted member with a leader', () => {
  const caller = leaderAt('x');

  test.each([
    [true, [caller.client]],
    [false, []],
  ])('joins that cluster only with a fixed list (fixed: %s)', async (hasFixedPeers, joined) => {
    const world = new World(report('a'));
    world.reports.set(caller.client, caller);
    const { call } = await start(world, { hasFixedPeers });
    await call(['report', { caller }]);
    await world.pass(2000);
    expect(world.clientsOf('join')).toEqual(joined);
  });

  test('neither advises nor accepts a plain init while it is called, even if it cannot reach the caller', async () => {
    const world = new World(report('a'));
    const { controller, call } = await start(world, { hasFixedPeers: true });
    await call(['report', { caller }]);
    await world.pass(20_000);
    expect(controller.report()).toMatchObject({
      state: 'pending',
      reason: expect.stringContaining('Add it to `peers`'),
    });
    expect(await call(['reserve', {}], ['bootstrap', {}])).toContain('"reason":"initialized"');
    await world.pass(6000);
    expect(controller.report().state).toBe('uninitialized');
  });

  test('counts its address as proven only if the caller is another machine', async () => {
    const isOtherMachine = (client: string): boolean => client === caller.client;
    const { controller, call } = await start(new World(report('a')), { isOtherMachine });
    await call(['report', { caller: report('neighbor') }]);
    expect(controller.report().isAddressProven).toBe(false);
    await call(['report', { caller }]);
    expect(controller.report().isAddressProven).toBe(true);
  });
});

test.each([
  ['it', { cluster: OLD }, {}],
  ['another instance', {}, { lastFound: OLD }],
])('an empty instance does not advise a first cluster if %s has found one earlier', async (_, before, after) => {
  const world = new World(report('a'), report('b', before));
  const { controller } = await start(world);
  await world.pass(2000);
  world.reports.set(clientOf('b'), report('b', after));
  await world.pass(10_000);
  expect(controller.report()).toMatchObject({
    state: 'uninitialized',
    reason: expect.stringMatching(/^cluster old was found earlier.* Start its instances.* Only if .* --replaces old$/),
  });
});

describe('an instance among 300 without a leader', () => {
  /** With `voters`, every instance knows the cluster and names them. Their addresses are silent. */
  function fleet(...voters: string[]): World {
    const members = voters.map((name) => ({ ...voterIn(name), role: 'voter' as const }));
    const known = voters.length === 0 ? {} : { cluster: OLD, members, leaderlessMs: 60_000 };
    const world = new World(report('a'), ...Array.from({ length: 299 }, (_, at) => report(`p${at}`, known)));
    for (const { client } of members) world.silent.add(client);
    return world;
  }

  test.each([
    ['no cluster exists', [], 'uninitialized'],
    ['one voter is left', ['x', 'y', 'p7'], 'no-quorum'],
    ['no voter is left', ['x', 'y', 'z'], 'no-quorum'],
  ])('makes at most 5 queries and 1 handshake a second after 10 s, if %s', async (_, voters, state) => {
    const world = fleet(...voters);
    const { controller } = await start(world);
    await world.pass(10_500);
    const { queries, dials } = await world.rates(30);
    expect(queries).toBeLessThanOrEqual(5);
    expect(dials).toBeLessThanOrEqual(1);
    expect(controller.report().state).toBe(state);
  });

  test.each([0, 750, 1500, 2250])(
    'finds an elected voter within 2 s, at any time (offset: %i ms)',
    async (offsetMs) => {
      const world = fleet('x', 'y', 'p7');
      await start(world);
      await world.pass(25_000 + offsetMs);
      world.add(leaderAt('p7'));
      await world.pass(1750);
      expect(world.clientsOf('join')).toEqual([clientOf('p7')]);
    },
  );

  test('finds an only voter that returns at a new address', async () => {
    const world = fleet('x');
    await start(world);
    await world.pass(25_000);
    world.add(leaderAt('moved'));
    await world.pass(4000);
    expect(world.clientsOf('join')).toEqual([clientOf('moved')]);
  });

  test('searches widely again after lockd init has released it', async () => {
    const world = fleet();
    const { call } = await start(world);
    await world.pass(20_000);
    await call(['reserve', {}]);
    expect((await world.rates(2)).queries).toBeGreaterThan(64);
  });

  test.each<[string, (world: World) => unknown]>([
    ['only one instance knows the cluster', (world) => world.add(report('p7', { cluster: OLD }))],
    [
      'all others have another secret',
      (world) => [...world.reports.keys()].map((each) => world.withOtherSecret.add(each)),
    ],
  ])("does not become 'uninitialized' when its samples shrink, if %s", async (_, prepare) => {
    const world = fleet();
    prepare(world);
    const { controller } = await start(world);
    await world.pass(10_000);
    for (let seconds = 0; seconds < 40; seconds++) {
      await world.pass(1000);
      expect(controller.report().reason).not.toContain('no cluster exists');
    }
  });
});

test('an instance asks a leader as soon as it finds one, searches when it loses it, and hangs up when it stops', async () => {
  const world = new World(report('a'), leaderAt('b'));
  world.onRequest = (op) => (op === 'join' ? { ok: true, seat: 'full', term: 1, index: 1, members: [] } : undefined);
  const dial = vi.fn<World['dial']>(world.dial);
  const { controller } = await start(world, { dial });
  await world.pass(1500);
  world.remove('b');
  world.add(leaderAt('c'));
  for (const { value: socket } of dial.mock.results) socket.emit('close');
  for (let passedMs = 0; passedMs < 200; passedMs += 10) {
    world.clock.advance(10);
    await world.pass(0);
  }
  expect(controller.report().leader).toBe(clientOf('c'));
  await controller.stop();
  expect(world.closed).toContain(clientOf('c'));
});

test('an instance closes the connections of its search once it has a leader', async () => {
  const world = new World(report('a'), leaderAt('b'), report('c'));
  world.onRequest = (op) => (op === 'join' ? { ok: true, seat: 'full', term: 1, index: 1, members: [] } : undefined);
  await start(world);
  await world.pass(5000);
  expect([...world.closed]).toEqual([clientOf('c')]);
});

test('an instance without data passes on which cluster it has seen', async () => {
  const world = new World(report('a'), voter('b', 60_000));
  const { controller } = await start(world);
  await world.pass(1000);
  expect(controller.report()).toMatchObject({ state: 'no-quorum', cluster: null, lastFound: OLD });
});
