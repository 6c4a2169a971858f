import { hasQuorum, isComplete, isReadyTooEarly, keyOf, type Model, type State } from './model.ts';

const MAX_STATES = 500_000;

interface Visit {
  readonly state: State;
  readonly from: Visit | undefined;
  readonly what: string;
  readonly successors: Visit[];
  predecessors: number;
}

/**
 * Visits every state, breadth first, and returns their number. Throws with the shortest sequence of steps that loses
 * the quorum, reports readiness too early, gets stuck, or reaches a loop.
 */
export function search(model: Model): number {
  const visits = new Map<string, Visit>();
  const reach = (state: State, from: Visit | undefined, what: string): Visit => {
    const key = keyOf(state);
    const visit = visits.get(key) ?? { state, from, what, successors: [], predecessors: 0 };
    visits.set(key, visit);
    return visit;
  };
  for (const state of model.initialStates()) {
    const roles = state.instances.map(({ name, role, leads }) => `${name}: ${leads ? 'leader' : role}`);
    reach(state, undefined, roles.sort().join(', '));
  }
  // A map's iterator also yields the entries that are added meanwhile.
  for (const visit of visits.values()) {
    if (visits.size > MAX_STATES) throw new Error(`the model has more than ${MAX_STATES} states`);
    if (!hasQuorum(visit.state)) throw failure('the quorum is lost', visit);
    const steps = model.stepsFrom(visit.state);
    if (steps.every(({ pace }) => pace === 'crash') && !isComplete(visit.state))
      throw failure('the rollout is stuck', visit);
    for (const { next, what } of steps) {
      const state = next();
      if (isReadyTooEarly(visit.state, state)) throw failure('an instance is ready too early', { from: visit, what });
      const successor = reach(state, visit, what);
      successor.predecessors += 1;
      visit.successors.push(successor);
    }
  }
  const looping = afterLoop([...visits.values()]);
  if (looping !== undefined) throw failure('the members can change without end', looping);
  return visits.size;
}

/** Returns the first state that a topological sort cannot place. */
function afterLoop(visits: readonly Visit[]): Visit | undefined {
  const placed = visits.filter(({ predecessors }) => predecessors === 0);
  for (const { successors } of placed)
    for (const successor of successors) {
      successor.predecessors -= 1;
      if (successor.predecessors === 0) placed.push(successor);
    }
  return visits.find(({ predecessors }) => predecessors > 0);
}

function failure(problem: string, last: Pick<Visit, 'from' | 'what'>): Error {
  const steps: string[] = [];
  for (let visit: typeof last | undefined = last; visit !== undefined; visit = visit.from) steps.unshift(visit.what);
  return new Error(`${problem}:\n  ${steps.join('\n  ')}`);
}
