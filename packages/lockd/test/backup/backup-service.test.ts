import type { SnapshotSource } from '@lockd/raft/node';
import { expect, test } from 'vitest';
import { BackupService } from '../../src/backup/backup-service.ts';
import { FakeClock } from '../support/fake-clock.ts';

test('a node that stops while it opens a snapshot for a backup closes the snapshot and refuses the request', async () => {
  let isOpen = true;
  const snapshot = {
    metadata: { index: 7, term: 1 },
    close: async () => {
      isOpen = false;
    },
  } as unknown as SnapshotSource;
  const clock = new FakeClock();
  const service = new BackupService({
    self: 'n1',
    version: '1.0.0',
    clock,
    storage: { openSnapshot: async () => snapshot },
    driver: {
      status: () => ({ appliedIndex: 7 }),
      condition: () => 'serving',
      clusterId: () => undefined,
      makeSnapshot: () => {},
    },
  });
  const answer = service.request('backup-open', { atLeast: 7 });
  service.stop();
  await new Promise(setImmediate);
  clock.advance(1000);
  expect(await answer).toMatchObject({ ok: false });
  expect(isOpen).toBe(false);
});
