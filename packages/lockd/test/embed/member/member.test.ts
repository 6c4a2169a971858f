import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Member } from '../../../src/embed/worker-thread/member/member.ts';
import { MemberDirectory } from '../../../src/embed/worker-thread/member/member-directory.ts';
import { realClock as clock } from '../../../src/support/clock.ts';
import { silentLogger as log } from '../../../src/support/log.ts';

test("a request to stop the old cluster's node does not stop the new cluster's node if the instance has switched in the meantime", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-member-'));
  const dialPeer = (): never => expect.unreachable('the node has no peers');
  const node = { log, clock, random: () => 0, dialPeer, newClusterId: () => 'unused', firstIndexMin: 1, pid: 1 };
  const store = new MemberDirectory(directory, clock);
  const member = new Member({ client: 'wss://127.0.0.1:1', store, node }, undefined);
  onTestFinished(async () => {
    await member.stop('the test has ended');
    rmSync(directory, { recursive: true, force: true });
  });
  await member.join({ name: 'a', cluster: { id: 'old', family: 'old', firstIndex: 1, replaces: null } });
  await member.quarantine('old', 'it was replaced');
  expect(member.outage).toMatchObject({ role: 'quarantined' });

  const successor = { id: 'new', family: 'old', firstIndex: 2, replaces: 'old' };
  await Promise.all([member.join({ name: 'b', cluster: successor }), member.quarantine('old', 'it was replaced')]);

  expect(member.outage).toBeUndefined();
  expect(member.service?.name).toBe('b');
});
