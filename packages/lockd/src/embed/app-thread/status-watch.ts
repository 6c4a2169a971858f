import type { LockClient, NodeStatus } from '@lockd/client';
import { wasWarnedOf } from '@lockd/client/node';
import { warn } from '@lockd/client/portable';
import { risksIn } from '../../explain/conditions.ts';
import type { Clock } from '../../support/clock.ts';
import { SHUTTING_DOWN } from '../discovery/protocol.ts';
import { type Instance, type InstanceStatus, NO_SESSION, type StatusWithRisks } from './shared-instance.ts';

/** A process that is not ready for this long warns. A normal failover or election is much shorter. */
const NOT_READY_MS = 10_000;
/** The interval between two reads of a ready instance's status, each of which asks the leader. */
const READY_POLL_MS = 30_000;
const RISK_MINUTES = 15;
/** As in the alert LockdInstanceWarning. This outlasts a deploy, and the warning of a new cluster. */
const RISK_MS = RISK_MINUTES * 60_000;
/** A risk that is absent for less than this has not ended: a new leader takes time to notice it. */
const RISK_GAP_MS = 90_000;

interface SeenRisk {
  readonly sinceMs: number;
  seenMs: number;
  isEmitted: boolean;
}

export interface WatchParts {
  readonly clock: Pick<Clock, 'after' | 'nowMs' | 'wallMs'>;
  readonly isClosing: () => boolean;
}

type Watched = Pick<Instance, 'status'>;

/** By instance, so that several clients of a process warn once. */
const risksByInstance = new WeakMap<Watched, Map<string, SeenRisk>>();

/**
 * Turns the lasting problems in `cluster.status()` into process warnings. The warning about a missing first session
 * comes from the client itself.
 */
export class StatusWatch {
  readonly #client: LockClient;
  readonly #instance: Watched;
  readonly #parts: WatchParts;
  readonly #risks: Map<string, SeenRisk>;
  /** Set from the start of a problem until the client has recovered, so that the warning is not repeated. */
  #cancelWarning: (() => void) | undefined;
  /** Undefined unless the status is being polled. */
  #cancelPoll: (() => void) | undefined;
  #hasAwaitedCluster = false;

  constructor(client: LockClient, instance: Watched, parts: WatchParts) {
    this.#client = client;
    this.#instance = instance;
    this.#parts = parts;
    this.#risks = risksByInstance.getOrInsertComputed(instance, () => new Map());
    for (const event of ['disconnected', 'suspect'] as const) client.on(event, () => this.#troubled());
    for (const event of ['connected', 'opened', 'recovered'] as const) client.on(event, () => this.#recovered());
  }

  /** Polls the status until `signal` aborts, because a connected client gets no event for a closed port or a full disk. */
  pollUntil(signal: AbortSignal): void {
    signal.addEventListener('abort', () => {
      this.#cancelPoll?.();
      this.#cancelPoll = undefined;
    });
    if (!signal.aborted) this.#pollIn(NOT_READY_MS);
  }

  /** Starts or ends the wait for LOCKD_NOT_READY. */
  onState(state: InstanceStatus['state']): void {
    if (state === 'ready') this.#recovered();
    else if (state === 'uninitialized') this.#hasAwaitedCluster = true;
    // The client's own warning gives the reason, unless that was the lack of a cluster, which now exists.
    else if (this.#client.session !== 0 || this.#hasAwaitedCluster) this.#troubled();
  }

  #pollIn(delayMs: number): void {
    this.#cancelPoll = this.#parts.clock.after(delayMs, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    const status = await this.#instance.status(this.#client);
    if (this.#cancelPoll === undefined) return;
    if (status.reason !== SHUTTING_DOWN) this.onState(status.state);
    this.#noteRisks(status);
    this.#pollIn(status.state === 'ready' ? READY_POLL_MS : NOT_READY_MS);
  }

  #troubled(): void {
    this.#cancelWarning ??= this.#parts.clock.after(NOT_READY_MS, () => void this.#warnUnlessReady());
  }

  #recovered(): void {
    this.#cancelWarning?.();
    this.#cancelWarning = undefined;
  }

  async #warnUnlessReady(isRetry = false): Promise<void> {
    const { clock, isClosing } = this.#parts;
    const own = this.#cancelWarning;
    const { state, reason, node } = await this.#instance.status(this.#client);
    // The status of a frozen host arrives when it resumes, and the client may have recovered by then.
    if (this.#cancelWarning !== own || isClosing()) return;
    const isServed = mayGrant(node);
    if (state === 'ready' || (reason === SHUTTING_DOWN && isServed)) this.#recovered();
    else if (reason !== NO_SESSION)
      warn('LOCKD_NOT_READY', `this process ${isServed ? 'is not ready' : 'cannot get locks'}: ${reason}`, { clock });
    // The node is ready, so the session normally opens at once.
    else if (!isRetry) this.#cancelWarning = clock.after(NOT_READY_MS, () => void this.#warnUnlessReady(true));
    else
      warn(
        'LOCKD_NOT_READY',
        'this process cannot get locks: its instance is ready, but no session opens. The error of a lock call has the cause. Also check lockd status for refused clients',
        { clock },
      );
  }

  #noteRisks({ warnings, risks = [], node }: StatusWithRisks): void {
    const { clock } = this.#parts;
    const nowMs = clock.nowMs();
    const ids = new Map([...risks, ...risksIn(node)].map(({ id, message }) => [message, id]));
    for (const warning of warnings) {
      // A warning that never changes needs no ID.
      const subject = ids.get(warning) ?? warning;
      const risk = this.#risks.getOrInsertComputed(subject, () => ({
        sinceMs: nowMs,
        seenMs: nowMs,
        isEmitted: wasWarnedOf(warning),
      }));
      risk.seenMs = nowMs;
      if (risk.isEmitted || nowMs - risk.sinceMs < RISK_MS) continue;
      risk.isEmitted = true;
      warn('LOCKD_AT_RISK', `this has lasted ${RISK_MINUTES} min: ${warning}`, { clock, subject });
    }
    for (const [subject, { seenMs }] of this.#risks) if (nowMs - seenMs > RISK_GAP_MS) this.#risks.delete(subject);
  }
}

/** Whether the client's node may be granting locks, although the local instance is not ready. */
function mayGrant(node: NodeStatus | null): boolean {
  if (node === null || (node.role !== 'leader' && typeof node.leader !== 'string')) return false;
  // A leader whose disk stalls commits through the other voters, and the clients of such a follower can move.
  const hasOtherVoters = (): boolean => node.members.some(({ name, role }) => role === 'voter' && name !== node.name);
  return (node.conditions ?? []).every(
    ({ code, effect }) => effect !== 'refuses-locks' || (code === 'disk-stalled' && hasOtherVoters()),
  );
}
