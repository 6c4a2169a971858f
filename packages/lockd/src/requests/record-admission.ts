/**
 * Admits new records: completions of jobs, and latches. Records last for days, so they must leave room for sessions and locks. A job is refused with its
 * acquire, because a job whose `complete` fails would run again. The decision is made before the log, because members have different heaps.
 */
import type { NodeId } from '@lockd/raft';
import { COMMAND, type Command, MODE, OP, OPCODE, OPTION } from '../lock-table/commands/definitions.ts';
import type { LockTable, RecordCounts } from '../lock-table/lock-table.ts';
import { recordsOfJob, recordsOfRequest } from '../lock-table/state/footprint.ts';
import type { LockRequest } from '../lock-table/state/lock-request.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';
import { InFlight } from './in-flight.ts';
import { type MemoryGuard, type MemoryUse, memoryText, ORDINARY_BYTES, WARN_EVERY_MS } from './memory-guard.ts';

/** Share of the memory budget that new records must leave free. */
const FREE_SHARE = 1 / 10;
/** Share of the table's limit that is kept for jobs which a follower admits while it is behind the log. */
const SPARE_SHARE = 1 / 200;

/** What a request would add. */
export interface RecordDemand {
  readonly records: number;
  readonly bytes: number;
}

/** What one node knows of the room for records. */
export interface RecordRoom extends RecordCounts {
  readonly memory: MemoryUse;
  /** Records of the requests that this node has admitted, and that the table does not count yet. */
  readonly inFlight: number;
  readonly memberCount: number;
  readonly isLeader: boolean;
}

export interface RecordRefusal {
  readonly cause: 'count' | 'memory';
  readonly message: string;
}

/** Returns why there is no room for `demand`, or undefined. */
export function recordRefusal(demand: RecordDemand, room: RecordRoom): RecordRefusal | undefined {
  const { stored, reserved, limit, memory, inFlight, memberCount, isLeader } = room;
  const usable = limit - Math.floor(limit * SPARE_SHARE);
  const free = usable - stored - reserved;
  // All members admit requests at the same time, so each has a share of the room. The leader also has the remainder.
  const share = Math.floor(free / memberCount) + (isLeader ? free % memberCount : 0);
  if (inFlight + demand.records > share) {
    const message = `the cluster refuses new jobs and latches, because it is at its limit of ${usable} completions (records of finished jobs) and latches: ${stored} are stored, and ${reserved + inFlight} are reserved for running and waiting jobs. Locks still work. Try again when some have expired, and use a shorter \`keep\``;
    return { cause: 'count', message };
  }
  if (memory.tableBytes + memory.inFlightBytes + demand.bytes <= memory.budgetBytes * (1 - FREE_SHARE))
    return undefined;
  const message = `the cluster refuses new jobs and latches, because the last tenth of the lock table's memory is kept for locks and sessions: ${memoryText(memory)}`;
  return { cause: 'memory', message };
}

export interface RecordAdmissionDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly table: Pick<LockTable, 'recordCounts' | 'hasCompletion' | 'hasLatch' | 'requestOf'>;
  readonly memory: Pick<MemoryGuard, 'use' | 'memberCount'>;
  readonly route: { readonly leader: NodeId | undefined };
}

/** Collects the facts for {@link recordRefusal} on one node. */
export class RecordAdmission {
  readonly #dependencies: RecordAdmissionDependencies;
  readonly #inFlight = new InFlight();
  /** The keys that each running job has completed through this node, out of those reserved for it. */
  readonly #completed = new WeakMap<LockRequest, string[]>();
  #turn = 0;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: RecordAdmissionDependencies) {
    this.#dependencies = dependencies;
  }

  /** Call after entries were applied. */
  onApplied(): void {
    this.#turn++;
  }

  /** Returns the number of records for which a command needs room. That is 0 for a job that is done, and for a latch that exists. */
  recordsAddedBy(command: Command): number {
    if (command[OPCODE] === OP.countDown)
      return this.#dependencies.table.hasLatch(command[COMMAND.countDown.name]) ? 0 : 1;
    const key = jobKeyOf(command);
    return key === '' || this.isDone(command) ? 0 : recordsOfJob(key);
  }

  /** Whether the command is the acquire of a job that is recorded as done. The table only answers it. */
  isDone(command: Command): boolean {
    const key = jobKeyOf(command);
    return key !== '' && this.#dependencies.table.hasCompletion(command[COMMAND.acquire.name] as string, key);
  }

  /** Returns why a request must be refused, or undefined. Logs the reason at most once a minute. */
  refusal(demand: RecordDemand): RecordRefusal | undefined {
    const { clock, log } = this.#dependencies;
    const refusal = this.#decide(demand);
    if (refusal !== undefined && clock.nowMs() - this.#warnedMs >= WARN_EVERY_MS) {
      this.#warnedMs = clock.nowMs();
      log.warn('refusing new jobs and latches', { reason: refusal.message });
    }
    return refusal;
  }

  #decide(demand: RecordDemand): RecordRefusal | undefined {
    const { self, table, memory, route } = this.#dependencies;
    return recordRefusal(demand, {
      ...table.recordCounts(),
      memory: memory.use(),
      inFlight: this.#inFlight.total(this.#turn),
      memberCount: memory.memberCount,
      isLeader: route.leader === self,
    });
  }

  /** Returns why an ordinary job would be refused now, or undefined. */
  whyFull(): string | undefined {
    return this.#decide({ records: 1, bytes: ORDINARY_BYTES })?.message;
  }

  /** Counts `records` as used while `isPending` returns true. */
  notePending(records: number, isPending: () => boolean): void {
    this.#inFlight.add(this.#turn, records, isPending);
  }

  /** Returns true if the command is a `complete` for which its job has reserved room, and marks that room as taken. */
  claimReserved(command: Command): boolean {
    if (command[OPCODE] !== OP.complete) return false;
    const at = COMMAND.complete;
    const request = this.#dependencies.table.requestOf(command[at.session], command[at.handle]);
    if (request?.isGranted !== true) return false;
    const key = command[at.key];
    const keys = this.#completed.get(request) ?? [];
    if (keys.includes(key)) return true;
    // A schedule that resumes an earlier tick writes only other keys than that of its acquire.
    if (keys.length >= recordsOfRequest(request)) return key === request.extra?.onceKey;
    this.#completed.set(request, [...keys, key]);
    return true;
  }
}

/** Returns the key of the job that the command would start, or ''. */
function jobKeyOf(command: Command): string {
  const options = command[OPCODE] === OP.acquire ? command[COMMAND.acquire.options] : undefined;
  return options === undefined || options[OPTION.mode] === MODE.latch ? '' : options[OPTION.onceKey];
}
