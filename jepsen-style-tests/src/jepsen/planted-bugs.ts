import { RESERVED_FOR_TOO_LONG } from '../sim/planted/bugs/leases.ts';
import { THEFT_NOT_TOLD } from '../sim/planted/bugs/sdk.ts';
import type { Edit } from '../sim/planted/edit.ts';

/** A bug that is injected into the code of real nodes as they load it, to test that the harness detects it. */
export interface PlantedInNodes {
  readonly name: string;
  readonly what: string;
  readonly edits: readonly Edit[];
  /** The name of the history check that must detect the injected bug. */
  readonly check: string;
  /** The faults that a run must inject to expose the bug. */
  readonly faults: readonly string[];
  readonly seconds: number;
}

const NAME_RECORD = 'lockd/dist/lock-table/state/name-record';
const SESSION_COMMANDS = 'lockd/dist/lock-table/apply/session-commands';
const GRANTS = 'lockd/dist/lock-table/apply/grants';
const KEYED = 'lockd/dist/lock-table/apply/keyed';
const KEYED_REQUESTS = 'lockd/dist/requests/keyed-requests';
const LEASES = 'lockd/dist/leases/lease-manager';

export const PLANTED_IN_NODES: readonly PlantedInNodes[] = [
  {
    name: 'last-come-first-served',
    what: 'a waiter goes to the front of the queue',
    edits: [
      {
        module: NAME_RECORD,
        find: 'else if (request.order < 0 && queue.head !== undefined)',
        replace: 'else if (queue.head !== undefined)',
      },
    ],
    check: 'first come, first served',
    faults: ['none'],
    seconds: 10,
  },
  {
    name: 'lease-cut-short',
    what: 'the leader counts half of the TTL',
    edits: [
      {
        module: LEASES,
        find: 'lease.heardUntilMs = Math.max(lease.heardUntilMs, nowMs + lease.keptMs);',
        replace: 'lease.heardUntilMs = nowMs + lease.keptMs / 2;',
      },
    ],
    check: 'told before lost',
    faults: ['isolate-client'],
    seconds: 25,
  },
  {
    name: 'repeated-applied-again',
    what: 'a request that is retried after a lost reply is applied twice',
    edits: [
      {
        module: SESSION_COMMANDS,
        find: 'state.staleOperations++; repeatAnswer(state, session, seq); return undefined;',
        replace: 'return session;',
      },
    ],
    check: 'linearizability',
    faults: ['cut-acks'],
    seconds: 25,
  },
  {
    name: 'tokens-begin-again',
    what: 'tokens are counted for each name, and forgotten with it',
    edits: [
      {
        module: GRANTS,
        find: 'part.token = state.index;',
        replace: 'part.token = part.record.tokens = (part.record.tokens ?? 0) + 1;',
      },
    ],
    check: 'token monotonicity',
    faults: ['none'],
    seconds: 10,
  },
  {
    name: 'released-key-acquires',
    what: 'a delayed HTTP acquire is granted after its key was released',
    edits: [{ module: KEYED, find: 'known !== undefined || state.endedKeys.has(key)', replace: 'known !== undefined' }],
    check: 'linearizability',
    faults: ['none'],
    seconds: 10,
  },
  {
    name: 'valid-for-too-long',
    what: 'an HTTP grant promises twice its lease',
    edits: [
      {
        module: KEYED_REQUESTS,
        find: 'usableMs(pending.leaseMs, true)',
        replace: 'usableMs(2 * pending.leaseMs, true)',
      },
    ],
    check: 'linearizability',
    faults: ['none'],
    seconds: 10,
  },
  { ...RESERVED_FOR_TOO_LONG, check: 'expiry upper bound', faults: ['none'], seconds: 20 },
  { ...THEFT_NOT_TOLD, check: 'stolen and told', faults: ['none'], seconds: 20 },
];
