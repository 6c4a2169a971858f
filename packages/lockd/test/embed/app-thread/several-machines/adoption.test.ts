import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { adoptDirectory } from '../../../../src/embed/app-thread/several-machines/adoption.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { processWarnings, temporaryDirectory } from '../../helpers.ts';

/**
 * Leaves a directory with `entry` for each host. `adopts` starts the host `vm`, and tells whether it got that entry.
 */
function leftBy(hosts: string[], entry = 'member') {
  const root = temporaryDirectory();
  const at = (host: string) => join(root, `cluster-80-${host}`);
  for (const host of hosts) for (const name of [entry, 'lock']) mkdirSync(join(at(host), name), { recursive: true });
  const settings = { peers: { type: 'dns', name: 'shop' }, port: 80, dataDir: at('vm'), log: undefined } as const;
  return {
    at,
    adopts: () => adoptDirectory(settings, new FakeClock(), 0).then(() => existsSync(join(at('vm'), entry))),
  };
}

test.each([
  ['old', 'cluster.json', true],
  ['old', 'member.next', true],
  ['vm.old', 'member', false],
  ['earlier.old', 'member', false],
])('the host vm takes over the directory of %s that has only %s: %s', async (host, entry, isAdopted) => {
  expect(await leftBy([host], entry).adopts()).toBe(isAdopted);
});

test('once a worker has chosen an empty directory, later workers take over no other', async () => {
  const [{ at, adopts }, warnings] = [leftBy(['a', 'b']), processWarnings()];
  await adopts();
  rmSync(at('a'), { recursive: true });
  expect([await adopts(), warnings.length]).toEqual([false, 1]);
});
