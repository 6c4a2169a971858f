import { describe, expect, test } from 'vitest';
import type { StatusRow } from '../../../src/cli/client/cluster-status.ts';
import { describeUpgrade } from '../../../src/cli/commands/status.ts';
import { LAST_RELEASE_LEVEL, LATEST_LEVEL } from '../../../src/lock-table/commands/levels.ts';
import { VERSION } from '../../../src/support/version.ts';

const SILENT = { reachable: false, version: null, level: null, latestLevel: null };
const EARLIER = { reachable: true, version: 'earlier', level: 1, latestLevel: 1 };
const LATER = { reachable: true, version: VERSION, level: 1, latestLevel: LATEST_LEVEL };
const FINISHED = { ...LATER, level: LATEST_LEVEL };

const described = (...nodes: Partial<StatusRow>[]): string | undefined =>
  describeUpgrade(nodes.map((node, position) => ({ name: `n${position + 1}`, ...node }) as StatusRow));

describe('the upgrade note of lockd status', () => {
  test('lockd status shows no upgrade note if all reachable members run the same version', () => {
    expect(described(EARLIER, EARLIER, SILENT)).toBeUndefined();
    expect(described(FINISHED, FINISHED, SILENT)).toBeUndefined();
    expect(described(SILENT, SILENT)).toBeUndefined();
  });

  test('lockd status shows no upgrade note before the cluster is bootstrapped', () => {
    const waiting = { ...LATER, clusterId: null };
    expect(described(waiting, waiting, SILENT)).toBeUndefined();
    expect(described(waiting, waiting, waiting)).toBeUndefined();
  });

  test('during an upgrade, lockd status lists outdated or unreachable members, and finally suggests lockd finish-upgrade', () => {
    expect(described(LATER, EARLIER, EARLIER)).toMatch(/n2, n3 run an earlier version/);
    expect(described(LATER, LATER, SILENT)).toMatch(/n3 cannot be reached.*lockd member remove/);
    const newest = { ...LATER, latestLevel: LAST_RELEASE_LEVEL + 1 };
    expect(described(newest, newest, newest)).toMatch(/lockd finish-upgrade/);
  });

  test('lockd status suggests nothing for a level that the leader raises at once', () => {
    const member = { ...LATER, latestLevel: LAST_RELEASE_LEVEL };
    expect(described(member, member, member)).toBeUndefined();
  });

  test('during an upgrade, lockd status does not suggest removing an unreachable member that other members are connected to', () => {
    expect(described(LATER, { ...LATER, peers: ['n1', 'n3'] }, SILENT)).toMatch(/version of n3 is not known/);
  });

  test('lockd status reports members that --cluster-level holds at an old level, even if that applies to all members', () => {
    const held = { ...LATER, version: VERSION, latestLevel: 1 };
    expect(described(LATER, held, LATER)).toMatch(/--cluster-level pins n2 at level 1\. .* restart it without/);
    expect(described(held, held, held)).toMatch(/--cluster-level pins n1, n2, n3 at level 1/);
    expect(described(held, EARLIER, SILENT)).toMatch(/n2 runs an earlier version/);
  });
});
