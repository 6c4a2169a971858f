import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type Placement, type Plan, planOf } from '../../../src/coordination/spread/plan.ts';

/** For each item, its holder and then its waiters. */
type Locks = readonly (readonly number[])[];

interface State {
  readonly members: readonly number[];
  readonly locks: Locks;
}

const STRANGER = 99;

function statesWith(maxSessions: number): fc.Arbitrary<State> {
  return fc.integer({ min: 1, max: 7 }).chain((count) => {
    const members = Array.from({ length: count }, (_, at) => count - at);
    // A few members hold most items, as after a cold start.
    const session = fc.oneof(fc.constantFrom(1, STRANGER), fc.constantFrom(...members));
    const locks = fc.array(fc.array(session, { maxLength: maxSessions }), { maxLength: 40, size: 'max' });
    return fc.record({ members: fc.constant(members), locks });
  });
}

const anyState = statesWith(3);
const withoutWaiters = statesWith(1);

function plan({ members, locks }: State): Plan {
  return planOf({ members, items: locks.map((_, at) => `${at}`), sessionsOf: (item) => locks[Number(item)] ?? [] });
}

function placementsOf(state: State): Placement[] {
  const { placements } = plan(state);
  return state.locks.map((_, at) => placements.get(`${at}`) as Placement);
}

const destinationOf = (placement: Placement): number => (placement.type === 'kept' ? placement.owner : placement.taker);

/** Carries out one step for the chosen items, as their members do. */
function advance(state: State, isChosen: (at: number) => boolean = () => true): State {
  const locks = placementsOf(state).map((placement, at) => {
    const sessions = state.locks[at] as readonly number[];
    if (!isChosen(at)) return sessions;
    if (placement.type === 'free' || placement.type === 'wanted') return [...sessions, placement.taker];
    return [destinationOf(placement)];
  });
  return { ...state, locks };
}

function loadsOf({ members }: State, owners: readonly (number | undefined)[]): number[] {
  return members.map((member) => owners.filter((owner) => owner === member).length);
}

describe('the plan of a spread', () => {
  test('places every item with a member, and plans shares that differ by at most one', async () => {
    await fc.assert(
      fc.property(anyState, (state) => {
        expect(placementsOf(state).filter((each) => !state.members.includes(destinationOf(each)))).toEqual([]);
        const shares = [...plan(state).shares.values()];
        expect(shares.reduce((sum, share) => sum + share)).toBe(state.locks.length);
        expect(Math.max(...shares) - Math.min(...shares)).toBeLessThanOrEqual(1);
      }),
    );
  });

  test('reaches these shares within three steps from any state, and then changes nothing', async () => {
    await fc.assert(
      fc.property(anyState, (state) => {
        const settled = placementsOf(advance(advance(advance(state))));
        expect(settled.filter(({ type }) => type !== 'kept')).toEqual([]);
        expect(loadsOf(state, settled.map(destinationOf))).toEqual(
          state.members.map((member) => plan(state).shares.get(member)),
        );
      }),
    );
  });

  test('moves no more items than balance needs', async () => {
    await fc.assert(
      fc.property(withoutWaiters, (state) => {
        const { members, locks } = state;
        const loads = loadsOf(
          state,
          locks.map(([holder]) => holder),
        ).sort((a, b) => b - a);
        // The fewest items move if the largest loads get the larger shares.
        const surpluses = loads.map((load, rank) => load - Math.ceil((locks.length - rank) / members.length));
        const needed = surpluses.reduce((sum, surplus) => sum + Math.max(0, surplus), 0);
        expect(placementsOf(state).filter(({ type }) => type === 'wanted')).toHaveLength(needed);
      }),
    );
  });

  test('stays the same while any parts of it are carried out, so members that read at different times agree', async () => {
    const choices = fc.array(fc.array(fc.boolean(), { minLength: 40, maxLength: 40 }), { maxLength: 3 });
    await fc.assert(
      fc.property(withoutWaiters, choices, (state, steps) => {
        const later = steps.reduce((each, isChosen) => advance(each, (at) => isChosen[at] === true), state);
        expect(placementsOf(later).map(destinationOf)).toEqual(placementsOf(state).map(destinationOf));
      }),
    );
  });

  test('hands an item to a waiter only if that improves the balance', () => {
    const members = [2, 1];
    expect(placementsOf({ members, locks: [[1, 2], [1], [2]] })[0]).toEqual({ type: 'kept', owner: 1 });
    expect(placementsOf({ members, locks: [[1, 2], [1], [1]] })[0]).toEqual({ type: 'moving', owner: 1, taker: 2 });
  });

  test('counts an item for the first member that waits behind a holder who is none', () => {
    expect(placementsOf({ members: [2, 1], locks: [[STRANGER, 1], [STRANGER]] })).toEqual([
      { type: 'kept', owner: 1 },
      { type: 'free', taker: 2 },
    ]);
  });
});
