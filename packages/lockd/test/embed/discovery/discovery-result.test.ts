import { describe, expect, test } from 'vitest';
import { conclude, type DiscoveryResult } from '../../../src/embed/discovery/discovery-result.ts';
import type { ProbeResults } from '../../../src/embed/discovery/prober.ts';
import type { ClusterRecord, Report } from '../../../src/embed/discovery/protocol.ts';
import { diagnose, type Situation, splitWarnings } from '../../../src/embed/worker-thread/member/diagnosis.ts';

/**
 * Example clusters. `x` and `y` are unrelated. `x1` and `x2` were both created to replace `x`, and `x3` replaces `x1`.
 * `z` is a later replacement of `x1`, created when no instance knew that `x1` descends from `x`.
 */
const CLUSTERS: Readonly<Record<string, ClusterRecord>> = {
  x: { id: 'x', family: 'x', firstIndex: 10, replaces: null },
  y: { id: 'y', family: 'y', firstIndex: 15, replaces: null },
  x1: { id: 'x1', family: 'x', firstIndex: 20, replaces: 'x' },
  x2: { id: 'x2', family: 'x', firstIndex: 30, replaces: 'x' },
  x3: { id: 'x3', family: 'x', firstIndex: 40, replaces: 'x1' },
  z: { id: 'z', family: 'x1', firstIndex: 60, replaces: 'gone' },
};

/**
 * Builds probe results from text such as `x* y y? -`, one word per instance. `x*` is in cluster x and has a leader, `y`
 * is in cluster y without one, `y?` only remembers y, and `-` knows no cluster.
 */
function probeOf(text: string, more: Partial<ProbeResults> = {}): ProbeResults {
  const reports = text.split(' ').map((word) => ({
    cluster: CLUSTERS[word.replace(/[*?]/, '')] ?? null,
    isRemembered: word.endsWith('?'),
    leader: word.endsWith('*') ? `wss://${word}` : null,
    term: 2,
    leaderlessMs: 40_000,
  }));
  return {
    discoveryProblem: undefined,
    ...{ discovered: [], answered: [], commits: [], isPartial: false },
    unreachable: [],
    reports: reports as unknown as Report[],
    ...more,
  };
}

const shown = (result: DiscoveryResult): string =>
  `${result.type}${'cluster' in result ? ` ${result.cluster.id}` : ''}`;

test.each([
  ['-', '- -', 'no-cluster'],
  ['-', '- x x*', 'leader x'],
  ['-', '- x y*', 'leader y'],
  // Here `x` is the instance's own report: it only remembers that cluster, and runs no node.
  ['-', 'x y*', 'leader y'],
  ['-', 'x -', 'leaderless x'],
  ['-', '- x', 'leaderless x'],
  ['-', '- x* y*', 'unknown'],
  ['-', '- x* x1*', 'leader x1'],
  ['-', '- x* x1', 'leaderless x1'],
  ['x', 'x y*', 'leaderless x'],
  ['x', 'x* y*', 'leader x'],
  ['x', 'x* x1', 'leaderless x1'],
  ['x', 'x x1* x2', 'leader x1'],
  ['x', 'x x3*', 'leader x3'],
  ['x1', 'x1 x*', 'leaderless x1'],
  ['x1', 'x1 x2*', 'leader x2'],
  ['x1', 'x1* x2', 'leader x1'],
  ['x1', 'x1* x2*', 'leader x2'],
  ['x2', 'x2* x1*', 'leader x2'],
  ['x', 'x* x3*', 'leader x3'],
  ['x1', 'x1* z*', 'leader z'],
])(
  'an embedded instance decides which of the discovered clusters it belongs in (own cluster %s; discovered %s, where * has a leader and - is none; result: %s)',
  (own, found, expected) => {
    expect(shown(conclude(CLUSTERS[own], probeOf(found)))).toBe(expected);
  },
);

test('an embedded instance warns of a split brain if it discovers a second cluster that has a leader', () => {
  expect(splitWarnings(conclude(CLUSTERS['x'], probeOf('x* y*')))).toEqual([expect.stringContaining('(x, y)')]);
  expect(splitWarnings(conclude(CLUSTERS['x'], probeOf('x* y')))).toEqual([]);
});

describe('the state of an instance without a leader', () => {
  const stateAfter = (own: string, probe: ProbeResults, more: Partial<Situation> = {}) =>
    diagnose({
      result: conclude(CLUSTERS[own], probe),
      noClusterMs: 3000,
      listedMs: 3000,
      leaderlessMs: Number.POSITIVE_INFINITY,
      unreachable: probe.unreachable,
      initCommand: 'lockd init --peers dns:shop',
      ...more,
    } as Situation);
  const failing = (isRefused: boolean) => ({ unreachable: [{ client: 'wss://a:1', reason: 'why', isRefused }] });
  const rejecting = { unreachable: [{ client: 'wss://a:1', reason: 'secret', isRefused: false, mayBeNode: true }] };

  test.each([
    [
      'refused connections',
      '-',
      probeOf('-', failing(true)),
      {},
      'uninitialized',
      /with: lockd init --peers dns:shop$/,
    ],
    ['less than 3 s of discovery', '-', probeOf('-'), { listedMs: 2999 }, 'pending', /lockd init/],
    [
      'discovery results that omit the instance',
      '-',
      probeOf('-'),
      { noClusterMs: 59_999, listedMs: 0 },
      'pending',
      /does not list/,
    ],
    [
      '60 s of results that omit the instance',
      '-',
      probeOf('-'),
      { noClusterMs: 60_000, listedMs: 0 },
      'uninitialized',
      /lockd init/,
    ],
    ['a connection timeout', '-', probeOf('-', failing(false)), {}, 'pending', /a:1 \(why\) cannot be reached/],
    ['an empty discovery result', '-', probeOf('-', { discoveryProblem: 'no address' }), {}, 'pending', /no address/],
    ['a lost quorum after leaving', '-', probeOf('- x'), { phase: 'left' as const }, 'no-quorum', /--replaces x$/],
    [
      'a lost quorum beside local faults',
      '-',
      probeOf('- x', failing(false)),
      { diskShortage: '1 MiB', storeFailure: 'EIO', portProblem: 'closed' },
      'no-quorum',
      /no leader of cluster x; a:1 \(why\)/,
    ],
    ['a silent leader', '-', probeOf('- x*'), { askFailure: ' at b' }, 'pending', /does not respond at b$/],
    ['a lost quorum', '-', probeOf('- x'), {}, 'no-quorum', /dns:shop --replaces x$/],
    [
      'a restart while another machine does not respond',
      '-',
      probeOf('x? x?', failing(false)),
      {},
      'no-quorum',
      /--replaces x$/,
    ],
    ['a restart with another secret', '-', probeOf('x? x?', rejecting), {}, 'pending', /\(secret\) cannot be reached$/],
    [
      'a restart without discovery',
      '-',
      probeOf('x?', { discoveryProblem: 'no address' }),
      {},
      'pending',
      /no address/,
    ],
    [
      'a lost quorum while another machine has another secret',
      '-',
      probeOf('x? x', rejecting),
      {},
      'no-quorum',
      /--replaces x$/,
    ],
    [
      'less than 30 s of a leader election',
      'x',
      probeOf('x'),
      { leaderlessMs: 29_999 },
      'pending',
      /^this instance reaches no leader of cluster x(?!.*--replaces)/,
    ],
    [
      'a lasting partition',
      'x',
      probeOf('x', failing(false)),
      {},
      'no-quorum',
      /^this instance reaches no leader.*may still grant locks.*Only if.*--replaces x$/,
    ],
    [
      'a restart with the disk of an old cluster',
      'x',
      probeOf('x y*'),
      { dataDir: '/data' },
      'no-quorum',
      /join cluster y .* rename \/data by appending \.old \(or \.2\.old if that name is taken\)\. .*#choose-between-two-clusters$/,
    ],
  ])(
    'an embedded instance without a leader reports a state and a reason that match what peer discovery found (case: %s)',
    (_, own, probe, more, state, reason) => {
      const { advisesInit = false, ...diagnosis } = stateAfter(own, probe, more);
      expect(advisesInit).toBe(diagnosis.reason?.includes('create it once'));
      expect(diagnosis).toEqual({ state, reason: expect.stringMatching(reason) });
    },
  );
});

test.each<[Partial<Situation>, string, RegExp]>([
  [{ joinStatus: 'caught-up' }, 'ready', /^$/],
  [{ joinStatus: 'full' }, 'ready', /^$/],
  [{ joinStatus: 'caught-up', phase: 'stopped' }, 'pending', /shutting down/],
  [{ joinStatus: 'unsupported-level' }, 'pending', /Deploy a later version/],
  [{ joinStatus: 'member', nodeProblem: 'behind' }, 'pending', /joining the cluster \(behind\)/],
  [{ joinStatus: 'member', nodeProblem: 'disk stalled', isDiskStalled: true }, 'pending', /^disk stalled$/],
  [{ joinStatus: 'caught-up', diskShortage: '1 MiB' }, 'pending', /too full for a node: 1 MiB/],
  [{ joinStatus: 'removed', diskShortage: '1 MiB' }, 'pending', /too full for a node: 1 MiB/],
  [{ joinStatus: 'waiting', portProblem: 'no response' }, 'pending', /peer port at a:101 \(no response\)/],
  [{ joinStatus: 'waiting', phase: 'leaving' }, 'pending', /shutting down/],
  [{ joinStatus: 'removed', phase: 'left', diskShortage: '1 MiB' }, 'ready', /^$/],
])(
  'an embedded instance that is in contact with a leader reports whether it is ready (situation %o, expected state %s)',
  (given, state, reason) => {
    const diagnosis = diagnose({ phase: 'staying', peerAddress: 'a:101', ...given } as Situation);
    expect([diagnosis.state, diagnosis.reason ?? '']).toEqual([state, expect.stringMatching(reason)]);
  },
);
