import type { RaftStatus } from '@lockd/raft';
import type { NodeCondition } from '@lockd/raft/node';
import type { NodeParts } from './node-parts.ts';

/**
 * One turn of a node, at the end of a turn of the event loop in which something called `turns.wake`. By then the sockets
 * have been read, so everything that arrived together is proposed, written, sent and answered together.
 *
 * The order matters for speed, because each step takes along what the steps before it have brought. It also matters for
 * leases: a renewal or release that arrived in time goes into the log before the end of its session does.
 */
export function turn(node: NodeParts): void {
  const { turns, driver, gateway, leaseDriver, transport } = node;

  // Into the log: what clients have sent, and then the ends of leases that have run out.
  gateway.propose();
  leaseDriver.proposeExpiries();
  turns.begun();

  // Raft steps, sends its messages, begins its write, and applies what is committed. The lock table tells the gateway's
  // sessions what their clients must hear.
  const { conditions, areMembersChanged, status, confirmed, isDiskStalled } = driver.turn();

  // Who the others are, and who leads. Leases and commands depend on it.
  if (areMembersChanged) node.addresses.refresh();
  for (const { condition, reason } of conditions) follow(node, condition, reason);
  if (status !== undefined) followLeader(node, status);
  if (isDiskStalled !== undefined) node.conditionLog.logDisk(isDiskStalled);

  // Out to the clients: renewals and reads that a round of heartbeats has confirmed, and the answers of this turn.
  if (confirmed !== undefined) gateway.onReadsConfirmed(confirmed);
  gateway.answer();

  // What a leader does now and then. Each of these proposes entries for the next turn. Nodes that could not read them
  // are cut off first.
  transport.requireLevel(node.levels.requiredLevel);
  node.levels.tick();
  node.comparison.tick();
  node.timeKeeper.look();
  node.deadlocks.look();

  // The next deadline, and out to the other nodes.
  leaseDriver.arm();
  transport.flush();
}

/** Acts on a change of role, term, leader or members. */
export function followLeader(node: NodeParts, status: RaftStatus): void {
  // The lease manager comes first, because the gateway's renewals ask it.
  node.leaseDriver.onStatus(status);
  node.addresses.refresh();
  node.gateway.onStatus(status);
  node.diskHandover.look();
  node.roleLog.say(status);
}

function follow(node: NodeParts, condition: NodeCondition, reason: string | undefined): void {
  const { health, environment } = node;
  node.conditionLog.say(condition, reason === undefined ? undefined : health.withRemedy(condition, reason));
  if (condition === 'joining') node.guard.probeIfPending();
  else if (condition !== 'serving') {
    // Clients that stay connected here would wait for answers that never come.
    node.gateway.disconnectAll(condition);
    node.diskHandover.look();
  }
  // While an operator replaces this member, the others must not take its old directory for the new one.
  if (condition === 'damaged' || condition === 'quarantined' || condition === 'stopped')
    node.transport.stop('this node takes no part any more');
  if (condition === 'stopped' && !health.isStopping) environment.onFatal(reason ?? 'the node stopped');
}
