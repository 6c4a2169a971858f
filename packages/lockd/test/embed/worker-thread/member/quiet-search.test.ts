import { expect, test } from 'vitest';
import type { ProbeResults } from '../../../../src/embed/discovery/prober.ts';
import {
  backsOff,
  type Leads,
  leadsAfter,
  NO_LEADS,
  quietPlan,
} from '../../../../src/embed/worker-thread/member/quiet-search.ts';
import { clientOf, report, voter } from '../../kubernetes/examples.ts';

const failed = (client: string, isRefused = false) => ({ client, reason: 'why', isRefused });

test('only a fleet of more than 10 backs off, after 10 s', () => {
  expect([backsOff(10, 10_000), backsOff(11, 9999), backsOff(11, 10_000)]).toEqual([false, false, true]);
});

test.each<[string, Partial<Leads>, Partial<ProbeResults>, Partial<Leads>]>([
  [
    'the current address of a voter',
    {},
    { reports: [voter('b', 0, { client: 'moved' })] },
    { voters: [clientOf('a'), 'moved', clientOf('c')] },
  ],
  ['voters that nobody has named again', { voters: ['v'] }, {}, { voters: ['v'] }],
  ['no address as new at first', {}, { discovered: ['x'] }, { added: [] }],
  [
    'new addresses until they answer or go',
    { discovered: ['x'], added: ['gone'] },
    { discovered: ['x', 'y', 'z', clientOf('own')], answered: ['y'] },
    { added: ['z'] },
  ],
  [
    'listed addresses that stay silent',
    { failures: [failed('x'), failed('y'), failed('gone')] },
    { discovered: ['x', 'y', 'z'], answered: ['y'], unreachable: [failed('z', true)] },
    { failures: [failed('x')] },
  ],
])('a search remembers %s', (_, previous, found, leads) => {
  const probe = { discovered: [], answered: [], unreachable: [], reports: [], ...found } as ProbeResults;
  expect(leadsAfter({ ...NO_LEADS, ...previous }, report('own'), probe)).toMatchObject(leads);
});

test.each<[string, Partial<Leads>, string[]]>([
  ['a second voter now and then', { voters: ['v', 'w'], answered: ['v'] }, ['v', 'v,w', 'v']],
  [
    'the voter that failed longest ago, if none answers',
    { voters: ['v', 'w'], failures: [failed('w'), failed('v')] },
    ['w', 'w', 'w'],
  ],
  ['a silent address, if it knows no voter', { failures: [failed('x')] }, ['', 'x', '']],
])('a quiet search asks %s, and every fourth time a random address', (_, leads, asked) => {
  const plans = [1, 2, 3, 4].map((probes) => quietPlan({ ...NO_LEADS, ...leads, probes }, []));
  expect(plans.map(({ known, sampleSize }) => (sampleSize === 1 ? 'random' : known.join()))).toEqual([
    ...asked,
    'random',
  ]);
});
