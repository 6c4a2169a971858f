import { Chance, SimulatedProcess, World } from '@lockd/raft/testing';
import { describe, expect, test } from 'vitest';
import { Counters } from '../../src/sim/world/counters.ts';
import { type Endpoint, Network, type NetworkShape } from '../../src/sim/world/network.ts';

const exact = { originMs: 0, ratePpm: 0 };

describe('simulated links', () => {
  const faultFree: NetworkShape = {
    minDelayUs: 100,
    maxDelayUs: 100,
    lossPerMille: 0,
    duplicatePerMille: 0,
    reorderPerMille: 0,
    reorderUs: 0,
    extraDelayUs: 0,
  };

  function pair(): {
    world: World;
    network: Network<string>;
    left: Endpoint<string>;
    right: Endpoint<string>;
    seen: string[];
  } {
    const world = new World();
    const network = new Network<string>(world, Chance.of(1, 'network'), { ...faultFree }, new Counters());
    const seen: string[] = [];
    const end = (name: string): Endpoint<string> => ({
      name,
      process: new SimulatedProcess(name, world, exact),
      hello: () => name,
      judge: () => undefined,
      refused: () => undefined,
      receive: (from, payload) => seen.push(`${name} gets ${payload} from ${from}`),
      unreachable: (peer) => seen.push(`${name} cannot reach ${peer}`),
      linkClosed: (peer) => seen.push(`${name} has evidence against ${peer}`),
    });
    const left = end('a');
    const right = end('b');
    network.attach(left);
    network.attach(right);
    return { world, network, left, right, seen };
  }

  test('a simulated link delivers in order, and silently drops messages in a direction that is cut', async () => {
    const { world, network, left, right, seen } = pair();
    await world.run(1_000);
    network.cuts.cut('a', 'b');
    network.send(left, 'b', 'lost');
    network.send(right, 'a', 'x');
    network.send(right, 'a', 'y');
    await world.run(2_000);
    expect(seen).toEqual(['a gets x from b', 'a gets y from b']);
  });

  test('the simulated network reports a closed connection when a peer’s process exits, but not when the peer loses power', async () => {
    const dead = pair();
    await dead.world.run(1_000);
    dead.network.detach('b', 'closed');
    await dead.world.run(500_000);
    expect(dead.seen).toEqual(['a has evidence against b']);

    const dark = pair();
    await dark.world.run(1_000);
    dark.network.detach('b', 'dark');
    await dark.world.run(500_000);
    expect(dark.seen).toEqual([]);
  });

  test('the simulated network does not report a closed connection if it reconnects at once', async () => {
    const { world, network, left, seen } = pair();
    await world.run(1_000);
    network.close('a', 'b');
    await world.run(500_000);
    network.send(left, 'b', 'x');
    await world.run(600_000);
    expect(seen).toEqual(['b gets x from a']);
  });
});
