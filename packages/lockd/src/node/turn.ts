import type { RaftStatus } from '@lockd/raft';
import { leadsAlone, type NodeCondition } from '@lockd/raft/node';
import type { NodeParts } from './node-parts.ts';

/**
 * One iteration of the node's main loop, called a turn. It runs at the end of each event loop iteration in which
 * something called `turns.wake`. The sockets have been read by then, so everything that arrived together is proposed,
 * written, sent and answered together.
 *
 * The order matters for speed, because each step includes the output of the steps before it. It also matters for
 * leases: a renewal or release that arrived in time enters the log before the expiry of its session.
 *
 * A part is skipped if its `hasWork` is false. Running such a part must have no effect, which a simulator test checks.
 * `hasWork` reads only the part's own queue, due time or inputs, and no other code sets a flag for it.
 *
 * Heartbeats give the periodic tasks their turns. A leader without other members has none, and sets its `TurnTimer`.
 */
export function turn(node: NodeParts): void {
  const { turns, driver, requests, gateway, leaseDriver, downtime, transport, timings } = node;

  // Propose the clients' commands first, then the expiries of leases. After a restart, a single-node cluster skips both
  // until it has expired the leases that ran out while it was down.
  if (downtime === undefined || downtime.beginTurn()) {
    node.crashProber?.beginTurn();
    node.crashWatch?.beginTurn();
    requests.propose();
    leaseDriver.proposeExpiries();
  }
  turns.begun();

  // Raft steps, sends its messages, starts its write, and applies committed entries. The lock table queues responses in
  // the attached sessions.
  const beganMs = timings.beginTurn();
  const { conditions, areMembersChanged, status, confirmed, isDiskStalled, hasStalled } = driver.turn();
  timings.endTurn(driver, beganMs);

  // Handle changes of membership and leadership, on which leases and command routing depend.
  if (areMembersChanged) {
    node.addresses.refresh();
    gateway.checkGaps();
  }
  for (const { condition, reason } of conditions) follow(node, condition, reason);
  if (status !== undefined) followLeader(node, status);
  if (isDiskStalled !== undefined) node.conditionLog.logDisk(isDiskStalled, node.health.stallRemedy());
  if (areMembersChanged || conditions.length > 0 || status !== undefined || hasStalled) node.environment.onChange?.();

  // Send to clients: renewals and reads that a heartbeat round has confirmed, and this turn's responses.
  downtime?.beforeAnswers();
  if (confirmed !== undefined) requests.onReadsConfirmed(confirmed);
  requests.answer();
  gateway.flush();

  // Run the leader's periodic tasks, which propose entries for the next turn. First disconnect peers whose version is
  // too old to read those entries.
  const { levels, autopilot, comparison, timeKeeper, deadlocks } = node;
  transport.requireLevel(levels.requiredLevel);
  const nowMs = node.environment.clock.nowMs();
  const current = driver.status();
  const isReadyLeader = current.isReady;
  if (levels.hasWork(nowMs, isReadyLeader)) levels.tick();
  if (autopilot !== undefined && autopilot.hasWork(nowMs)) autopilot.tick();
  if (comparison.hasWork(nowMs, isReadyLeader)) comparison.tick();
  if (timeKeeper.hasWork(nowMs, isReadyLeader)) timeKeeper.tick();
  // After a restart, break no deadlock until the log has recorded how long the node was down. Breaking one may grant a
  // lock, and the downtime would then be deducted from that lock's new lease.
  if (downtime?.isCatchingUp !== true && deadlocks.hasWork(nowMs)) deadlocks.tick();
  node.logTrimmer?.tick(nowMs);
  node.activity.tick(requests.reads, driver.condition() === 'disk-full', nowMs);

  // Set the timer for the next lease deadline, and send to the other nodes. Skip the timer while a restarted node is
  // still accounting for its downtime: normal expiries are suspended then, so an overdue timer would fire in a loop.
  if (downtime?.isCatchingUp !== true) leaseDriver.arm();
  if (leadsAlone(current)) node.turnTimer.arm(nextTaskMs(node, nowMs), nowMs);
  transport.flush();
}

/** Returns when a leader must take its next turn if nothing wakes it. */
function nextTaskMs(node: NodeParts, nowMs: number): number {
  const { requests, autopilot, downtime, timeKeeper, deadlocks, activity } = node;
  const mayAddMember = node.embeddedMembers?.hasApplicants ?? autopilot !== undefined;
  if (requests.hasBacklog || mayAddMember) return nowMs;
  const recordMs = downtime?.dueMs(nowMs) ?? Number.POSITIVE_INFINITY;
  return Math.min(recordMs, timeKeeper.dueMs, deadlocks.dueMs, activity.history.dueMs);
}

/** Acts on a change of role, term, leader or members. */
export function followLeader(node: NodeParts, status: RaftStatus): void {
  // The lease manager comes first, because renewals depend on its state.
  node.leaseDriver.onStatus(status);
  node.addresses.refresh();
  node.requests.onStatus(status);
  node.activity.onStatus(status);
  node.diskHandover.check();
  node.autopilot?.checkSoon();
  node.roleLog.log(status);
  node.timings.onStatus(status);
  node.lockTimings.isLeader = status.role === 'leader' && status.isReady;
}

function follow(node: NodeParts, condition: NodeCondition, reason: string | undefined): void {
  const { health, environment } = node;
  node.conditionLog.log(condition, reason === undefined ? undefined : health.withRemedy(condition, reason));
  if (condition === 'joining') node.guard.probeIfPending();
  else if (condition !== 'serving') {
    // This node cannot serve clients any more. Disconnect them, or they would wait for answers that never come.
    node.gateway.disconnectAll(condition);
    node.diskHandover.check();
  }
  // Disconnect from the peers. Otherwise, when an operator replaces this member, they could mistake this node for its
  // replacement.
  if (condition === 'damaged' || condition === 'quarantined' || condition === 'stopped')
    node.transport.stop('this node has stopped serving');
  if (condition === 'stopped' && !health.isStopping) environment.onFatal(reason ?? 'the node stopped');
}
