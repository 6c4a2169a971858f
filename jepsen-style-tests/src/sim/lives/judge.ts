import type { HeldLock } from '@lockd/client';
import type { NodeId, TraceEvent, TraceState } from '@lockd/raft';
import { fingerprint } from '../raft/list-machine.ts';
import type { KnownRequest } from '../service/known-request.ts';
import { LogTrace } from '../service/log-trace.ts';
import { Truth, type TruthEvents } from '../service/truth.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';
import { Directories } from './directories.ts';
import type { Machine } from './machine.ts';

/** What a data directory has ever stored, and the names for which it has voted, by term. */
interface Promises {
  storedIndex: number;
  readonly votes: Map<number, NodeId>;
}

/**
 * Checks the safety of the log. Raft's own checker identifies a node by its name, but here several data directories
 * have one name, and run at once.
 *
 * A life fails these checks in these cases. The last two are those of its clients and procedures.
 * - One log, one leader in a term, equal replicas: any two data directories disagree, even if they have the same name.
 * - True quorums: an election or a commit reaches a quorum only by counting a data directory that the leader's log has
 *   not registered for that member.
 * - True registrations: the log registers a directory for a name that is no member. A successor campaigns or grants a
 *   pre-vote for a log that lacks its registration. After a procedure, a member's record of the registered or removed
 *   directories differs from the log's.
 * - Removals are final: `member remove` succeeds before a further configuration entry has confirmed a voter's removal.
 * - Fresh reads: a replaced leader answers a read after a later leader has committed.
 * - Locks and jobs: a lock has two holders, a fencing token falls, a finished job runs again, or the held lock is lost.
 * - Starts raise the index: an only member continues below the time of its restart.
 * - Procedures finish: a step takes over 60 s after its start or its last remedy. A procedure ends when exactly the
 *   intended members vote, and all running ones are ready and linked to each other.
 */
export class Judge implements TruthEvents {
  readonly truth: Truth;
  readonly directories: Directories = new Directories();
  readonly #entries = new Map<number, { readonly term: number; readonly hash: number; readonly by: string }>();
  readonly #leaders = new Map<number, Machine>();
  readonly #promises = new Map<Machine, Promises>();
  #held: HeldLock[] = [];
  /** The index of the last committed entry, and those to which an only voter with that entry has skipped since. */
  #ends = new Set<number>();

  constructor({ world, trace, counters }: RunParts) {
    this.truth = new Truth(new LogTrace(world, trace, this), counters);
  }

  /** From now on, the log must not end this grant while its client counts on it. */
  watch(lock: HeldLock): void {
    this.#held = [...this.#held.filter(({ held }) => held), lock];
  }

  onTransition(machine: Machine, event: TraceEvent): void {
    const { type, state } = event;
    this.directories.onTransition(machine, event);
    const promises = this.#promises.getOrInsertComputed(machine, () => ({ storedIndex: 0, votes: new Map() }));
    const isSkip = type === 'snapshot' && state.configuration.voters.join() === machine.name;
    if (isSkip && this.#ends.has(promises.storedIndex)) this.#ends.add(state.lastIndex);
    promises.storedIndex = Math.max(promises.storedIndex, state.stableIndex);
    if (state.votedFor !== undefined) promises.votes.set(state.term, state.votedFor);
    if (state.role !== 'leader') return;
    const { term, commitIndex } = state;
    if (type === 'commit')
      this.#requireQuorum(machine, state, `commits ${commitIndex}`, ({ storedIndex }) => storedIndex >= commitIndex);
    if (type !== 'role') return;
    const rival = this.#leaders.get(term) ?? machine;
    if (rival !== machine)
      throw new Violation('one leader in a term', `${rival.label} and ${machine.label} lead term ${term}`);
    this.#leaders.set(term, machine);
    this.#requireQuorum(machine, state, `wins term ${term}`, ({ votes }) => votes.get(term) === machine.name);
  }

  applies({ label }: Machine, index: number, term: number, entry: Uint8Array): void {
    const hash = fingerprint(entry);
    if (!this.#entries.has(index)) {
      if (this.#ends.size > 0 && !this.#ends.has(index - 1))
        throw new Violation('one log', `${label} begins a second log at ${index}`);
      this.#ends = new Set([index]);
      this.directories.committed(index, term, entry);
    }
    const first = this.#entries.getOrInsertComputed(index, () => ({ term, hash, by: label }));
    if (first.term !== term || first.hash !== hash)
      throw new Violation('one log', `${label} applies another entry at ${index} than ${first.by} did`);
    this.truth.applies(index, term, entry);
  }

  asksHolders(): void {}

  granted({ names, session, token }: KnownRequest): void {
    const holder = this.#held.find((lock) => lock.held && names.includes(lock.name) && lock.token !== token);
    if (holder !== undefined)
      throw new Violation(
        'two holders',
        `${holder.name} is granted to session ${session} while ${holder.session} holds it`,
      );
  }

  endedByItself({ session, handle }: KnownRequest, why: string): void {
    const holder = this.#held.find((lock) => lock.held && lock.session === session && lock.handle === handle);
    if (holder !== undefined)
      throw new Violation('told before lost', `session ${session} still holds ${holder.name} when it ends: ${why}`);
  }

  sessionExpired(): void {}

  /** A voter counts only with the data directory that the leader's log registers for it, if there is one. */
  #requireQuorum(leader: Machine, state: TraceState, what: string, supports: (promises: Promises) => boolean): void {
    const { voters } = state.configuration;
    const supporters = voters.filter((name) => {
      const registered = leader.service?.driver.instanceOf(name);
      return this.#promises
        .entries()
        .some(
          ([machine, promises]) =>
            machine.name === name && (registered ?? machine.instanceId) === machine.instanceId && supports(promises),
        );
    });
    if (2 * supporters.length <= voters.length)
      throw new Violation(
        'true quorums',
        `${leader.label} ${what} with the registered directories of only [${supporters.join(' ')}] of [${voters.join(' ')}]`,
      );
  }
}
