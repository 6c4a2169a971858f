import { connect, type HeldLock, type LockClient } from '@lockd/client';
import { SUBPROTOCOL_MSGPACK } from '@lockd/client/protocol';
import { newDisk, SimulatedProcess } from '@lockd/raft/testing';
import { beforeEach, expect, test } from 'vitest';
import { firstIndexAt } from '../../src/backup/first-index.ts';
import { ClientClock, clientRandom, simulatedTransport } from '../../src/testing/sdk-parts.ts';
import { clientUrlOf } from '../../src/testing/simulated-node.ts';
import { type HostedNode, type SimulatedHosts, simulatedHosts } from '../support/simulated-hosts.ts';

let hosts: SimulatedHosts;
let node: HostedNode;

async function settled<Value>(promise: Promise<Value>): Promise<Value> {
  let isSettled = false;
  void Promise.allSettled([promise]).then(() => (isSettled = true));
  await hosts.time.pass(60_000, () => isSettled);
  return promise;
}

function newClient(host: string): Promise<LockClient> {
  const { time, internet, chance } = hosts;
  const process = new SimulatedProcess(host, time, { originMs: 0, ratePpm: 0 });
  const transport = simulatedTransport(internet, { host, process, usesPromises: true }, [SUBPROTOCOL_MSGPACK]);
  const parts = { transport, clock: new ClientClock(time, process), random: clientRandom(chance.split(host)) };
  return settled(connect({ endpoints: [clientUrlOf('n1')], ...parts }));
}

/** Resolves to the job's fencing token, or to 0 if the job is skipped. */
async function pay(client: LockClient): Promise<number> {
  const result = await settled(
    client.once('payout', { key: 'December', keep: '60d', wait: '20s' }, ({ token }) => token),
  );
  return result.ran ? result.value : 0;
}

/** Kills the node, and starts it a second later on the disk that `prepare` returns. */
async function restart(prepare: () => HostedNode['disk']): Promise<void> {
  node.kill();
  await hosts.time.pass(1000);
  node = await hosts.start('n1', prepare());
}

beforeEach(async () => {
  hosts = simulatedHosts('rollback');
  node = await hosts.start('n1', undefined, {}, { tuning: { firstIndex: () => firstIndexAt(Date.UTC(2027, 0)) } });
  await hosts.time.pass(1000);
});

test.for([
  ['restored files', 0],
  ['a disk snapshot', 0],
  ['a disk snapshot', 5000],
] as const)(
  'after %s, a client that has seen more refuses the node, and a new one gets higher fencing tokens (raise delayed by %d ms; guarantee 2)',
  async ([how, delayMs]) => {
    const client = await newClient('old');
    const copy = newDisk(hosts.time, hosts.chance, () => 0, how === 'restored files' ? 'other' : node.disk.identity);
    copy.copyFrom(node.disk);
    const token = await pay(client);
    await restart(() => copy);
    // The client then connects before the log has its gap.
    if (delayMs > 0) copy.holdSyncs();
    await hosts.time.pass(delayMs);
    copy.releaseSyncs();
    await expect(pay(client)).rejects.toThrow(/it lacks log entry \d+, which this client has seen/);
    expect(await pay(await newClient('new'))).toBeGreaterThan(token);
  },
);

test.each(['ran', 're-entered', 'was told of'])(
  'a client that %s a job refuses a snapshot from during that job',
  async (role) => {
    const [client, other] = [await newClient('old'), await newClient('other')];
    const copy = newDisk(hosts.time, hosts.chance, () => 0, node.disk.identity);
    const runner = role === 'was told of' ? other : client;
    // The record of a job whose lock was re-entered releases nothing.
    const job = async (lock: HeldLock) => {
      if (role === 're-entered') await runner.withLock('payout', { reentrant: lock }, () => {});
      copy.copyFrom(node.disk);
    };
    await settled(runner.once('payout', { key: 'December', keep: '60d' }, job));
    if (runner === other) expect(await pay(client)).toBe(0);
    await restart(() => copy);
    await expect(pay(client)).rejects.toThrow('which this client has seen');
  },
);

test.each(['a restart', 'a move'])('after %s, a client keeps its lock, and skips the job', async (how) => {
  const client = await newClient('old');
  await pay(client);
  const lock = await settled(client.acquire('seat'));
  const copy = newDisk(hosts.time, hosts.chance, () => 0, 'other');
  await restart(() => {
    copy.copyFrom(node.disk);
    return how === 'a move' ? copy : node.disk;
  });
  expect([await pay(client), lock.held, node.driver.gaps().list.length]).toEqual([0, true, 1]);
});

test('after a move that was called off, the original issues higher fencing tokens than the copy (guarantee 2)', async () => {
  const original = node.disk;
  const copy = newDisk(hosts.time, hosts.chance, () => 0, 'other');
  copy.copyFrom(original);
  await restart(() => copy);
  const token = await pay(await newClient('first'));
  await restart(() => original);
  expect(await pay(await newClient('second'))).toBeGreaterThan(token);
});
