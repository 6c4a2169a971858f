import type { EndReason, ErrorCode, ErrorDetail } from '@lockd/client/protocol';
import { BYTES, type Footprint, textBytes, textsBytes } from './footprint.ts';

/**
 * Result of a session's operation. It is kept until the client has acknowledged it, so that a repeated operation gets
 * the same answer. `live` means an acquire whose request still waits or holds. Its answer is the state of the request
 * when the client asks.
 */
export type Answer =
  | { readonly type: 'live' }
  | { readonly type: 'done'; readonly value: unknown }
  | {
      readonly type: 'refused';
      readonly code: ErrorCode;
      readonly message: string;
      readonly detail: ErrorDetail | null;
    }
  | { readonly type: 'ended'; readonly reason: EndReason };

export const LIVE: Answer = { type: 'live' };
export const DONE: Answer = { type: 'done', value: null };

const endings = new Map<EndReason, Answer>();

/**
 * Returns the stored response for a request that ended for `reason`. The objects are cached, because requests end often
 * and there are few reasons.
 */
export function endedAnswer(reason: EndReason): Answer {
  return endings.getOrInsertComputed(reason, () => ({ type: 'ended', reason }));
}

const INITIAL_SLOTS = 8;

/**
 * Estimates the heap bytes of a stored response. A refusal can keep a former holder's metadata alive. Most other
 * responses are shared constants.
 */
function answerBytes(answer: Answer | undefined): number {
  if (answer?.type === 'done') return answer.value === null ? 0 : BYTES.result;
  if (answer?.type !== 'refused') return 0;
  const metadata = answer.detail?.holder?.metadata ?? {};
  const metadataBytes = textsBytes([...Object.keys(metadata), ...Object.values(metadata)], BYTES.metadataEntry);
  return (
    BYTES.refusal + textBytes(answer.message) + metadataBytes + (answer.detail?.cycle?.length ?? 0) * BYTES.refusal
  );
}

/** Heap bytes of a ring buffer with `length` slots, without the initial slots, which `sessionBytes` counts. */
function ringBytes(length: number): number {
  return BYTES.pointer * Math.max(0, length - INITIAL_SLOTS);
}

/**
 * The stored responses to a session's operations with `seq` in (acked, acked + window]. The ring buffer grows with the
 * unacknowledged operations. The caller must check the window, because a huge `seq` would make a huge ring.
 */
export class AnswerWindow {
  /** The client has acknowledged the responses to all operations up to this sequence number. */
  acked = 0;
  // Ring buffer: the response to operation `seq` is at index `seq % length`. Only operations in (acked, acked + length]
  // are stored.
  #slots: (Answer | undefined)[] = [];
  readonly #footprint: Footprint;

  constructor(footprint: Footprint) {
    this.#footprint = footprint;
  }

  get(seq: number): Answer | undefined {
    if (seq <= this.acked || seq > this.acked + this.#slots.length) return undefined;
    return this.#slots[seq % this.#slots.length];
  }

  /** Does nothing if `seq` is already acknowledged, because the client will not ask for it again. */
  set(seq: number, answer: Answer): void {
    if (seq <= this.acked) return;
    if (seq > this.acked + this.#slots.length) this.#grow(seq);
    this.#replace(seq % this.#slots.length, answer);
  }

  acknowledge(upTo: number): void {
    const length = this.#slots.length;
    const last = Math.min(upTo, this.acked + length);
    for (let seq = this.acked + 1; seq <= last; seq++) this.#replace(seq % length, undefined);
    this.acked = upTo;
  }

  /** Frees all stored responses. Call this when the session is deleted. */
  clear(): void {
    for (const answer of this.#slots) this.#count(-answerBytes(answer));
    this.#count(-ringBytes(this.#slots.length));
    this.#slots = [];
  }

  /** Visits the stored responses by ascending `seq`. */
  forEach(visit: (seq: number, answer: Answer) => void): void {
    const length = this.#slots.length;
    // Logs of format 1 may have numbers up to 2^53 - 1. At 2^53 `seq++` changes nothing, so the loop would not
    // end.
    const last = Math.min(this.acked + length, Number.MAX_SAFE_INTEGER);
    for (let seq = this.acked + 1; seq <= last; seq++) {
      const answer = this.#slots[seq % length];
      if (answer !== undefined) visit(seq, answer);
    }
  }

  #count(bytes: number): void {
    this.#footprint.bytes += bytes;
    this.#footprint.answerBytes += bytes;
  }

  #replace(slot: number, answer: Answer | undefined): void {
    this.#count(answerBytes(answer) - answerBytes(this.#slots[slot]));
    this.#slots[slot] = answer;
  }

  #grow(seq: number): void {
    let length = Math.max(INITIAL_SLOTS, this.#slots.length);
    while (seq > this.acked + length) length *= 2;
    const grown: (Answer | undefined)[] = new Array(length).fill(undefined);
    this.forEach((kept, answer) => {
      grown[kept % length] = answer;
    });
    this.#count(ringBytes(length) - ringBytes(this.#slots.length));
    this.#slots = grown;
  }
}
