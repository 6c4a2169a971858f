import { Chance, SimulatedProcess, World } from '@lockd/raft/testing';
import { describe, expect, test } from 'vitest';
import { Internet, type Party } from '../../src/testing/internet.ts';
import type { SimulatedSocket } from '../../src/testing/simulated-socket.ts';

describe('a stream between two simulated processes', () => {
  test('a simulated TCP connection delivers copies of text and binary frames in order', async () => {
    const { world, client, heard } = await connected();
    const bytes = Uint8Array.of(1, 2, 3);
    client.send(bytes);
    bytes.fill(9);
    for (const text of ['a', 'b', 'c', 'd']) client.send(text);
    await world.run(world.nowUs + 100_000);
    expect(heard.server).toEqual(['bytes 1,2,3', 'a', 'b', 'c', 'd']);
  });

  test('a simulated TCP connection holds frames back during a one-way partition, and delivers them when it heals', async () => {
    const { world, internet, client, server, heard } = await connected();
    const mend = internet.cut('c', 'n');
    client.send('late');
    server.send('heard all the same');
    await world.run(world.nowUs + 20_000_000);
    expect(heard).toEqual({ server: [], client: ['heard all the same'] });
    mend();
    await world.run(world.nowUs + 2_000_000);
    expect(heard.server).toEqual(['late']);
  });

  test('a simulated TCP connection closes when one process exits, after its last frames are delivered', async () => {
    const { world, internet, server, heard, parties } = await connected();
    server.send('last words');
    parties.server.process.die();
    internet.ended(parties.server.process, 'closed');
    await world.run(world.nowUs + 100_000);
    expect(heard.client).toEqual(['last words', 'closed']);
  });

  test('a simulated TCP connection stays half-open after a power loss, until the machine is back', async () => {
    const { world, internet, client, heard, parties } = await connected();
    parties.server.process.die();
    internet.ended(parties.server.process, 'dark');
    client.send('to nobody');
    await world.run(world.nowUs + 20_000_000);
    expect(heard.client).toEqual([]);
    internet.lit('n');
    await world.run(world.nowUs + 3_000_000);
    expect(heard.client).toEqual(['closed']);
  });

  test('if one end of a simulated TCP connection is destroyed during a partition, the other end detects it when it next sends', async () => {
    const { world, internet, client, server, heard } = await connected();
    const mend = internet.cut('n', 'c');
    server.terminate();
    await world.run(world.nowUs + 5_000_000);
    mend();
    await world.run(world.nowUs + 5_000_000);
    expect(heard.client).toEqual([]);
    client.send('anybody there?');
    await world.run(world.nowUs + 100_000);
    expect(heard.client).toEqual(['closed']);
  });

  test('the simulated network refuses a connection if nothing listens at the address, or if refusals are injected', async () => {
    const { world, internet, parties } = await connected();
    const reasons: string[] = [];
    const dial = (address: string): void => {
      const socket = internet.dial(parties.client, 'n', address);
      socket.on('close', () => reasons.push(socket.reason));
    };
    dial('ws://elsewhere');
    internet.refuse('c', 'n');
    dial('ws://n');
    await world.run(world.nowUs + 100_000);
    expect(reasons).toEqual(['refused', 'refused']);
  });
});

interface Scene {
  readonly world: World;
  readonly internet: Internet;
  readonly client: SimulatedSocket;
  readonly server: SimulatedSocket;
  readonly parties: { readonly client: Party; readonly server: Party };
  readonly heard: { readonly server: string[]; readonly client: string[] };
}

/** A client on host c, connected to a node on host n. */
async function connected(): Promise<Scene> {
  const world = new World();
  const shape = { minDelayUs: 100, maxDelayUs: 900, retransmitPerMille: 0, extraDelayUs: 0 };
  const internet = new Internet(world, Chance.of(1, 'streams'), shape, { add: () => {} });
  const party = (host: string): Party => ({
    host,
    process: new SimulatedProcess(host, world, { originMs: 0, ratePpm: 0 }),
    usesPromises: false,
  });
  const parties = { client: party('c'), server: party('n') };
  const heard = { server: [] as string[], client: [] as string[] };
  const listen = (socket: SimulatedSocket, to: string[]): void => {
    socket.on('message', (data: Buffer, isBinary: boolean) =>
      to.push(isBinary ? `bytes ${[...data].join(',')}` : data.toString()),
    );
    socket.on('close', () => to.push('closed'));
  };
  let server: SimulatedSocket | undefined;
  internet.listen('ws://n', {
    ...parties.server,
    choose: ([first]) => first ?? '',
    onSocket: (socket) => {
      server = socket;
      listen(socket, heard.server);
    },
  });
  const client = internet.dial(parties.client, 'n', 'ws://n', ['lockd.v1.json']);
  listen(client, heard.client);
  await world.run(10_000);
  expect(client.protocol).toBe('lockd.v1.json');
  return { world, internet, client, server: server as unknown as SimulatedSocket, parties, heard };
}
