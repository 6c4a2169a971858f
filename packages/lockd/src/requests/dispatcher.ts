import { type ClientMessage, LIMITS, OPERATION } from '@lockd/client/protocol';
import type { NodeId, RaftStatus } from '@lockd/raft';
import type { NodeCondition } from '@lockd/raft/node';
import {
  COMMAND,
  type Command,
  type CommandOf,
  MODE,
  OP,
  OPCODE,
  OPTION,
  type Options,
  SESSION_COMMAND,
} from '../lock-table/commands/definitions.ts';
import { BYTES, commandBytes, completionBytes } from '../lock-table/state/footprint.ts';
import type { Counter, MetricsRegistry } from '../metrics/registry.ts';
import { COMMAND_CLIENT } from './audit.ts';
import type { CommandRoute } from './command-route.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import type { LocalSession } from './local-session.ts';
import { CEILING, type MemoryGuard } from './memory-guard.ts';
import { entryOf, type OperationEntry, type OperationMessage, type Services, toCommand } from './request-table.ts';
import type { Responder } from './responder.ts';
import { isProblem } from './validation.ts';

/** Unacknowledged operations that each session may have, however full the table is. */
const FEW_ANSWERS = 8;
const TOO_MANY_ANSWERS = 'the lock table has no room for more unacknowledged answers: send fewer operations at a time';

/**
 * Bytes to expect for the answer to an operation that adds no other state. The table keeps it until the client acknowledges it. `skipped` is the distance from
 * the previous operation: the table keeps a slot for each number in between.
 */
function answerBytesOf(command: Command, unacknowledged: number, skipped: number): number {
  // A refusal of this one quotes the name.
  if (command[OPCODE] === OP.setLimit) return BYTES.refusal + 2 * LIMITS.maxNameBytes;
  if (unacknowledged <= FEW_ANSWERS) return 0;
  return BYTES.refusal + 2 * BYTES.pointer * Math.min(Math.max(skipped, 0), LIMITS.window);
}

export interface DispatcherDependencies extends Services {
  readonly self: NodeId;
  readonly driver: { status(): RaftStatus; condition(): NodeCondition };
  readonly route: CommandRoute;
  readonly memory: MemoryGuard;
  readonly metrics: MetricsRegistry;
}

/** Runs the entries of the request table for every transport. An operation is validated, admitted, audited and proposed, in this order. */
export class Dispatcher {
  readonly #dependencies: DispatcherDependencies;
  readonly #overloaded: Counter;
  /** Why requests for more locks are refused now, or undefined. */
  #overload: string | undefined;

  constructor(dependencies: DispatcherDependencies) {
    this.#dependencies = dependencies;
    this.#overloaded = dependencies.metrics.counter(
      'lockd_refused_overloaded_total',
      'Requests refused because of load or the memory limit.',
    );
  }

  /** Handles a message that `parseClientMessage` has accepted. The answer goes to `responder`, now or later. Throws ProtocolError. */
  dispatch(responder: Responder, message: ClientMessage): void {
    const entry = entryOf(message);
    if (entry.kind === 'operation') this.#operate(responder, entry, message as OperationMessage);
    else entry.handle(this.#dependencies, responder, message);
  }

  /** Call this in each turn, after its entries are applied. */
  updateOverload(): void {
    const { driver, route, self } = this.#dependencies;
    // Keep the rest of the disk for commands that give locks back.
    if (driver.condition() === 'disk-full') {
      this.#overload = `${self} has too little space on its disk: see lockd status`;
      return;
    }
    const { lastIndex, commitIndex } = driver.status();
    const isBehind =
      lastIndex - commitIndex > GATEWAY_LIMITS.maxUncommittedEntries ||
      route.waitingBytes > GATEWAY_LIMITS.overloadedBytes;
    this.#overload = isBehind ? `${self} has too many requests in flight` : undefined;
  }

  /** Returns why a session cannot be opened now, or undefined. */
  openRefusal(responder: Responder, command: CommandOf<'open'>): string | undefined {
    const { driver, route, sessions, table } = this.#dependencies;
    // A leader whose disk is nearly full proposes nothing. Send the client the reason, instead of letting it wait.
    if (driver.condition() === 'disk-full' && route.isHeldUp) return 'the leader has too little space on its disk';
    if (table.hasSessionWith(command[COMMAND.open.nonce])) return undefined;
    const problem = this.#memoryRefusal(responder, command, commandBytes(command) + sessions.openingBytes);
    if (problem !== undefined) this.#overloaded.add();
    return problem;
  }

  /** Returns why a new keyed lock, which adds `bytes` to the table, cannot be acquired now, or undefined. */
  keyedRefusal(responder: Responder, command: Command, bytes: number): string | undefined {
    const problem = this.#overload ?? this.#memoryRefusal(responder, command, bytes);
    if (problem !== undefined) this.#overloaded.add();
    return problem;
  }

  #operate(responder: Responder, entry: OperationEntry<ClientMessage>, message: OperationMessage): void {
    const { route, table } = this.#dependencies;
    const id = message[OPERATION.session];
    const seq = message[OPERATION.seq];
    const session = responder.sessions.get(id);
    // The table checks only the epoch, which anybody can guess. So the client must first attach here, which proves that
    // it knows the nonce.
    if (session?.isAttached !== true) {
      const text = `session ${id} is not attached to this connection`;
      responder.sendError(id, seq, 'LOCKD_SESSION_EXPIRED', text, 'not-applied', false);
      return;
    }
    // The client will send the operation again after it has attached, behind those that may be lost.
    if (session.isStale) return;
    // A session that was attached to another node does not begin at 1 here. Without this line, operations that it sends
    // again would be refused as not applied, although they may have been: a release would end as LOCKD_NOT_HELD.
    if (session.sentSeq === 0) session.answeredSeq = seq - 1;
    const command = toCommand(entry, message, session.epoch, table.level);
    if (isProblem(command)) {
      responder.sendError(id, seq, command.code, command.message, 'not-applied', false);
      return;
    }
    const isNew = seq > session.sentSeq;
    if (!this.#admit(session, seq, message[OPERATION.acked], command)) return;
    if (entry.audit !== undefined && entry.access(message) === 'force' && (isNew || session.mayRefuse(seq)))
      entry.audit(this.#dependencies, responder.caller, message);
    session.noteSent(seq);
    route.add(command, session, seq);
  }

  /** Applies the load and memory limits. Returns false if it has refused the operation. */
  #admit(session: LocalSession, seq: number, acked: number, command: Command): boolean {
    const { memory } = this.#dependencies;
    const { responder, sentSeq } = session;
    // A lower number may be in the log already, or may never have been sent.
    const isNew = seq > sentSeq;
    const stateBytes = commandBytes(command);
    const bytes = stateBytes + this.#completionBytes(command);
    const answerBytes = bytes > 0 ? 0 : answerBytesOf(command, seq - acked, seq - Math.max(sentSeq, acked));
    const overload = isNew ? this.#refusal(session, seq, command) : undefined;
    const problem =
      overload ??
      this.#memoryRefusal(responder, command, bytes, isNew && stateBytes > 0 ? CEILING.normal : CEILING.lenient) ??
      (answerBytes === 0 || memory.hasRoomForAnswers() ? undefined : TOO_MANY_ANSWERS);
    if (problem !== undefined && session.mayRefuse(seq)) {
      // A client repeats a resent operation until the answer is final. With a full window, it could never send the releases that make room.
      const isFinal = overload === undefined && stateBytes > 0 && session.isWindowBlocked(seq, acked);
      session.noteRefused(seq);
      this.#overloaded.add();
      responder.sendError(
        session.session,
        seq,
        'LOCKD_OVERLOADED',
        problem,
        isNew ? 'not-applied' : 'unknown',
        !isFinal,
      );
      return false;
    }
    // The answer to a lower number does not move `answeredSeq`, so its bytes count until the next operation is answered.
    if (bytes + answerBytes > 0) memory.notePending(session, isNew ? seq : sentSeq + 1, bytes + answerBytes);
    return true;
  }

  /** Size of the record that a `complete` adds, unless it was counted with the acquire. */
  #completionBytes(command: Command): number {
    if (command[OPCODE] !== OP.complete) return 0;
    const key = command[COMMAND.complete.key];
    const counted = this.#dependencies.table.onceKeyOf(
      command[SESSION_COMMAND.session],
      command[COMMAND.complete.handle],
    );
    return key === counted ? 0 : completionBytes({ key, keys: undefined }) + 2 * LIMITS.maxNameBytes;
  }

  /** Returns why this operation should be sent again later, or undefined. The load of others delays only requests for more locks. */
  #refusal(session: LocalSession, seq: number, command: Command): string | undefined {
    const op = command[OPCODE];
    const isAcquire = op === OP.acquire || op === OP.acquireAll || op === OP.redisAcquire;
    if (this.#overload !== undefined && isAcquire) return this.#overload;
    if (command[OPCODE] === OP.acquire) {
      const options = command[COMMAND.acquire.options];
      const problem = options && this.#optionsRefusal(command[COMMAND.acquire.name], options);
      if (problem !== undefined) return problem;
    }
    const isBeyond = seq - session.answeredSeq > GATEWAY_LIMITS.maxUnansweredPerSession;
    return isBeyond && session.sentSeq - session.answeredSeq > LIMITS.window
      ? 'too many operations without an answer'
      : undefined;
  }

  #optionsRefusal(name: string, options: Options): string | undefined {
    const { table } = this.#dependencies;
    // Nothing else bounds the reservations of shared grants. The bound is not in the table, because old logs must replay as they did.
    if (options[OPTION.mode] === MODE.shared && options[OPTION.minHoldMs] + options[OPTION.lockDelayMs] > 0) {
      const count = table.holderCount(name);
      if (count >= GATEWAY_LIMITS.maxReservedShares) return `${count} shared grants hold this name or have reserved it`;
    }
    // Refuse this before the work is done. Afterwards the table would refuse to record it, and it would be done again.
    return table.mayRecord(name, options[OPTION.onceKey])
      ? undefined
      : 'there is no room to record that this work of `once` is done';
  }

  /** Returns why the table has no room for a command that adds `bytes`, or undefined. */
  #memoryRefusal(
    { caller }: Responder,
    command: Command,
    bytes: number,
    ceiling: number = CEILING.normal,
  ): string | undefined {
    const { memory, table } = this.#dependencies;
    if (bytes === 0 || memory.hasRoomFor(bytes, ceiling)) return undefined;
    const isForcedRelease =
      command[OPCODE] === OP.acquire &&
      command[COMMAND.acquire.options]?.[OPTION.steal] === 1 &&
      table.firstHolder(command[COMMAND.acquire.name]) !== undefined;
    const mayUseReserve = isForcedRelease || caller.client === COMMAND_CLIENT;
    return mayUseReserve && memory.hasRoomFor(bytes, CEILING.operator) ? undefined : memory.refusal();
  }
}
