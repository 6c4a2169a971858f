import { expect, test } from 'vitest';
import type { ClusterRecord, LogSummary } from '../../../src/embed/discovery/protocol.ts';
import { SeenLogs } from '../../../src/embed/discovery/seen-logs.ts';
import { report } from '../kubernetes/examples.ts';

test('a recovery does not go on from a shorter log if the longer one has skipped indexes, and is gone', () => {
  const cluster = { id: 'old', firstIndex: 1000 } as ClusterRecord;
  const flags = { isCopy: false, isSoleVoter: false, hasLeader: false, isServing: false };
  const seen = new SeenLogs('old');
  seen.add(report('a', { cluster, log: { index: 1020, lastIndex: 9020, ...flags } }));
  const survivor = { report: report('b', { cluster }), summary: { index: 9010, term: 2 } as LogSummary };
  expect(() => seen.check([survivor])).toThrow('the best log is no longer available');
});
