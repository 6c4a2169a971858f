import { expect, test } from 'vitest';
import { endError, type RequestSpec } from '../../src/locks/request-spec.ts';
import type { EndReason } from '../../src/protocol/index.ts';

const spec: RequestSpec = {
  name: 'orders/1',
  wireNames: 'orders/1',
  waitMs: 1000,
  isEndless: false,
  leaseMs: undefined,
  options: null,
  signal: undefined,
  answerMs: undefined,
  isInside: false,
  ownHold: undefined,
};

const ENDS_GRANTS: readonly EndReason[] = [
  'stolen',
  'forced',
  'revoked',
  'lease-expired',
  'max-hold',
  'session-ended',
  'cancelled',
  'unknown',
];

test.each(ENDS_GRANTS)(
  'an acquire that the server ends with the reason %s has the outcome `unknown`, because it may have held the lock briefly',
  (reason) => {
    expect(endError(reason, spec).outcome).toBe('unknown');
  },
);

test.each<EndReason>(['wait-timeout', 'deadlock'])(
  'an acquire that the server ends with the reason %s has the outcome `not-applied`',
  (reason) => {
    expect(endError(reason, spec).outcome).toBe('not-applied');
  },
);
