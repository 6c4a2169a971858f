import type { Scenario, SetupStep } from './search.ts';

/** `a` leads, and every member has committed its first entry. A read stands in for a heartbeat. */
const A_LEADS: readonly SetupStep[] = [
  ['a', 'timeout', 'abcde'],
  ['a', 'read', 'abcde'],
];

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'two candidates, and a voter that crashes': {
    voters: 'abc',
    slowDisks: 'c',
    setup: [],
    actions: [
      ['a', 'timeout'],
      ['b', 'timeout'],
      ['c', 'crash'],
    ],
  },
  'a vote in a term that a refused candidate has begun': {
    voters: 'abc',
    slowDisks: 'c',
    setup: [...A_LEADS, ['a', 'propose', 'ac']],
    actions: [
      ['a', 'timeout'],
      ['b', 'timeout'],
      ['c', 'crash'],
    ],
  },
  'a candidate that starts another pre-vote': {
    voters: 'abc',
    setup: [['a', 'timeout', 'a']],
    inFlight: ({ to }) => to === 'c',
    actions: [
      ['b', 'timeout'],
      ['a', 'pre-vote'],
    ],
  },
  'a leader whose write stalls': {
    voters: 'abc',
    slowDisks: 'a',
    setup: A_LEADS,
    actions: [
      ['a', 'propose'],
      ['a', 'write-overdue'],
      ['a', 'crash'],
      ['c', 'timeout'],
    ],
  },
  'a follower whose write stalls': {
    voters: 'abc',
    slowDisks: 'b',
    setup: A_LEADS,
    actions: [
      ['a', 'propose'],
      ['b', 'write-overdue'],
      ['b', 'crash'],
      ['c', 'timeout'],
    ],
  },
  'a deposed leader whose entries are overwritten': {
    voters: 'abc',
    slowDisks: 'a',
    setup: [...A_LEADS, ['a', 'propose', 'a'], ['b', 'timeout', 'bc', 'votes']],
    inFlight: ({ term }) => term === 3,
    actions: [
      ['a', 'propose'],
      ['a', 'crash'],
      ['a', 'timeout'],
    ],
  },
  'two leaders of five voters that write to one follower': {
    voters: 'abcde',
    slowDisks: 'c',
    setup: [...A_LEADS, ['a', 'propose', 'ab'], ['e', 'timeout', 'cde', 'votes']],
    inFlight: (message) => message.type === 'append-request' && message.runs.at(-1)?.lastIndex === 3,
    actions: [],
  },
  'reads during a change of leader': {
    voters: 'abc',
    setup: A_LEADS,
    actions: [
      ['a', 'propose'],
      ['a', 'read'],
      ['a', 'read'],
      ['b', 'timeout'],
    ],
  },
  'a snapshot that replaces the log of a deposed leader': {
    voters: 'abc',
    slowDisks: 'a',
    setup: [...A_LEADS, ['a', 'propose', 'a'], ['a', 'propose', 'a'], ['b', 'timeout', 'bc'], ['b', 'compact', 'b']],
    actions: [
      ['b', 'read'],
      ['a', 'crash'],
      ['c', 'timeout'],
    ],
  },
  // The refusal of a's old append makes a send its snapshot to b, which has appended an entry of its own since.
  'a snapshot that ends before an entry of another leader': {
    voters: 'abc',
    slowDisks: 'a',
    setup: [
      ...A_LEADS,
      ['a', 'compact', 'a'],
      ['a', 'propose', ''],
      ['a', 'crash', ''],
      ['b', 'timeout', 'abc', 'votes'],
    ],
    inFlight: (message) => message.type === 'append-request' && message.previousIndex === 2 && message.to === 'b',
    actions: [['a', 'timeout']],
  },
  'a single voter that promotes a learner': {
    voters: 'a',
    learners: 'b',
    slowApplies: 'a',
    setup: A_LEADS,
    actions: [
      ['a', 'add-voter b'],
      ['a', 'crash'],
      ['ab', 'timeout'],
    ],
  },
  'a removal that a crash interrupts': {
    voters: 'abc',
    setup: A_LEADS,
    actions: [
      ['a', 'remove c'],
      ['a', 'crash'],
      ['b', 'timeout'],
    ],
  },
  'a joint change that removes two of three voters': {
    voters: 'abc',
    slowApplies: 'b',
    setup: A_LEADS,
    actions: [
      ['a', 'remove bc'],
      ['b', 'crash'],
      ['b', 'timeout'],
    ],
  },
  'a leader that removes itself': {
    voters: 'ab',
    setup: A_LEADS,
    actions: [
      ['a', 'remove a'],
      ['a', 'propose'],
      ['a', 'read'],
      ['b', 'timeout'],
    ],
  },
};
