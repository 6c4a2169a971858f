import { nodeId } from '@lockd/raft';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  awaitsCopies,
  type Change,
  hasRoomFor,
  isKept,
  type MemberView,
  nextChange,
} from '../../src/cluster/autopilot-policy.ts';
import { voterWarnings } from '../../src/cluster/voter-warnings.ts';

const STATES: Readonly<Record<string, Partial<MemberView>>> = {
  leaving: { leavingMs: 0 },
  overdue: { leavingMs: 1000 },
  hurried: { leavingMs: 0, isHurried: true },
  waited: { leavingMs: 3000 },
  restarting: { isHealthy: false, hasExited: true, silentMs: 299_999 },
  retired: { isHealthy: false, hasExited: true, silentMs: 300_000 },
  crashed: { isHealthy: false, silentMs: 3_600_000 },
  applying: { isApplying: true },
  stuck: { isHealthy: false, memberMs: 30_000 },
  behind: { isHealthy: false },
  late: { isHealthy: false, isLate: true, silentMs: 700 },
  later: { isHealthy: false, isLate: true, silentMs: 1900 },
  lateLeaver: { isHealthy: false, isLate: true, silentMs: 700, leavingMs: 0 },
  quiet: { isHealthy: false, silentMs: 4999 },
  silent: { isHealthy: false, silentMs: 5000 },
  gone: { isHealthy: false, silentMs: 30_000 },
  stalled: { isHealthy: false, stalledMs: 5000 },
  slow: { stalledMs: 250 },
  filling: { isHealthy: false, diskFullMs: 4999 },
  full: { isHealthy: false, diskFullMs: 5000 },
};

/**
 * Builds members from text such as `A B:silent c@zone/machine`, where each word is `name@failureDomain:state`. Voters
 * have capital letters, and earlier members have run for longer.
 */
function members(text: string): MemberView[] {
  return text.split(' ').map((word, at) => {
    const startedMs = 2000 * at;
    const [located = '', state = ''] = word.split(':');
    const [name = '', failureDomain] = located.split('@');
    const healthy = { isHealthy: true, silentMs: 0, stalledMs: 0, diskFullMs: 0, leavingMs: undefined };
    return { name: nodeId(name), isVoter: name < 'a', startedMs, failureDomain, ...healthy, ...STATES[state] };
  });
}

function shown(change: Change | undefined): string {
  if (change === undefined) return 'nothing';
  return `${change.type} ${change.type === 'voters' ? change.voters.toSorted().join(' ') : change.name}`;
}

const names = (text: string) => (text === '' ? [] : text.split(' ').map(nodeId));
const applying = (text: string) => (text === '' ? [] : members(text));

describe('embedded instances, with A as the leader', () => {
  test.each([
    ['A B C d', '', 'nothing'],
    ['A', 'x y', 'add x'],
    ['A B C d e f g p q r', 'x', 'nothing'],
    ['A B C d e f g:silent p q r', 'x', 'add x'],
    ['A:leaving B:leaving C:leaving d:behind e:behind f:behind g:behind', 'x', 'add x'],
    ['A b', '', 'nothing'],
    ['A b c:behind', '', 'nothing'],
    ['A b c d', '', 'voters A b c'],
    ['d e A B C:leaving', '', 'voters A B d'],
    ['A B C:quiet d', '', 'nothing'],
    ['A B C:silent d', '', 'voters A B d'],
    ['A B C:stalled d', '', 'voters A B d'],
    ['A:stalled B C d', '', 'nothing'],
    ['A:leaving B:leaving C:leaving d e f', '', 'voters d e f'],
    ['A B C D', '', 'voters A B C'],
    ['A B C:leaving', '', 'nothing'],
    ['B A C:overdue', '', 'voters A'],
    ['A:slow B C:overdue', '', 'voters B'],
    ['A:slow B:overdue C:overdue', '', 'nothing'],
    ['A:overdue B:silent C d', '', 'voters C'],
    ['A:overdue b', '', 'voters b'],
    ['A B C:gone', '', 'nothing'],
    ['A:overdue B:overdue C:overdue', '', 'nothing'],
    ['A B C d:leaving', '', 'remove d'],
    ['A B C d:silent', '', 'nothing'],
    ['A B C d:gone', '', 'remove d'],
    ['A B C d e f g h p q r', '', 'remove h'],
    // Cases with a member whose disk is full.
    ['A B C:filling d', '', 'nothing'],
    ['A B C:full d', '', 'voters A B d'],
    ['A:full B C d', '', 'voters B C d'],
    ['A B C:full', '', 'nothing'],
    ['A:full B C:full', '', 'nothing'],
    ['A B:full C:full d', '', 'voters A B d'],
    ['A B:silent C:full d', '', 'voters A C d'],
    ['A B:stalled C:full d', '', 'voters A C d'],
    ['A B:filling C:full d', '', 'nothing'],
    ['A:filling b', '', 'nothing'],
    ['A:full b', '', 'voters b'],
    ['A:full b:full', '', 'nothing'],
    ['A:full B:full C:silent d', '', 'voters d'],
    ['A:overdue B:overdue C:overdue d:filling e:filling f:filling', '', 'nothing'],
    ['A B C d e f g:full p q r', 'x', 'add x'],
    // Cases with failure domains, written as `@machine` or `@zone/machine`.
    ['A@1 b@1 c@2 d@2 e@3', '', 'voters A c e'],
    ['A@x/1 b@x/2 c@x/3 d@y/4', '', 'voters A b d'],
    ['A@x/1 b@x/1 c@y/2 d@y/2 e@y/3', '', 'voters A c e'],
    ['A@1 B@2 C@3:leaving d@1 e@2 f@3', '', 'voters A B f'],
    ['A@1 B@2 C@3:silent d@1 e@3:silent', '', 'voters A B d'],
    ['A@1 B@2 C@3 d@4', '', 'nothing'],
    ['A@1 B@1 C@2 d@2', '', 'nothing'],
    ['B@1 A@1 C@2 d@3', '', 'voters A C d'],
    ['A@1 B@1 C@1 d@2 e@3', '', 'voters A B d'],
    ['A@x/1 B@x/2 C@y/3 d@z/4', '', 'voters A C d'],
    ['A@1 B@1 C@2 d@3:behind', '', 'nothing'],
    ['A@1 B@1 C@2 d@3:leaving', '', 'remove d'],
    ['A@1 B@1 C@2:quiet d@3', '', 'nothing'],
    ['A B C d@1 e@2 f@3', '', 'nothing'],
    ['A@1 B@1 C@2 d', '', 'nothing'],
    ['A@1 B@1 C@2 d@1 e@1 f@2 g@2 p@1 q@1 r@1', 'w x@2 y@3', 'add y'],
    ['A@1 B@1 C@2 d@1 e@1 f@2 g@2 h@3:behind p@1 q@1 r@1', 'y@3', 'nothing'],
    ['A@1 B@2 C@3 d@1 e@1 f@2 g@2 p@1 q@1 r@1', 'x@4', 'nothing'],
    ['A@1 B@1:quiet C@2 d@1 e@1 f@2 g@2 h@2 i@3 p@1 q@1 r@1', '', 'remove h'],
  ])(
    'automatic membership management chooses the next change from the members\' health and join requests (members %s, voters in capitals; joining: "%s"; change: %s)',
    (text, applicants, expected) => {
      const view = {
        mode: 'embedded',
        minVoters: 1,
        leader: nodeId('A'),
        members: members(text),
        applicants: applying(applicants),
      } as const;
      expect(shown(nextChange({ ...view, ledMs: 500 }))).toBe(expected);
    },
  );

  test('a new leader adds joining instances, but promotes none until leaving members have had time to announce that they leave', () => {
    const view = {
      mode: 'embedded',
      minVoters: 1,
      leader: nodeId('A'),
      ledMs: 499,
      members: members('A b c'),
    } as const;
    expect(shown(nextChange({ ...view, applicants: [] }))).toBe('nothing');
    expect(shown(nextChange({ ...view, applicants: applying('x') }))).toBe('add x');
  });

  test.each([
    ['A B C:silent d e f', 'voters A B d'],
    ['A B C d e f g h p q r', 'remove h'],
  ])(
    'automatic membership management promotes the oldest learner and removes the fourth newest, whatever their order in the configuration (members %s)',
    (text, expected) => {
      const view = { mode: 'embedded', minVoters: 1, leader: nodeId('A'), ledMs: 500, applicants: [] } as const;
      expect(shown(nextChange({ ...view, members: members(text).toReversed() }))).toBe(expected);
    },
  );

  test('the autopilot spreads any three voters over the most zones and machines by swapping one at a time, and keeps the leader', async () => {
    const domain = fc.tuple(fc.nat(3), fc.nat(2)).map((numbers) => numbers.join('/'));
    const count = (domains: string[]) => [domains.map((each) => each[0]), domains].map((all) => new Set(all).size);
    await fc.assert(
      fc.property(fc.array(domain, { minLength: 3, maxLength: 7 }), (domains) => {
        let all = members(domains.map((each, at) => `${'ABCdefg'[at]}@${each}`).join(' '));
        const view = { mode: 'embedded', minVoters: 1, leader: nodeId('A'), ledMs: 500, applicants: [] } as const;
        for (let swaps = 0; swaps < 2; swaps++) {
          const change = nextChange({ ...view, members: all });
          if (change?.type !== 'voters') break;
          expect(change.voters).toContain('A');
          expect(all.filter(({ name, isVoter }) => isVoter && change.voters.includes(name))).toHaveLength(2);
          all = all.map((member) => ({ ...member, isVoter: change.voters.includes(member.name) }));
        }
        expect(nextChange({ ...view, members: all })).toBeUndefined();
        const voters = all.filter(({ isVoter }) => isVoter).map(({ failureDomain }) => failureDomain!);
        expect(count(voters)).toEqual(count(domains).map((possible) => Math.min(possible, 3)));
      }),
    );
  });

  test.each([
    ['A@1 B@2 C@3 d@1:silent', []],
    ['A@x/1 B@x/2 C@x/3', []],
    ['A B C', []],
    ['A@1', []],
    ['A@1 B@2', []],
    ['A@1 B@1', ['a quorum of the voters runs on "1"']],
    ['A B C:quiet', []],
    ['A B C:silent', ['voter C does not respond']],
    ['A B C:full', ['the disk of voter C is full']],
    ['A:stalled B C d', ['the leader A does not complete writes']],
    ['A B C:stalled', ['the disk of voter C does not complete writes']],
    ['A@x/1 B@x/2 C@x/2', ['a quorum of the voters runs on "x/2"']],
  ])(
    'the leader warns if one more failure would stop an embedded cluster (members %s, voters in capitals; warnings: %j)',
    (text, expected) => {
      expect(voterWarnings(members(text), nodeId('A')).map(({ message }) => message.split(',')[0])).toEqual(expected);
    },
  );

  test.each([
    ['A@1 B@2 C@2', 'If another node has room for a pod, run `delete B`'],
    ['A@1 B@2 C@1', 'If another node has room for a pod, run `delete C`'],
    ['A@1:quiet B@2 C@2', 'Run instances on three or more machines'],
  ])('two voters on one node get a pod to delete only while all voters are well (members %s)', (text, advice) => {
    const warnings = voterWarnings(members(text), nodeId('A'), (name) =>
      name === 'A' ? undefined : `delete ${name}`,
    ).map(({ message }) => message);
    expect(warnings.map((warning) => warning.split('. ')[1])).toEqual([advice]);
  });

  test('the autopilot adds no member beyond 32, so that crash-looping instances cannot grow the cluster without bound', () => {
    const crashed = Array.from({ length: 29 }, (_, at) => `x${at}:silent`).join(' ');
    const view = { leader: nodeId('A'), members: members(`A B C ${crashed}`), applicants: applying('y') };
    expect(nextChange({ mode: 'embedded', minVoters: 1, ledMs: 500, ...view })).toBeUndefined();
  });
});

describe('a standalone cluster that lists A, B and C or c', () => {
  test.each([
    ['A B C:gone', '', 'nothing'],
    ['A B C:quiet', 'C', 'nothing'],
    ['A B C:silent', 'C', 'remove C'],
    ['A B', '', 'nothing'],
    ['A B', 'c', 'add c'],
    ['A B c:behind', '', 'nothing'],
    ['A B c', '', 'voters A B c'],
    ['A B C d', '', 'nothing'],
  ])(
    'with --autopilot, the leader chooses the next step in replacing a member that lost its data (members %s, voters in capitals; lost: "%s"; step: %s)',
    (text, empty, expected) => {
      const view = {
        mode: 'listed',
        risksBootstrap: () => false,
        members: members(text),
        listed: names('A B C c'),
        empty: names(empty),
      } as const;
      expect(shown(nextChange({ ...view, isEnabled: true }))).toBe(expected);
      expect(nextChange({ ...view, isEnabled: false })).toBeUndefined();
    },
  );
});

test('instances that wait to join count toward the limit of 32 members', () => {
  const crashed = members(Array.from({ length: 31 }, (_, at) => `x${at}:silent`).join(' '));
  const applicant = { name: nodeId('z'), startedMs: 0 };
  expect([[], applying('y')].map((ahead) => hasRoomFor(applicant, ahead, crashed))).toEqual([true, false]);
});

test.each([
  ['B A C:overdue', 'voters A'],
  ['d e f g h A B C p q r', 'remove h'],
])(
  'automatic membership management keeps the leader, and then other voters, in preference to older members (members %s; expected change: %s)',
  (text, expected) => {
    const view = { mode: 'embedded', minVoters: 1, leader: nodeId('A'), ledMs: 500, applicants: [] } as const;
    for (const order of [members(text), members(text).toReversed()])
      expect(shown(nextChange({ ...view, members: order }))).toBe(expected);
  },
);

test.each([
  ['A B C:overdue', 'nothing', true],
  ['A B C:restarting', 'nothing', false],
  ['A B C:crashed', 'nothing', false],
  ['A B:late C:overdue', 'nothing', false],
  ['A B C:overdue d', 'voters A B d', false],
  ['A B:overdue C:overdue', 'voters A', false],
  ['A B:overdue C:restarting', 'voters A', false],
  ['A B C:retired', 'voters A', false],
])('without minVoters, the members %s change by: %s (C may stop: %s)', (text, expected, mayStop) => {
  const view = { mode: 'embedded', minVoters: undefined, leader: nodeId('A'), ledMs: 500, applicants: [] } as const;
  expect(shown(nextChange({ ...view, members: members(text) }))).toBe(expected);
  expect(isKept({ ...view, members: members(text) }, nodeId('C'))).toBe(mayStop);
});

test('the autopilot of a standalone cluster makes no change that risks a second bootstrap', () => {
  for (const [text, empty] of [
    ['A B c', ''],
    ['A B C:silent', 'C'],
  ] as const) {
    const view = { mode: 'listed', members: members(text), listed: names('A B C c'), empty: names(empty) } as const;
    const changeIf = (isRisk: boolean) => nextChange({ ...view, isEnabled: true, risksBootstrap: () => isRisk });
    expect([changeIf(false), changeIf(true)]).toEqual([expect.anything(), undefined]);
  }
});

describe('minVoters: 3, with A as the leader', () => {
  const viewOf = (text: string, applicants = '', ledMs = 500) =>
    ({
      mode: 'embedded',
      leader: nodeId('A'),
      ledMs,
      members: members(text),
      applicants: applying(applicants),
      minVoters: 3,
    }) as const;

  test.each([
    ['A B C:leaving', 'nothing', false],
    ['A B C:overdue', 'nothing', true],
    ['A B:gone C:overdue', 'nothing', true],
    ['A:overdue B:overdue C:overdue', 'nothing', true],
    ['A B C:overdue d', 'voters A B d', false],
    ['A B C:overdue d:behind', 'nothing', false],
    ['A B C:overdue d:silent', 'nothing', true],
    ['A B C:overdue d:leaving', 'remove d', false],
    ['A B:behind C:leaving d', 'voters A C d', false],
    ['A:leaving B:quiet C:leaving d', 'voters A C d', false],
    ['A:overdue B:overdue C:overdue d e', 'voters A d e', false],
    ['A:overdue B:overdue C:overdue d e f:late', 'voters d e f', false],
    ['A:overdue B:overdue C:overdue d e f:later g:late', 'voters d e g', false],
    ['A:overdue B:overdue C:late d e', 'voters C d e', false],
    ['A:overdue B:overdue C:overdue d e f:behind', 'voters A d e', false],
    ['A:overdue B:overdue C:overdue d e f:lateLeaver', 'voters A d e', false],
    ['A:overdue B:overdue C:overdue d e:late f:late', 'voters A B d', false],
    ['A B C:overdue d:late', 'nothing', false],
    ['A B:quiet C d', 'nothing', false],
    ['A:overdue b', 'voters b', false],
    ['A:overdue', 'nothing', false],
    ['A:full B:full C:full d', 'voters d', false],
  ])('the members %s lead to: %s, and a leaver may stop with its vote: %s', (text, change, mayStop) => {
    const view = viewOf(text);
    expect([shown(nextChange(view)), view.members.some(({ name }) => isKept(view, name))]).toEqual([change, mayStop]);
  });

  test('a leaver waits for an applicant, and for the first decision of a new leader', () => {
    for (const view of [viewOf('A B C:overdue', 'x'), viewOf('A B C:overdue', '', 499)])
      expect(isKept(view, nodeId('C'))).toBe(false);
  });

  test('three voters stay three while the leader has room on its disk', async () => {
    const others = fc.array(fc.constantFrom('', ...Object.keys(STATES)), { minLength: 2, maxLength: 6 });
    await fc.assert(
      fc.property(fc.constantFrom('', 'leaving', 'overdue'), others, (own, states) => {
        const change = nextChange(viewOf([own, ...states].map((state, at) => `${'ABCdefg'[at]}:${state}`).join(' ')));
        expect(change?.type === 'voters' ? new Set(change.voters).size : 3).toBe(3);
      }),
    );
  });
});

describe('a cluster that was full lately, with A as the leader', () => {
  const viewOf = (all: MemberView[], applicants: MemberView[] = []) =>
    ({
      mode: 'embedded',
      minVoters: 1,
      leader: nodeId('A'),
      ledMs: 10_000,
      wasFull: true,
      members: all,
      applicants,
    }) as const;

  test.each([
    ['A B C:leaving d', 'nothing'],
    ['A B C:overdue d e f', 'voters A B d'],
    ['A B C:overdue d:applying e', 'voters A B e'],
    ['A B C:overdue d:applying', 'voters A B d'],
    ['A B C d e f g h i j k:applying', 'nothing'],
    ['d:applying A B C', 'nothing'],
    ['A B C:hurried d', 'voters A B d'],
    ['A B:silent C:leaving d e', 'voters A d e'],
    ['A B:overdue C:overdue', 'voters A'],
    ['A B C d e f g h x i j', 'add x'],
    ['A B C d e f g x h i j', 'nothing'],
    ['A B C d e f g h i j k:behind', 'nothing'],
    ['A B C d:behind e:behind f:behind x', 'nothing'],
    ['A B C d:stuck e:behind f:behind x', 'add x'],
    ['A B C d:silent e:behind f:behind x', 'add x'],
    ['d e f g A B C', 'voters A B d'],
    ['B e C g A h i', 'voters A B e'],
    ['B e f g A h C', 'voters A B e'],
    ['B C f g A h i', 'nothing'],
    ['d@1 e@3 f@1 g@1 A@1 B@2 C@3', 'voters A B e'],
    ['B@2 d@1 e@1 f@1 g@1 A@1 C@3', 'voters B C d'],
    ['d e f g:leaving A B C', 'remove g'],
  ])('the instances %s, of which x is an applicant, lead to: %s', (text, expected) => {
    const all = members(text);
    const view = viewOf(
      all.filter(({ name }) => name !== 'x'),
      all.filter(({ name }) => name === 'x'),
    );
    expect(shown(nextChange(view))).toBe(expected);
  });

  test('with minVoters: 3, a leaver waits 3 s for spare instances', () => {
    const mayStop = (text: string) => isKept({ ...viewOf(members(text)), minVoters: 3 }, nodeId('C'));
    expect(['A B C:overdue', 'A B C:waited'].map(mayStop)).toEqual([false, true]);
  });

  test('a cluster that was not full moves no vote for its age, and admits a fourth learner during three copies', () => {
    const changesIf = (wasFull: boolean) =>
      [viewOf(members('A d B C')), viewOf(members('A B C d:behind e:behind f:behind'), members('x'))].map((view) =>
        shown(nextChange({ ...view, wasFull })),
      );
    expect(changesIf(true)).toEqual(['voters A B d', 'nothing']);
    expect(changesIf(false)).toEqual(['nothing', 'add x']);
  });

  test('a new leader returns no vote to older members, which may be leavers that have not reached it yet', () => {
    expect(nextChange({ ...viewOf(members('d e f g A B C')), ledMs: 9999 })).toBeUndefined();
  });

  test('a surplus instance awaits the copies of three newer ones', () => {
    const awaits = (text: string) => awaitsCopies({ name: nodeId('x'), startedMs: 6000 }, members(text));
    expect(['A B C d e f:behind', 'A B C d e f:applying', 'A B C d e f'].map(awaits)).toEqual([true, true, false]);
  });

  test('with any clocks and failure domains, the changes end, and the three newest instances are members', async () => {
    const instance = fc.record({
      startedMs: fc.nat(20).map((steps) => 700 * steps),
      failureDomain: fc.constantFrom(undefined, 'x/1', 'x/1', 'x/1', 'x/2', 'y/3', 'z/4'),
    });
    const newest = (some: MemberView[]) =>
      some
        .map(({ startedMs }) => startedMs)
        .sort((a, b) => b - a)
        .slice(0, 3);
    await fc.assert(
      fc.property(fc.array(instance, { minLength: 16, maxLength: 16 }), (drawn) => {
        const all = members('A B C d e f g h i j k l m n o p').map((member, at) => ({ ...member, ...drawn[at] }));
        let seated = all.slice(0, 3);
        for (let changes = 0; ; changes++) {
          const change = nextChange(
            viewOf(
              seated,
              all.filter((each) => !seated.includes(each)),
            ),
          );
          if (change === undefined) break;
          expect(changes).toBeLessThan(50);
          if (change.type === 'voters') for (const each of seated) each.isVoter = change.voters.includes(each.name);
          else
            seated = all.filter((each) => (each.name === change.name ? change.type === 'add' : seated.includes(each)));
        }
        expect([seated.length, newest(seated)]).toEqual([10, newest(all)]);
      }),
    );
  });
});
