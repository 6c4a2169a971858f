import { waitFor } from '@lockd/testkit';
import { askAdmin } from '@lockd/testkit/raw-client';
import { monotonicNs, sleep } from '../clock.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { canIdentifyDialers } from '../cluster/dialer.ts';
import type { Random } from '../random.ts';
import { type Fault, type FaultContext, type FaultOutcome, LEADER_WITHIN_MS, NOBODY_LEADS } from './fault.ts';

/** Another fault may have paused the node. */
const ADMIN_TIMEOUT_MS = 20_000;

/** How long one change of members may take, with everything that it waits for. */
const STEP_WITHIN_MS = 20_000;

/** Thrown if a step of a membership fault fails. The fault then ends early, and the original members are restored. */
class StepFailed extends Error {
  override readonly name = 'StepFailed';
}

/**
 * Adds, promotes and removes cluster members as an operator would, and verifies that the voters have applied each
 * change.
 */
class Membership {
  readonly #cluster: Cluster;
  readonly #startNs = monotonicNs();
  readonly steps: string[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async add(name: string): Promise<void> {
    await this.#ask('member-add', { name, peer: this.#cluster.peerProxy(name) });
    await this.#committed(`${name} added`, { [name]: 'learner' });
  }

  async promote(name: string): Promise<void> {
    await this.#ask('member-promote', { name });
    await this.#committed(`${name} promoted`, { [name]: 'voter' });
  }

  async remove(name: string): Promise<void> {
    await this.#ask('member-remove', { name });
    await this.#committed(`${name} removed`, { [name]: undefined });
  }

  async lead(name: string): Promise<void> {
    await this.#ask('transfer-leader', { name });
    await this.#until(`${name} leads`, () => this.#cluster.leader()?.name === name);
  }

  async role(name: string, role: string): Promise<void> {
    await this.#until(`${name} is ${role}`, () => this.#cluster.status(name)?.role === role);
  }

  /**
   * Retries the admin request until it succeeds. It may be refused while there is no leader or a learner is catching
   * up.
   */
  async #ask(op: string, args: Readonly<Record<string, unknown>>): Promise<void> {
    let last = 'no answer';
    const done = await waitFor(
      async () => {
        const node = this.#cluster.leader()?.name ?? this.#cluster.followers()[0];
        if (node === undefined) return undefined;
        const answer = await askAdmin(this.#cluster.clientUrl(node), op, args, ADMIN_TIMEOUT_MS);
        if (answer?.ok === true) return true;
        last = answer?.reason ?? 'no answer';
        // Count "unknown member" as a successful removal: an earlier attempt may have removed the member, and only its
        // response was lost.
        return last === 'unknown-member' && op === 'member-remove';
      },
      STEP_WITHIN_MS,
      50,
    );
    if (done !== true) throw new StepFailed(`${op} ${String(args['name'])}: ${last}`);
  }

  /** Waits until a majority of the initial members have applied a configuration with these roles. */
  async #committed(what: string, roles: Readonly<Record<string, string | undefined>>): Promise<void> {
    const { names } = this.#cluster;
    await this.#until(what, () => {
      const agreeing = names.filter((name) => {
        const members = this.#cluster.status(name)?.members;
        return (
          members !== undefined &&
          Object.entries(roles).every(
            ([member, role]) => members.find((candidate) => candidate.name === member)?.role === role,
          )
        );
      });
      return agreeing.length * 2 > names.length;
    });
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    const held = await waitFor(holds, STEP_WITHIN_MS, 20);
    if (held !== true) throw new StepFailed(`it never came that ${what}`);
    this.steps.push(`${what} after ${((monotonicNs() - this.#startNs) / 1e6).toFixed(0)} ms`);
  }
}

/** Makes every initial member a voter again, and removes the spare node. */
async function restore(cluster: Cluster): Promise<void> {
  const spare = cluster.spare.spec.name;
  const membership = new Membership(cluster);
  const rolesSeen = async (): Promise<ReadonlyMap<string, string>> => {
    const members = await waitFor(async () => {
      const leader = cluster.leader()?.name;
      if (leader === undefined) return undefined;
      const answer = await askAdmin(cluster.clientUrl(leader), 'member-list', {}, ADMIN_TIMEOUT_MS);
      return answer?.ok === true
        ? (answer['members'] as readonly { readonly name: string; readonly role: string }[])
        : undefined;
    }, LEADER_WITHIN_MS);
    return new Map(members?.map(({ name, role }) => [name, role]));
  };
  if (cluster.spare.state === 'stopped') cluster.spare.resume();
  let roles = await rolesSeen();
  if (roles.has(spare)) await membership.remove(spare);
  await cluster.stopSpare();
  for (const name of cluster.names) {
    if (cluster.node(name).state === 'dead') await cluster.node(name).start();
    if (!roles.has(name)) {
      // A removed node cannot rejoin with its old data directory, so wipe the directory first.
      if (cluster.status(name)?.role === 'removed') {
        await cluster.node(name).terminate();
        cluster.wipe(name);
        await cluster.node(name).start();
      }
      await membership.add(name);
    }
  }
  roles = await rolesSeen();
  for (const name of cluster.names) if (roles.get(name) !== 'voter') await membership.promote(name);
}

async function change(
  cluster: Cluster,
  target: string,
  act: (membership: Membership) => Promise<void>,
): Promise<FaultOutcome> {
  const membership = new Membership(cluster);
  let failed: string | undefined;
  try {
    await act(membership);
  } catch (error) {
    if (!(error instanceof StepFailed)) throw error;
    failed = error.message;
  } finally {
    if (failed !== undefined) await restore(cluster);
  }
  return {
    target,
    worked: failed === undefined,
    evidence: `${failed === undefined ? '' : `${failed}; before that: `}${membership.steps.join(', ')}`,
  };
}

const unavailable = (): string | undefined =>
  canIdentifyDialers() ? undefined : 'without /proc, the node that dials an address from the log cannot be identified';

const memberChurn: Fault = {
  kind: 'member-churn',
  track: 'server',
  only: 'standalone',
  what: 'a node is added as a learner, promoted, sometimes made to lead, and removed again',
  unavailable,
  async run({ cluster, signal }: FaultContext, random: Random) {
    await cluster.waitForLeader(LEADER_WITHIN_MS);
    const { name } = cluster.spare.spec;
    const outcome = await change(cluster, name, async (membership) => {
      await membership.add(name);
      await cluster.startSpare();
      await membership.role(name, 'learner');
      await membership.promote(name);
      if (random.chance(0.5)) await membership.lead(name);
      await sleep(random.between(0, 400), signal);
      await membership.remove(name);
      await membership.role(name, 'removed');
    });
    await cluster.stopSpare();
    return outcome;
  },
};

const memberReplace: Fault = {
  kind: 'member-replace',
  track: 'server',
  only: 'standalone',
  what: "a member leaves (the leader in good order, or a follower by kill -9), loses its disk, and comes back through the others' log",
  unavailable,
  async run({ cluster }: FaultContext, random: Random) {
    const leader = await cluster.waitForLeader(LEADER_WITHIN_MS);
    if (leader === undefined) return NOBODY_LEADS;
    const target = random.chance(0.5) ? leader : random.pick(cluster.followers());
    const node = cluster.node(target);
    return change(cluster, target, async (membership) => {
      if (target === leader) {
        await membership.remove(target);
        await membership.role(target, 'removed');
        await node.terminate();
        cluster.wipe(target);
        await node.start();
      } else {
        await node.kill();
        cluster.wipe(target);
        await node.start();
        // The wiped node has lost its votes and entries, so it must not participate under its old name.
        await membership.role(target, 'joining');
        await membership.remove(target);
      }
      await membership.add(target);
      await membership.role(target, 'learner');
      await membership.promote(target);
      await membership.role(target, 'follower');
    });
  },
};

export const MEMBERSHIP_FAULTS: readonly Fault[] = [memberChurn, memberReplace];
