import { expect, test } from 'vitest';
import type { StatusRow } from '../../../src/cli/client/cluster-status.ts';
import { describeLearners } from '../../../src/cli/commands/status.ts';

const described = (...roles: StatusRow['role'][]): string | undefined =>
  describeLearners(roles.map((role, position) => ({ name: `n${position + 1}`, role }) as StatusRow));

test('lockd status lists the learners, and warns if the cluster depends on a single voter', () => {
  expect(described('leader', 'follower', null)).toBeUndefined();
  expect(described('leader', 'follower', 'learner')).toBe(
    'n3 has no vote. To promote a learner, run: lockd member promote n3 --wait',
  );
  expect(described('leader', 'learner', 'learner')).toMatch(
    /^n2, n3 have no vote, so the cluster is unavailable without n1\. .* promote n2 --wait$/,
  );
});
