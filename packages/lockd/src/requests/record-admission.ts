/**
 * Admits new records: completions of jobs, and latches. Records last for days, so they must leave room for sessions and
 * locks. A job is refused when it acquires its lock, because a job whose `complete` fails would run again. The decision
 * is made before the command is proposed, because members have different heaps.
 */
import type { Condition, CredentialUsage } from '@lockd/client/protocol';
import { HOLD_METADATA, noteOf, tickRecordType } from '@lockd/client/schedule-format';
import type { NodeId } from '@lockd/raft';
import type { TurnSchedule } from '@lockd/raft/node';
import { condition } from '../explain/conditions.ts';
import { COMMAND, type Command, MODE, OP, OPCODE, OPTION } from '../lock-table/commands/definitions.ts';
import type { LockTable, RecordCounts } from '../lock-table/lock-table.ts';
import { BYTES, ORDINARY_BYTES, recordsOfJob, recordsOfRequest } from '../lock-table/state/footprint.ts';
import type { LockRequest } from '../lock-table/state/lock-request.ts';
import type { RecordTally } from '../lock-table/state/record-tally.ts';
import type { AccessFile } from '../security/access-file.ts';
import type { Credential } from '../security/credential.ts';
import { NO_CREDENTIAL, RecordAccounts } from '../security/record-accounts.ts';
import type { Clock } from '../support/clock.ts';
import { counted } from '../support/counted.ts';
import type { Logger } from '../support/log.ts';
import { InFlight } from './in-flight.ts';
import { type MemoryGuard, type MemoryUse, memoryText, WARN_EVERY_MS } from './memory-guard.ts';
import { FEWER_RECORDS } from './refusals.ts';

/** Fraction of the memory budget that new job records and latches must leave free. */
const FREE_SHARE = 1 / 10;
/** Fraction of the record limit that is kept free for jobs that a lagging follower admits. */
const SPARE_SHARE = 1 / 200;
/**
 * Fairness between credentials: the job records under one credential's prefixes may use at most this many times the
 * room that is still free. So the credential with the most records is refused first, and room always remains for one
 * with fewer. A single credential can use eight ninths of the total room.
 */
const SHARE_FACTOR = 8;
/**
 * Counting another key on an existing latch reports finished work, so its limits are looser by this factor: it may use
 * twice the account's share, and half of the memory that is kept free.
 */
const LATCH_LENIENCE = 2;
/**
 * A schedule's records are bounded, so its ticks may use this part of the memory and of the records that are kept free.
 * They then keep running when other jobs have filled the table.
 */
const SCHEDULE_RESERVE = 1 / 2;
/** Replaces `SHARE_FACTOR` for ticks. It covers a credential at its share after a second one has used up its own. */
const SCHEDULE_SHARE_FACTOR = 128;
const ORDINARY_JOB: RecordDemand = { records: 1, bytes: ORDINARY_BYTES };

/** The number of job or latch records, and their bytes, that a request would add. */
export interface RecordDemand {
  /** Number of new records. 0 if the request only counts another key on an existing latch. */
  readonly records: number;
  readonly bytes: number;
  /** Whether the request is for a tick of a schedule. */
  readonly isTick?: boolean;
}

/** One node's view of the remaining capacity for job completion records and latches. */
export interface RecordRoom extends RecordCounts {
  readonly memory: MemoryUse;
  /**
   * Number of job or latch records that requests admitted by this node will add, and that the lock table does not count
   * yet.
   */
  readonly inFlight: number;
  readonly memberCount: number;
  readonly isLeader: boolean;
  /**
   * The records under the prefixes of the request's credential, including its running jobs. Undefined without an access
   * file.
   */
  readonly account?: RecordDemand | undefined;
}

export interface RecordRefusal {
  readonly cause: 'count' | 'memory';
  /** Set if only this credential's share is exhausted, and credentials with fewer records still have room. */
  readonly isShare?: true;
  readonly message: string;
}

/** Returns why there is no room for `demand`, or undefined. */
export function recordRefusal(demand: RecordDemand, room: RecordRoom): RecordRefusal | undefined {
  const { stored, reserved, limit, memory, inFlight, memberCount, isLeader, account } = room;
  const [reserve, factor] = demand.isTick === true ? [SCHEDULE_RESERVE, SCHEDULE_SHARE_FACTOR] : [0, SHARE_FACTOR];
  const usable = limit - Math.floor(limit * SPARE_SHARE);
  const free = usable - stored - reserved;
  // All members admit jobs concurrently, so each may use only an equal share of the free record capacity. The leader
  // also gets the remainder of the division.
  const open = free + Math.floor((limit - usable) * reserve);
  const share = Math.floor(open / memberCount) + (isLeader ? open % memberCount : 0);
  if (demand.records > 0 && inFlight + demand.records > share) {
    const message = `the cluster refuses new jobs and latches, because it is at its limit of ${usable} completions (records of finished jobs) and latches: ${counted(stored, 'is', 'are')} stored, and ${counted(reserved + inFlight, 'is', 'are')} reserved for running and waiting jobs. Locks still work. Try again when some have expired. Use ${FEWER_RECORDS}`;
    return { cause: 'count', message };
  }
  const lenience = demand.records === 0 ? LATCH_LENIENCE : 1;
  const usedBytes = memory.tableBytes + memory.inFlightBytes + demand.bytes;
  const restBytes = memory.budgetBytes * (1 - (FREE_SHARE * (1 - reserve)) / lenience) - usedBytes;
  if (restBytes < 0) {
    const message = `the cluster refuses new jobs and latches, because the last tenth of the lock table's memory is kept for locks and sessions: ${memoryText(memory)}`;
    return { cause: 'memory', message };
  }
  if (account === undefined) return undefined;
  const taken = inFlight + demand.records;
  if (demand.records > 0 && account.records > Math.max(factor * (free - taken), SHARE_FACTOR * (open - taken)))
    return { cause: 'count', isShare: true, message: shareText('these names', 'count') };
  const freeBytes = Math.max(0, memory.budgetBytes * (1 - FREE_SHARE) - usedBytes);
  // Even if other credentials have used up the room for new records, a credential with few records can still count down
  // its existing latches.
  return account.bytes > Math.max(factor * lenience * freeBytes, restBytes)
    ? { cause: 'memory', isShare: true, message: shareText('these names', 'memory') }
    : undefined;
}

function shareText(names: string, cause: RecordRefusal['cause']): string {
  const [room, more] =
    cause === 'count'
      ? ['its limit of completions (records of finished jobs) and latches', '']
      : ["the limit of the lock table's memory", ', or raise --max-old-space-size in NODE_OPTIONS'];
  return `the cluster refuses new jobs and latches for ${names}, because it is near ${room}, and keeps the rest for credentials with fewer records. Locks still work, and lockd status shows the usage. Use ${FEWER_RECORDS}${more}`;
}

export interface RecordAdmissionDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly table: LockTable;
  readonly accessFile: Pick<AccessFile, 'credentials'> | undefined;
  readonly turns: Pick<TurnSchedule, 'wake'>;
  readonly memory: Pick<MemoryGuard, 'use' | 'memberCount'>;
  readonly route: { readonly leader: NodeId | undefined };
}

/** Collects the facts for {@link recordRefusal} on one node. */
export class RecordAdmission {
  readonly #dependencies: RecordAdmissionDependencies;
  readonly #inFlight = new InFlight();
  readonly #inFlightByCredential = new Map<string, InFlight>();
  /** The mapping of names to credentials for record accounting, and the credentials from which it was last computed. */
  #attribution: { readonly credentials: readonly Credential[]; readonly accounts: RecordAccounts } | undefined;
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
    const { tally } = this.#accounting() ?? {};
    tally?.step();
    if (tally?.isComplete === false) this.#dependencies.turns.wake();
  }

  /** Returns the mapping of names to credentials and their record counts, or undefined without an access file. */
  #accounting(): { readonly accounts: RecordAccounts; readonly tally: RecordTally } | undefined {
    const { accessFile, table } = this.#dependencies;
    if (accessFile === undefined) return undefined;
    const { credentials } = accessFile;
    if (this.#attribution?.credentials !== credentials) {
      const [before, fresh] = [this.#attribution?.accounts, new RecordAccounts(credentials)];
      this.#attribution = { credentials, accounts: before?.signature === fresh.signature ? before : fresh };
    }
    const { accounts } = this.#attribution;
    return { accounts, tally: table.recordTally(accounts) };
  }

  /**
   * Returns the number of job or latch records for which a command needs room, which is 0 for another key on an
   * existing latch. Returns undefined if the command adds nothing, as for a job that has already run.
   */
  recordsAddedBy(command: Command): number | undefined {
    const { table } = this.#dependencies;
    if (command[OPCODE] === OP.countDown) {
      const name = command[COMMAND.countDown.name];
      return table.latchKeys(name)?.has(command[COMMAND.countDown.key]) ? undefined : Number(!table.hasLatch(name));
    }
    const key = jobKeyOf(command);
    return key === '' || this.isDone(command) ? undefined : recordsOfJob(key);
  }

  /** Whether the command is the acquire of a job that is recorded as done. Such an acquire adds no state. */
  isDone(command: Command): boolean {
    const key = jobKeyOf(command);
    return key !== '' && this.#dependencies.table.isCompleted(command[COMMAND.acquire.name] as string, key);
  }

  /** Returns why a request must be refused, or undefined. Logs the reason at most once a minute. */
  refusal(command: Command, demand: RecordDemand, credential: Credential | undefined): RecordRefusal | undefined {
    const { clock, log } = this.#dependencies;
    const name = command[command[OPCODE] === OP.countDown ? COMMAND.countDown.name : COMMAND.acquire.name] as string;
    const account = this.#usedBy(name, credential, demand);
    const refusal = recordRefusal({ ...demand, isTick: this.#isTick(command, name) }, { ...this.#room(), account });
    if (refusal !== undefined && clock.nowMs() - this.#warnedMs >= WARN_EVERY_MS) {
      this.#warnedMs = clock.nowMs();
      log.warn('refusing new jobs and latches', {
        reason: refusal.message,
        ...(refusal.isShare && { credential: credential?.name }),
      });
    }
    return refusal;
  }

  /** A `cronJob` can have a tick's key too. An acquire without metadata is recognized by the name's records. */
  #isTick(command: Command, name: string): boolean {
    // `lockd release --fail-tick` writes `failed` as a job, and must work for as long as ticks run.
    const type = tickRecordType(jobKeyOf(command));
    if (command[OPCODE] !== OP.acquire || (type !== 'finished' && type !== 'failed')) return false;
    const isMarked = command[COMMAND.acquire.options]?.[OPTION.metadata].includes(HOLD_METADATA.purpose) === true;
    return isMarked || (this.#dependencies.table.completionList(name)?.scheduleCount ?? 0) > 0;
  }

  /**
   * Returns the job records that count toward the credentials whose prefix matches the lock `name`, plus the records
   * that the caller's unfinished jobs will add. Each future record is assumed to have the size of `demand`.
   */
  #usedBy(name: string, credential: Credential | undefined, demand: RecordDemand): RecordDemand | undefined {
    const accounting = this.#accounting();
    if (accounting === undefined) return undefined;
    const { accounts, tally } = accounting;
    const account = accounts.groupOf(name);
    const coming =
      credential === undefined
        ? 0
        : this.#dependencies.table.recordsReservedBy(credential.name) +
          (this.#inFlightByCredential.get(credential.name)?.total(this.#turn) ?? 0);
    return {
      records: tally.recordsOf(account) + coming,
      bytes: tally.bytesOf(account) + (coming * demand.bytes) / Math.max(1, demand.records),
    };
  }

  #room(): RecordRoom {
    const { self, table, memory, route } = this.#dependencies;
    return {
      ...table.recordCounts(),
      memory: memory.use(),
      inFlight: this.#inFlight.total(this.#turn),
      memberCount: memory.memberCount,
      isLeader: route.leader === self,
    };
  }

  /**
   * Returns a health condition if a job of typical size would be refused now, either for all clients or per credential.
   */
  conditions(): Condition[] {
    const room = this.#room();
    const full = recordRefusal(ORDINARY_JOB, room);
    if (full !== undefined) return [condition('records-full', full.message)];
    const accounting = this.#accounting();
    if (accounting === undefined) return [];
    const { accounts, tally } = accounting;
    const conditions = new Map<string, Condition>();
    const note = (owner: string, account: RecordDemand): void => {
      const cause = recordRefusal(ORDINARY_JOB, { ...room, account })?.cause;
      if (cause === undefined) return;
      const names = owner === '' ? 'names that no credential may use' : `credential "${owner}"`;
      conditions.set(owner, condition('record-share', shareText(names, cause), owner));
    };
    for (const [account, owners] of accounts.owners.entries()) {
      const [records, bytes] = [tally.recordsOf(account), tally.bytesOf(account)];
      if (account === NO_CREDENTIAL) note('', { records, bytes });
      for (const owner of owners) {
        const reserved = this.#dependencies.table.recordsReservedBy(owner);
        note(owner, { records: records + reserved, bytes: bytes + reserved * BYTES.completion });
      }
    }
    return [...conditions.values()];
  }

  /** Returns what each credential uses, or undefined without an access file. */
  usage(): CredentialUsage[] | undefined {
    const { table, accessFile } = this.#dependencies;
    const accounting = this.#accounting();
    if (accessFile === undefined || accounting === undefined) return undefined;
    const { accounts, tally } = accounting;
    const stored = new Map<string | null, RecordDemand>();
    for (const [account, owners] of accounts.owners.entries())
      for (const owner of account === NO_CREDENTIAL ? [null] : owners) {
        const { records = 0, bytes = 0 } = stored.get(owner) ?? {};
        stored.set(owner, { records: records + tally.recordsOf(account), bytes: bytes + tally.bytesOf(account) });
      }
    const recordsOf = (owner: string | null): Pick<CredentialUsage, 'records' | 'recordBytes'> => {
      const { records = 0, bytes = 0 } = stored.get(owner) ?? {};
      return tally.isComplete ? { records, recordBytes: bytes } : { records: null, recordBytes: null };
    };
    const usage: CredentialUsage[] = accessFile.credentials.map(({ name, quota = null }) => {
      const keyedLocks = table.keyedNamesUsedBy(name);
      const sessionLocks = table.namesUsedBy(name) - keyedLocks;
      return { credential: name, quota, sessionLocks, keyedLocks, ...recordsOf(name) };
    });
    if (tally.recordsOf(NO_CREDENTIAL) > 0)
      usage.push({ credential: null, quota: null, sessionLocks: 0, keyedLocks: 0, ...recordsOf(null) });
    return usage;
  }

  /** Counts `records` job or latch records as used while `isPending` returns true. */
  notePending(credential: Credential | undefined, records: number, isPending: () => boolean): void {
    this.#inFlight.add(this.#turn, records, isPending);
    if (credential === undefined) return;
    const own = this.#inFlightByCredential.get(credential.name) ?? new InFlight();
    this.#inFlightByCredential.set(credential.name, own);
    own.add(this.#turn, records, isPending);
  }

  /** Returns true if the command is a `complete` for which its job has reserved room, and marks that room as taken. */
  claimReserved(command: Command): boolean {
    if (command[OPCODE] !== OP.complete) return false;
    const at = COMMAND.complete;
    const request = this.#dependencies.table.requestOf(command[at.session], command[at.handle]);
    if (request?.isGranted !== true) return false;
    const key = command[at.key];
    if (noteOf(key) !== undefined && key !== request.extra?.onceKey) return false;
    const keys = this.#completed.get(request) ?? [];
    if (keys.includes(key)) return true;
    // A scheduled job that first finishes an earlier, interrupted run spends its reserved records on that run's keys.
    // Still admit the completion of its own `onceKey`, or the job would run again.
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
