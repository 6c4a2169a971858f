import { LockLost } from '@lockd/client';
import { type ClientMessage, OPERATION, REQUEST, TYPE } from '@lockd/client/protocol';
import type { MessageObserver } from '../../../workload/transport-tap.ts';
import { Violation } from '../../world/violation.ts';
import type { Grant } from './scope.ts';

/** A grant, the outermost one of its lock, and when the program last saw it held. */
export interface ObservedGrant {
  readonly grant: Grant;
  readonly root: Grant;
  readonly lastHeldMs: number;
}

/** Compares the losses that clients report to the nodes with what their programs have observed. */
export class LossCheck implements MessageObserver {
  readonly #nowMs: () => number;
  /** The first report of each lock, by session and handle. */
  readonly #reports = new Map<string, { readonly reason: string; readonly atMs: number }>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  sent(message: ClientMessage): void {
    if (message[TYPE] !== 'release' && message[TYPE] !== 'close') return;
    const losses = message[TYPE] === 'close' ? message[REQUEST.close.losses] : message[REQUEST.release.losses];
    for (const [handle, reason] of losses ?? []) {
      const key = `${message[OPERATION.session]}/${handle}`;
      if (!this.#reports.has(key)) this.#reports.set(key, { reason, atMs: this.#nowMs() });
    }
  }

  received(): void {}

  /** Throws a `Violation` for a false report. Call it after the programs have ended, because it reads their signals. */
  check(observed: readonly ObservedGrant[]): void {
    for (const { grant, root } of observed) {
      const report = this.#reports.get(`${grant.lock?.session}/${grant.lock?.handle}`);
      if (report === undefined) continue;
      const { reason, atMs } = report;
      // A tick keeps its lock after its `maxHold`, until it is released, and so does its re-entry.
      const isOverrun = (each: Grant): boolean => lossOf(each) === 'max-hold' && each.lock?.state === 'released';
      if (reason === 'max-hold' && lossOf(root) === reason && [root, grant].some(isOverrun)) continue;
      const isHeldLater = observed.some((other) => other.root === root && other.lastHeldMs > atMs);
      // A signal keeps its first reason, which may be that of `close()`.
      const hasReason = [reason, 'client-closed'].includes(String(lossOf(grant))) || lossOf(root) === reason;
      if (grant.lock?.state === 'lost' && hasReason && !isHeldLater) continue;
      const truth = isHeldLater ? 'is held later' : `is ${grant.lock?.state}, with the loss ${lossOf(grant)}`;
      throw new Violation(
        'only lost locks are reported',
        `${grant.lock?.name} is reported with ${reason}, but ${truth}`,
      );
    }
  }
}

function lossOf({ view }: Grant): string | undefined {
  const reason: unknown = view.signal.reason;
  return reason instanceof LockLost ? reason.reason : undefined;
}
