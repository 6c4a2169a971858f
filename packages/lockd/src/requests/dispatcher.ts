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
} from '../lock-table/commands/definitions.ts';
import { commandBytes } from '../lock-table/state/footprint.ts';
import type { Counter, MetricsRegistry } from '../metrics/registry.ts';
import { COMMAND_CLIENT } from './audit.ts';
import type { CommandRoute } from './command-route.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import type { LocalSession } from './local-session.ts';
import type { MemoryGuard } from './memory-guard.ts';
import { entryOf, type OperationEntry, type OperationMessage, type Services, toCommand } from './request-table.ts';
import type { Responder } from './responder.ts';
import { isProblem } from './validation.ts';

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
    const { memory, route, table } = this.#dependencies;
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
    const bytes = commandBytes(command);
    // An operation that was sent before may have taken effect. Let it in, so that it gets its answer.
    if (seq > session.sentSeq) {
      const problem = this.#refusal(session, seq, command) ?? this.#memoryRefusal(responder, command, bytes);
      if (problem !== undefined && session.mayRefuse(seq)) {
        this.#overloaded.add();
        responder.sendError(id, seq, 'LOCKD_OVERLOADED', problem, 'not-applied', true);
        return;
      }
      if (entry.audit !== undefined && entry.access(message) === 'force')
        entry.audit(this.#dependencies, responder.caller, message);
    }
    session.noteSent(seq);
    if (bytes > 0) memory.notePending(session, seq, bytes);
    route.add(command, session, seq);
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
  #memoryRefusal({ caller }: Responder, command: Command, bytes: number): string | undefined {
    const { memory, table } = this.#dependencies;
    if (bytes === 0 || memory.hasRoomFor(bytes, false)) return undefined;
    const isForcedRelease =
      command[OPCODE] === OP.acquire &&
      command[COMMAND.acquire.options]?.[OPTION.steal] === 1 &&
      table.firstHolder(command[COMMAND.acquire.name]) !== undefined;
    const mayUseReserve = isForcedRelease || caller.client === COMMAND_CLIENT;
    return mayUseReserve && memory.hasRoomFor(bytes, true) ? undefined : memory.refusal();
  }
}
