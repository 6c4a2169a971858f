import { printableJson, withoutSecrets } from '@lockd/client/portable';
import type { AdminAnswer } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';
import { clientUrlProblem, hostPortProblem } from '../config/addresses.ts';
import { isNodeName, NODE_NAME_RULE } from '../config/config.ts';
import { type AppSender, type GatewayPayload, payloadContent } from '../peers/app-payload.ts';
import type { Clock } from '../support/clock.ts';
import {
  ASK_LEADER,
  type Cluster,
  OPERATION_LIMITS,
  type Operation,
  type OperationArguments,
  refused,
  type Step,
} from './admin-operation.ts';
import { AddMember, PromoteMember, RemoveMember } from './change-members.ts';
import { FinishUpgrade } from './finish-upgrade.ts';
import { ListMembers } from './list-members.ts';
import { TransferLeader } from './transfer-leader.ts';

export interface OperationsDependencies {
  readonly clock: Clock;
  readonly cluster: Cluster;
  readonly peers: AppSender;
  /** Answers requests about backups. Returns undefined for all others. */
  readonly backups: { request(op: string, args: Arguments): Promise<AdminAnswer> | undefined };
}

type Arguments = Readonly<Record<string, unknown>>;
type KnownArguments = Omit<OperationArguments, 'isRepeated'>;

/** Answer to a forwarded request if this node is not the leader. The sender retries with the next leader. */
interface AskAgain {
  readonly askLeader: true;
}

interface ClientConnection {
  readonly isClosed: boolean;
}

/** An unanswered admin request that this node has received, from a client or from another node. */
interface Pending {
  readonly op: string;
  readonly args: KnownArguments;
  readonly deadlineMs: number;
  readonly answer: (answer: AdminAnswer | AskAgain) => void;
  /** Undefined if the request came from another node. Only a client's requests are forwarded to the leader. */
  readonly connection: ClientConnection | undefined;
  operation: Operation | undefined;
  /** The leader that the request was forwarded to, and the ID of the forwarded message. */
  asked: { readonly leader: NodeId; readonly id: number } | undefined;
  isRepeated: boolean;
}

/**
 * Handles admin requests, on every node. The leader executes them, and other nodes forward them to the leader. Every
 * operation is idempotent, so a request is forwarded again if the leader changes, unless its client has left.
 */
export class Operations {
  readonly #dependencies: OperationsDependencies;
  #pending: Pending[] = [];
  #nextId = 1;
  #cancelTimer: (() => void) | undefined;

  constructor(dependencies: OperationsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Handles a request from a client of this node. Calls `answer` once. */
  request(op: string, args: Arguments, connection: ClientConnection, answer: (answer: AdminAnswer) => void): void {
    const backup = this.#dependencies.backups.request(op, args);
    if (backup !== undefined) void backup.then(answer);
    else this.#add(op, args, (result) => answer(result as AdminAnswer), connection);
  }

  onPayload(from: NodeId, payload: Extract<GatewayPayload, { readonly json: string }>): void {
    // A valid payload is a JSON object. Anything else is ignored, and the sender's request then times out.
    const content = payloadContent(payload.json);
    if (!isMap(content)) return;
    if (payload.type === 'admin') {
      const { op, args } = content;
      if (typeof op !== 'string') return;
      const reply = (answer: AdminAnswer | AskAgain): void => {
        this.#dependencies.peers.sendApp(from, { type: 'admin-answer', id: payload.id, json: JSON.stringify(answer) });
      };
      this.#add(op, isMap(args) ? args : {}, reply, undefined);
    } else {
      const pending = this.#pending.find(({ asked }) => asked?.id === payload.id);
      if (pending === undefined) return;
      if (content['askLeader'] === true) {
        pending.asked = undefined;
        pending.isRepeated = true;
      } else if (typeof content['ok'] === 'boolean') {
        this.#finish(pending, content as unknown as AdminAnswer);
      }
    }
  }

  /** Marks the requests that were forwarded to a disconnected peer for a retry, because they may have been lost. */
  onPeerDown(peer: NodeId): void {
    for (const pending of this.#pending) {
      if (pending.asked?.leader !== peer) continue;
      pending.asked = undefined;
      pending.isRepeated = true;
    }
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    for (const pending of [...this.#pending])
      this.#finish(pending, refused('stopping', 'this node is shutting down: try another node'));
  }

  #add(
    op: string,
    given: Arguments,
    answer: (answer: AdminAnswer | AskAgain) => void,
    connection: ClientConnection | undefined,
  ): void {
    if (this.#pending.length >= OPERATION_LIMITS.maxPending) {
      answer(
        refused('busy', `${OPERATION_LIMITS.maxPending} admin operations are in progress on this node: try again`),
      );
      return;
    }
    const { clock, cluster } = this.#dependencies;
    const condition = cluster.driver.condition();
    if (condition !== 'serving' && condition !== 'disk-full') {
      answer(refused('no-leader', `${cluster.self} is not serving (see lockd status): try another node`));
      return;
    }
    if (op === 'make-snapshot') {
      cluster.driver.makeSnapshot();
      answer({ ok: true, name: cluster.self, appliedIndex: cluster.driver.status().appliedIndex });
      return;
    }
    const deadlineMs = clock.nowMs() + OPERATION_LIMITS.timeoutMs;
    const args = known(given);
    const isRepeated = given['repeated'] === true;
    this.#pending.push({
      op,
      args,
      deadlineMs,
      answer,
      connection,
      operation: undefined,
      asked: undefined,
      isRepeated,
    });
    this.#step();
  }

  #step(): void {
    for (const pending of [...this.#pending]) this.#stepOne(pending);
    if (this.#pending.length === 0 || this.#cancelTimer !== undefined) return;
    this.#cancelTimer = this.#dependencies.clock.after(OPERATION_LIMITS.stepMs, () => {
      this.#cancelTimer = undefined;
      this.#step();
    });
  }

  #stepOne(pending: Pending): void {
    const { clock, cluster } = this.#dependencies;
    if (pending.asked === undefined) {
      const step = this.#stepHere(pending);
      if (step !== undefined && step !== ASK_LEADER) {
        this.#finish(pending, step);
        return;
      }
      if (step === ASK_LEADER) {
        pending.isRepeated ||= pending.operation !== undefined;
        pending.operation = undefined;
        if (pending.connection === undefined) {
          this.#finish(pending, { askLeader: true });
          return;
        }
        this.#askLeader(pending);
      }
    }
    if (clock.nowMs() < pending.deadlineMs) return;
    const { leader } = cluster.driver.status();
    this.#finish(
      pending,
      pending.operation?.timeoutAnswer() ??
        (leader === undefined
          ? refused('no-leader', 'this node reaches no leader: see lockd status')
          : refused('unknown', `${leader} did not answer in time: check the outcome with lockd member list`)),
    );
  }

  #stepHere(pending: Pending): Step {
    const { cluster } = this.#dependencies;
    const { role, isReady } = cluster.driver.status();
    if (pending.operation === undefined) {
      // The operator may have gone on through another node, where a repeated removal would hit the member's successor.
      if (pending.connection?.isClosed === true)
        return refused(pending.isRepeated ? 'unknown' : 'no-leader', 'the client has disconnected');
      if (role !== 'leader' || !isReady) return ASK_LEADER;
      const begun = begin(cluster, pending.op, { ...pending.args, isRepeated: pending.isRepeated });
      if ('ok' in begun) return begun;
      pending.operation = begun;
    }
    return pending.operation.step();
  }

  #askLeader(pending: Pending): void {
    const { leader } = this.#dependencies.cluster.driver.status();
    if (leader === undefined || leader === this.#dependencies.cluster.self) return;
    const id = this.#nextId++;
    const json = JSON.stringify({ op: pending.op, args: { ...pending.args, repeated: pending.isRepeated } });
    if (this.#dependencies.peers.sendApp(leader, { type: 'admin', id, json })) pending.asked = { leader, id };
  }

  #finish(pending: Pending, answer: AdminAnswer | AskAgain): void {
    this.#pending = this.#pending.filter((other) => other !== pending);
    pending.answer(answer);
  }
}

/** The membership operations by name. In a plain object, a request for `constructor` would find a property. */
const CHANGES = new Map<string, new (cluster: Cluster, node: NodeId, args: OperationArguments) => Operation>([
  ['member-add', AddMember],
  ['member-promote', PromoteMember],
  ['member-remove', RemoveMember],
]);

/** Validates an admin request. Returns the operation to run, or the answer if there is nothing to run. */
function begin(cluster: Cluster, op: string, args: OperationArguments): Operation | AdminAnswer {
  const { name, peer, client } = args;
  if (name !== undefined && !isNodeName(name))
    return refused('invalid', `${JSON.stringify(name)}: a name has ${NODE_NAME_RULE}`);
  const { maxAddressLength } = OPERATION_LIMITS;
  if ([peer, client].some((address) => address !== undefined && address.length > maxAddressLength))
    return refused('invalid', `an address has at most ${maxAddressLength} characters`);
  for (const [address, problemOf] of [
    [peer, hostPortProblem],
    [client, clientUrlProblem],
  ] as const) {
    const problem = address === undefined ? undefined : problemOf(address);
    if (address !== undefined && problem !== undefined)
      return refused('invalid', `${printableJson(withoutSecrets(address))}: ${problem}`);
  }
  if (op === 'member-list') return new ListMembers(cluster);
  if (op === 'finish-upgrade') return new FinishUpgrade(cluster);
  if (op === 'transfer-leader') return new TransferLeader(cluster, name as NodeId | undefined);
  const Change = CHANGES.get(op);
  if (Change === undefined)
    return refused('unknown-operation', `this node does not support the operation ${JSON.stringify(op)}`);
  if (name === undefined) return refused('invalid', 'the name of the member is missing');
  return new Change(cluster, name as NodeId, args);
}

/**
 * Keeps only the arguments that operations read. Other arguments are not validated and must not be forwarded to the
 * leader, because `JSON.stringify` throws for a deeply nested value.
 */
function known(args: Arguments): KnownArguments {
  return {
    name: text(args['name']),
    peer: text(args['peer']),
    client: text(args['client']),
    force: args['force'] === true,
  };
}

function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function text(value: unknown): string | undefined {
  return typeof value === 'string' && value !== '' ? value : undefined;
}
