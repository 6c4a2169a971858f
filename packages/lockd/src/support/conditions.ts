/** Creates conditions, and prepares them for `lockd status`, the dashboard and `cluster.status()`. */
import { CONDITION_EFFECTS, type Condition, type ConditionCode, type NodeStatus } from '@lockd/client/protocol';

export function condition(code: ConditionCode, message: string, credential = ''): Condition {
  return { code, effect: CONDITION_EFFECTS[code], message, ...(credential !== '' && { credential }) };
}

/** A node's own report. Versions before 0.4.0 have no conditions, which is no fault. */
export interface NodeConditions {
  readonly name: string;
  readonly conditions?: readonly Condition[] | null | undefined;
}

/** A condition, and the nodes that have it. */
export interface SharedCondition extends Condition {
  readonly nodes: readonly string[];
}

/** Returns the node itself, and the members whose conditions it has received. */
export function reportsIn(status: NodeStatus): NodeConditions[] {
  return [status, ...(status.memberViews ?? []).filter(({ name }) => name !== status.name)];
}

/** Merges the equal conditions of several nodes. */
export function sharedConditions(reports: readonly NodeConditions[]): SharedCondition[] {
  const byMessage = new Map<string, SharedCondition>();
  for (const { name, conditions } of reports)
    for (const each of conditions ?? []) {
      const nodes = new Set(byMessage.get(each.message)?.nodes).add(name);
      byMessage.set(each.message, { ...each, nodes: [...nodes].sort() });
    }
  return [...byMessage.values()];
}

export function conditionText({ nodes, message }: SharedCondition): string {
  return `${nodes.join(', ')}: ${message}`;
}

/** Returns the warnings for `cluster.status()`: the node's own, and what else is wrong with it or another member, except for `reason`. */
export function instanceWarnings(status: NodeStatus | null, reason?: string): string[] {
  if (status === null) return [];
  const { warnings = [] } = status;
  // Members join and elect leaders in every deploy. `state` reports it if this process is affected.
  const lasting = sharedConditions(reportsIn(status)).filter(
    ({ code, message }) =>
      !['not-serving', 'no-leader', 'connectivity'].includes(code) && message !== reason && !warnings.includes(message),
  );
  return [...warnings, ...lasting.map(conditionText)];
}
