/** Tests a follower that receives snapshots while its disk is slow. */
import { crc32 } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import { encodeConfiguration } from '../../src/core/configuration-codec.ts';
import { ENTRY_KIND, runOf } from '../../src/core/entry-run.ts';
import { logIndex, type NodeId, term } from '../../src/core/ids.ts';
import { configurationOf } from '../../src/core/membership.ts';
import type { Message } from '../../src/core/message.ts';
import { ContentHash } from '../../src/log/digest.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { StorageError } from '../../src/log/storage-error.ts';
import { encodeTermStart, Registry } from '../../src/members/registry.ts';
import type { SnapshotTransfer } from '../../src/node/transport.ts';
import { ManualClock } from '../../src/testing/clock.ts';
import { commandOf } from '../../src/testing/core-member.ts';
import { MemoryNetwork } from '../../src/testing/memory-network.ts';
import { seededRandom } from '../../src/testing/seeded-random.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';
import { IDS, openNode, type TestNode } from '../node/harness.ts';

const [ID, FIRST_LEADER, SECOND_LEADER] = IDS as [NodeId, NodeId, NodeId];
const CONFIGURATION = configurationOf(IDS);

/** Opens a follower. The test plays the other two members. */
async function openFollower(
  syncDelayMs = () => 0,
  options: Parameters<typeof openNode>[2] = {},
): Promise<{ clock: ManualClock; disk: SimulatedDisk; storage: LogStore; node: TestNode }> {
  const clock = new ManualClock();
  const disk = new SimulatedDisk({ clock, random: seededRandom(1), syncDelayMs });
  const open = (): LogStore => new LogStore(disk.mount(), clock, { newInstanceId: () => 'directory' });
  const founding = open();
  await founding.recover();
  await founding.bootstrap(CONFIGURATION);
  await founding.close();
  const storage = open();
  const node = await openNode(ID, { storage, clock, network: new MemoryNetwork(clock) }, options);
  await clock.settle();
  return { clock, disk, storage, node };
}

/** An append request with `count` commands of term 2, starting at index `from`. */
function entries(from: number, count: number, commitIndex: number): Message {
  return {
    type: 'append-request',
    from: FIRST_LEADER,
    to: ID,
    term: term(2),
    previousIndex: logIndex(from - 1),
    previousTerm: term(from === 2 ? 1 : 2),
    runs: [
      runOf(
        from,
        term(2),
        Array.from({ length: count }, (_, position) => commandOf(`${from + position}`)),
      ),
    ],
    commitIndex: logIndex(commitIndex),
  };
}

/** A whole snapshot in one chunk, holding one command. */
function snapshot(leaderTerm: number, index: number, registry = new Registry()): SnapshotTransfer {
  const content = Buffer.from(`${JSON.stringify({ index, text: `all up to ${index}` })}\n`);
  const bytes = Buffer.concat([registry.preamble(), content]);
  const hash = new ContentHash();
  hash.update(bytes);
  return {
    type: 'snapshot-chunk',
    term: leaderTerm,
    index,
    snapshotTerm: 2,
    configuration: encodeConfiguration(CONFIGURATION),
    byteLength: bytes.length,
    offset: 0,
    bytes,
    checksum: crc32(bytes),
    contentHash: hash.value(),
  };
}

test('a follower does not snapshot applied entries that are not yet on disk when the leader’s snapshot replaces them', async () => {
  const { clock, disk, node } = await openFollower();
  const { handler } = node.driver;
  disk.holdSyncs();
  handler.onMessage(entries(2, 1, 1));
  await clock.settle();
  handler.onMessage(entries(3, 1, 3));
  await clock.settle();
  expect(node.machine.texts).toEqual(['2', '3']);
  handler.onSnapshot(FIRST_LEADER, snapshot(2, 10));
  await clock.settle();
  node.driver.makeSnapshot();
  await clock.settle();
  disk.releaseSyncs();
  await clock.settle();
  expect(node.driver.conditionReason()).toBeUndefined();
  expect(node.machine.texts).toEqual(['all up to 10']);
});

test('a follower installs both snapshots if a new leader sends a later one while the first waits for a slow disk write', async () => {
  const { clock, disk, node } = await openFollower();
  const { handler } = node.driver;
  disk.holdSyncs();
  handler.onMessage(entries(2, 1, 1));
  await clock.settle();
  handler.onSnapshot(FIRST_LEADER, snapshot(2, 10));
  await clock.settle();
  expect(node.driver.status()).toMatchObject({ lastIndex: 10, appliedIndex: 1 });
  handler.onSnapshot(SECOND_LEADER, snapshot(3, 20));
  await clock.settle();
  disk.releaseSyncs();
  await clock.settle();
  expect(node.driver.conditionReason()).toBeUndefined();
  expect(node.machine.restores).toBe(2);
  expect(node.machine.texts).toEqual(['all up to 20']);
});

test('a follower ignores a snapshot that is announced but not sent, or is longer than announced', async () => {
  const { clock, node } = await openFollower();
  const { handler } = node.driver;
  handler.onMessage(entries(2, 1, 2));
  const metadata = { index: logIndex(1000), term: term(2), configuration: CONFIGURATION };
  handler.onMessage({ type: 'snapshot-request', from: FIRST_LEADER, to: ID, term: term(2), metadata });
  const whole = snapshot(2, 10);
  handler.onSnapshot(FIRST_LEADER, { ...whole, byteLength: 5 } as SnapshotTransfer);
  await clock.settle();
  expect(node.driver.conditionReason()).toBeUndefined();
  expect(node.driver.status()).toMatchObject({ lastIndex: 2, appliedIndex: 2 });
  handler.onSnapshot(FIRST_LEADER, whole);
  await clock.settle();
  expect(node.machine.texts).toEqual(['all up to 10']);
});

test('a follower installs no snapshot whose content differs from the hash that its leader has stored (guarantee 9)', async () => {
  const { clock, node } = await openFollower();
  const { handler } = node.driver;
  const whole = snapshot(2, 10);
  // The leader's disk has changed the file, so each chunk has a correct checksum.
  handler.onSnapshot(FIRST_LEADER, { ...whole, contentHash: new ContentHash().value() } as SnapshotTransfer);
  await clock.settle();
  expect(node.machine.texts).toEqual([]);
  handler.onSnapshot(FIRST_LEADER, whole);
  await clock.settle();
  expect(node.machine.texts).toEqual(['all up to 10']);
});

test('installing a snapshot discards committed entries that are still waiting to be applied', async () => {
  const { clock, node } = await openFollower(() => 0, { applyTurnMs: 0, applySliceBytes: 1 });
  const { handler } = node.driver;
  handler.onMessage(entries(2, 50, 51));
  handler.onSnapshot(FIRST_LEADER, snapshot(2, 60));
  await clock.settle();
  expect(node.driver.status()).toMatchObject({ appliedIndex: 60 });
  expect(node.machine.texts).toEqual(['all up to 60']);
});

test('a node that joins through a snapshot takes the cluster ID from it, and persists it', async () => {
  const { clock, storage, node } = await openFollower();
  const remembered = vi.spyOn(storage, 'rememberClusterId');
  const registry = new Registry();
  registry.apply(runOf(1, term(1), [Buffer.from([ENTRY_KIND.termStart, ...encodeTermStart({ clusterId: 'ours' })])]));
  node.driver.handler.onSnapshot(FIRST_LEADER, snapshot(2, 10, registry));
  await clock.settle();
  expect(node.driver.clusterId()).toBe('ours');
  expect(remembered).toHaveBeenCalledWith('ours');
});

test('a local snapshot that is still being written does not overwrite a newer one from the leader', async () => {
  let delayMs = 0;
  const { clock, node } = await openFollower(() => delayMs);
  const { handler } = node.driver;
  handler.onMessage(entries(2, 2, 3));
  await clock.settle();
  delayMs = 50;
  node.driver.makeSnapshot();
  await clock.settle();
  delayMs = 0;
  handler.onSnapshot(FIRST_LEADER, snapshot(2, 10));
  await clock.advance(100);
  handler.onMessage(entries(11, 1, 11));
  await clock.settle();
  expect(node.driver.conditionReason()).toBeUndefined();
  expect(node.machine.texts).toEqual(['all up to 10', '11']);
});

test('a node that recovers from a full disk first waits for a snapshot installation in progress', async () => {
  let delayMs = 0;
  const { clock, storage, node } = await openFollower(() => delayMs);
  const { handler } = node.driver;
  handler.onMessage(entries(2, 2, 3));
  await clock.settle();
  let failCompaction = (_error: Error): void => undefined;
  storage.compact = () =>
    new Promise((_resolve, reject) => {
      failCompaction = reject;
    });
  node.driver.makeSnapshot();
  await clock.settle();
  delayMs = 3000;
  handler.onSnapshot(FIRST_LEADER, snapshot(2, 10));
  await clock.settle();
  failCompaction(new StorageError('STORAGE_FULL', 'simulated: no space'));
  await clock.settle();
  expect(node.driver.condition()).toBe('disk-full');
  delayMs = 0;
  await clock.advance(10_000);
  const { lastIndex } = node.driver.status();
  handler.onMessage(entries(lastIndex + 1, 1, lastIndex + 1));
  await clock.settle();
  expect(node.driver.conditionReason()).toBeUndefined();
  expect(node.machine.texts).toEqual(['all up to 10', '11']);
});

/**
 * Calls `onRemoved` whenever an unfinished snapshot file is removed. Delays opening such a file until `opening`
 * resolves.
 */
function watchFiles(storage: LogStore, onRemoved: () => void, opening: Promise<void> = Promise.resolve()): void {
  const createSnapshot = storage.createSnapshot.bind(storage);
  storage.createSnapshot = async (metadata) => {
    const sink = await createSnapshot(metadata);
    const abort = sink.abort.bind(sink);
    sink.abort = async () => {
      onRemoved();
      await abort();
    };
    await opening;
    return sink;
  };
}

test('a partly received snapshot is deleted once its entries have arrived through the log', async () => {
  const { clock, storage, node } = await openFollower();
  const onRemoved = vi.fn<() => void>();
  watchFiles(storage, onRemoved);
  const { handler } = node.driver;
  handler.onSnapshot(FIRST_LEADER, { ...snapshot(2, 10), byteLength: 1_000_000 } as SnapshotTransfer);
  await clock.settle();
  handler.onMessage(entries(2, 5, 6));
  await clock.settle();
  expect(onRemoved).not.toHaveBeenCalled();
  handler.onMessage(entries(7, 4, 10));
  await clock.settle();
  expect(onRemoved).toHaveBeenCalledOnce();
});

test('a node that stops while it opens a file for a snapshot closes and removes that file', async () => {
  const { clock, storage, node } = await openFollower();
  const onRemoved = vi.fn<() => void>();
  let opened = (): void => undefined;
  const opening = new Promise<void>((resolve) => {
    opened = resolve;
  });
  watchFiles(storage, onRemoved, opening);
  node.driver.handler.onSnapshot(FIRST_LEADER, snapshot(2, 10));
  await clock.settle();
  await node.driver.stop();
  opened();
  await clock.settle();
  expect(onRemoved).toHaveBeenCalledOnce();
});
