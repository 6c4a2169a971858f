import type { StatusRow } from './status.ts';

/** Names the members without a vote. After `lockd recover` these are all but one. Returns undefined if there are none. */
export function describeLearners(nodes: readonly StatusRow[]): string | undefined {
  const learners = nodes.filter(({ role }) => role === 'learner').map(({ name }) => name);
  const [first] = learners;
  if (first === undefined) return undefined;
  const others = nodes.filter(({ name }) => !learners.includes(name));
  const dependence = others.length === 1 ? `, so nothing is granted without ${others[0]?.name}` : '';
  return `${learners.join(', ')} ${learners.length === 1 ? 'has' : 'have'} no vote${dependence}. Give one with: lockd member promote ${first} --wait`;
}
