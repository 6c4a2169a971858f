/** `lockd init --replaces` against real instances, whose only survivor stops or freezes meanwhile. */
import { withGrace } from '@lockd/client/protocol';
import { describe, expect, test, vi } from 'vitest';
import { Fleet, type Instance } from '../worker-thread/member/fleet.ts';

const SECOND_US = 1_000_000;

/** Returns the only survivor of a cluster, and an empty instance. */
async function lostQuorum() {
  const fleet = new Fleet();
  const [survivor, ...lost] = await fleet.cluster('a', 'b', 'c');
  for (const { kill } of lost) kill();
  const empty = await fleet.start('d');
  await fleet.until(() => survivor.report().leader === null);
  const request = { replaces: survivor.report().cluster?.id, force: true, pauseMs: 2000 };
  return { fleet, survivor, empty, recover: () => fleet.init(request) };
}

describe('if the only survivor stops during the pause', () => {
  async function refused() {
    const parts = await lostQuorum();
    const { fleet, survivor, empty, recover } = parts;
    fleet.onInitLine = (line) => line.startsWith('Waiting') && survivor.kill();
    await expect(recover()).rejects.toThrow(/no cluster was created.*a:7101 has stopped responding/);
    expect(empty.changes).toEqual([]);
    fleet.onInitLine = undefined;
    return parts;
  }

  test('the recovery fails, and a second run uses the log once the survivor is back', async () => {
    const { fleet, survivor, empty, recover } = await refused();
    const returned = await fleet.start('a', survivor.volume);
    expect(await recover()).toMatchObject({ leader: 'a:7101' });
    expect(fleet.initLines.join()).toContain('Recovering from the log of a:7101');
    await fleet.ready(returned, empty);
  });

  test('the recovery fails, and a second run succeeds without the survivor', async () => {
    const { fleet, empty, recover } = await refused();
    expect(await recover()).toMatchObject({ leader: 'd:7101' });
    expect(fleet.initLines.at(-1)).toContain('No log has survived');
    await fleet.ready(empty);
  });
});

describe.each<[string, (survivor: Instance, freeze: () => void) => void]>([
  ['before it reads the request', (_, freeze) => freeze()],
  [
    'while it reads its log',
    ({ store }, freeze) => {
      const readLog = store.readLog.bind(store);
      vi.spyOn(store, 'readLog').mockImplementationOnce(() => (freeze(), readLog()));
    },
  ],
  [
    'while it writes the new log',
    ({ store }, freeze) => {
      const create = store.create.bind(store);
      vi.spyOn(store, 'create').mockImplementationOnce((record, fill) => (freeze(), create(record, fill)));
    },
  ],
])('a founder that freezes %s', (_, arrange) => {
  async function freezingFor(durationUs: number) {
    const parts = await lostQuorum();
    const { fleet, survivor } = parts;
    fleet.onInitLine = (line) =>
      line.startsWith('Recovering') && arrange(survivor, () => survivor.process.stall(durationUs));
    return parts;
  }

  test('joins the cluster that was recovered without it', async () => {
    const { fleet, survivor, empty, recover } = await freezingFor(140 * SECOND_US);
    await expect(recover()).rejects.toThrow('If that instance is gone for good');
    const { clusterId } = await recover();
    await fleet.until(() => !survivor.process.isStalled, 20_000);
    await fleet.until(() => survivor.report().state === 'ready');
    expect([survivor, empty].map(({ report }) => report().cluster?.id)).toEqual([clusterId, clusterId]);
  });

  test('creates the cluster if the command is still waiting', async () => {
    const { recover } = await freezingFor(30 * SECOND_US);
    expect(await recover()).toMatchObject({ leader: 'a:7101' });
  });
});

test('a recovery passes over the log of an instance that could not join the lost cluster', async () => {
  const fleet = new Fleet();
  const [leader, second, stale] = await fleet.cluster('p', 'q', 'x');
  const replaces = leader.report().cluster?.id;
  // An election gives the first cluster a higher term than its successor will have.
  leader.kill();
  await fleet.until(() => ![null, leader.report().client].includes(stale.report().leader));
  for (const { kill } of [second, stale]) kill();
  const survivor = await fleet.start('a');
  const { clusterId } = await fleet.init({ replaces, force: true, pauseMs: 0 });
  const lost = [await fleet.start('b'), await fleet.start('c')];
  await fleet.ready(survivor, ...lost);
  await fleet.time.pass(8000);
  stale.volume.freeBytes = 1e6;
  const returned = await fleet.start('x', stale.volume);
  await fleet.until(() => returned.report().cluster?.id === clusterId);
  for (const { kill } of lost) kill();
  await fleet.until(() => [survivor, returned].every(({ report }) => report().leader === null));
  expect(await fleet.init({ replaces: clusterId, force: true, pauseMs: 0 })).toMatchObject({ leader: 'a:7101' });
});

test('a recovery waits for a session that a returning quorum has opened during the pause (guarantee 6)', {
  tags: 'thorough',
}, async () => {
  const fleet = new Fleet();
  const [survivor, b, c] = await fleet.cluster('a', 'b', 'c');
  for (const { kill } of [b, c]) kill();
  await fleet.until(() => survivor.report().leader === null);
  const ttlMs = 15_000;
  const request = { replaces: survivor.report().cluster?.id, force: true, pauseMs: withGrace(ttlMs) };
  const recovery = fleet.beginInit(request, ['a', 'b', 'c']);
  await fleet.time.pass(5000);

  const [returned, brief] = [await fleet.start('b', b.volume), await fleet.start('c', c.volume)];
  await fleet.ready(returned, brief);
  const hello = { version: 1, client: 'test', credentials: null, clusterId: null, sessions: [] };
  const openedUs = fleet.time.nowUs;
  const replies = await fleet.send('b', ['hello', hello], ['open', 1, 'nonce', ttlMs, returned.report().index, null]);
  expect(replies).toContainEqual(['opened', 1, expect.any(Number), ttlMs]);
  brief.kill();

  expect(await fleet.finish(recovery, 60_000)).toMatchObject({ leader: 'b:7101' });
  expect((fleet.time.nowUs - openedUs) / 1000).toBeGreaterThan(withGrace(ttlMs));
});
