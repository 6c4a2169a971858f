import type { NodeId } from '@lockd/raft';
import type { FrameSocket } from '../support/frame-socket.ts';
import type { PeerHello } from './handshake.ts';
import { PEER_LIMITS } from './limits.ts';
import type { PeerLink } from './peer-link.ts';
import type { PeerLog } from './peer-log.ts';
import type { PeerTransportOptions } from './transport-options.ts';

/** The parts that all connections of a node share. */
export interface ConnectionContext {
  readonly options: PeerTransportOptions;
  readonly log: PeerLog;
  /** Makes a link, not open yet, over a socket that was dialled for this peer. */
  readonly linkOver: (socket: FrameSocket, peer: NodeId) => PeerLink;
  /** Called when the link to this peer has closed, and an immediate reconnect got no response. */
  readonly onGone: (peer: NodeId) => void;
}

/**
 * The link to one peer. Dials, and dials again, from the moment the peer is known until `stop`.
 *
 * If a link ends without a goodbye, both sides try at once to connect again. The side that dials makes a new link. The
 * other one only asks whether anybody is there. If there is no answer in time, the peer is probably down, and
 * `onLinkClosed` reports that.
 */
export class PeerConnection {
  readonly name: NodeId;
  /** Whether this node dials. If not, the peer does, and this node only asks whether the peer is there. */
  readonly dials: boolean;
  readonly #context: ConnectionContext;
  #addresses: readonly string[];
  /** Number of attempts without a response. After each, the next address is tried. */
  #turn = 0;
  #isAnswered = false;
  #link: PeerLink | undefined;
  /** The peer's hello when the last link was opened. */
  #hello: PeerHello | undefined;
  /** The attempt to make the link, or to ask whether anybody is there. */
  #attempt: PeerLink | undefined;
  /** Address of the last attempt. */
  #dialled = '';
  /** Time until which failed attempts are not logged. */
  #quietUntilMs: number;
  /** Whether the current attempt decides if the peer is gone, after its link has ended. */
  #isTrial = false;
  #cancelTrial: (() => void) | undefined;
  #cancelRedial: (() => void) | undefined;
  #redialDelayMs: number = PEER_LIMITS.minRedialDelayMs;
  #unknownDelayMs: number = PEER_LIMITS.unknownRedialDelayMs;
  #isRefused = false;
  /** Why this node has refused the peer. */
  #refusal: string | undefined;
  #failure: string | undefined;
  #isStopped = false;
  /** Number of times that the peer has answered since there is no link, and has still not dialled. */
  #answers = 0;
  /** Time since when there is no link, or at which the peer was last asked for the reason. */
  #missedSinceMs: number;

  /** If `addresses` is empty, only the peer can dial. */
  constructor(name: NodeId, addresses: readonly string[], context: ConnectionContext) {
    this.name = name;
    this.dials = context.options.name < name;
    this.#addresses = addresses;
    this.#context = context;
    this.#missedSinceMs = context.options.clock.nowMs();
    this.#quietUntilMs = this.#missedSinceMs + PEER_LIMITS.warnAfterMs;
  }

  /** The open link, or undefined if there is none. */
  get link(): PeerLink | undefined {
    return this.#link;
  }

  get hello(): PeerHello | undefined {
    return this.#hello;
  }

  /** Whether one side has refused the other, and no link has been accepted by both sides since. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  /** Why this node refuses the peer. Undefined if it does not, or if the peer has gone since. */
  get refusal(): string | undefined {
    return this.#refusal;
  }

  /** Why the last attempt failed. Undefined if there is a link. */
  get failure(): string | undefined {
    return this.#link === undefined ? this.#failure : undefined;
  }

  /** Whether the peer answers, but does not reach this node. */
  get dialsWrongAddress(): boolean {
    return this.#link === undefined && !this.#isRefused && this.#answers >= PEER_LIMITS.answersWithoutLink;
  }

  /** Dials if this node has to, and has neither a link nor an attempt. */
  connect(): void {
    if (this.dials) this.#dial(false);
  }

  /**
   * If the peer has to dial and has not for a while, asks it for the reason. The reason may be that this node was
   * removed.
   */
  askIfMissed(): void {
    const nowMs = this.#context.options.clock.nowMs();
    if (this.dials || this.#link !== undefined || nowMs - this.#missedSinceMs < PEER_LIMITS.askAfterMs) return;
    this.#missedSinceMs = nowMs;
    this.#dial(false);
  }

  /** The peer asks why this node does not dial, although it has to. If the peer has moved to `address`, dials there. */
  isAskedFor(address: string | undefined): void {
    if (this.dials && address !== undefined && !this.#addresses.includes(address)) this.#dial(false, address);
  }

  /** Sets the addresses to dial, and gives up an attempt at the old ones. Returns false if nothing has changed. */
  moveTo(addresses: readonly string[]): boolean {
    if (this.#addresses.join() === addresses.join()) return false;
    this.#addresses = addresses;
    this.#redialDelayMs = PEER_LIMITS.minRedialDelayMs;
    this.#attempt?.cut();
    this.#turn = 0;
    return true;
  }

  /** Both sides have accepted each other, so this is the link from now on. */
  open(link: PeerLink, hello: PeerHello): void {
    // The peer makes a new link only if it has none. So the old one is dead, even if this side has not noticed.
    this.#link?.goodbye('replaced by a newer link');
    if (this.#attempt === link) this.#attempt = undefined;
    link.markOpen();
    this.#link = link;
    this.#hello = hello;
    this.#redialDelayMs = PEER_LIMITS.minRedialDelayMs;
    this.#answers = 0;
    this.answered();
  }

  /** A node has answered at the address of the current attempt. */
  answered(): void {
    this.#isAnswered = true;
    this.#concludeTrial(false);
  }

  /** The peer has answered, and ought to dial this node at `ownAddress`. */
  hasOnlyAnswered(ownAddress: string): void {
    this.#answers++;
    this.answered();
    if (this.dialsWrongAddress) this.#warnUnreachable(`it responds, but cannot reach this node at ${ownAddress}`);
  }

  /** One side has refused the other. So the next attempt may take its time. `reason` is given if this node has refused the peer. */
  refused(reason?: string): void {
    this.#isRefused = true;
    this.#refusal = reason;
    this.#redialDelayMs = PEER_LIMITS.refusedRedialDelayMs;
  }

  /**
   * The peer does not know this node. If this node was just added, the peer receives that entry within moments, and may
   * need the link for its next election. So the first attempts follow soon.
   */
  refusedAsUnknown(): void {
    this.refused();
    this.#redialDelayMs = Math.min(this.#unknownDelayMs, PEER_LIMITS.refusedRedialDelayMs);
    this.#unknownDelayMs = 2 * this.#redialDelayMs;
  }

  /** The link is open, and neither side refuses it. */
  accepted(): void {
    this.#unknownDelayMs = PEER_LIMITS.unknownRedialDelayMs;
    this.#isRefused = false;
    this.#refusal = undefined;
  }

  /**
   * A link or an attempt has ended. Returns true if it was the open link. Then the caller notifies the other parts and
   * calls `reconnect`.
   */
  ended(link: PeerLink): boolean {
    if (this.#attempt === link) {
      this.#attempt = undefined;
      if (!this.#isAnswered) {
        this.#turn++;
        this.#answers = 0;
      }
      this.#failure = link.failure;
      if (link.failure !== undefined) {
        this.#refusal = undefined;
        this.#warnUnreachable(link.failure);
      }
      this.#concludeTrial(true);
      this.#redialLater();
      return false;
    }
    if (this.#link !== link) return false;
    this.#link = undefined;
    this.#missedSinceMs = this.#context.options.clock.nowMs();
    this.#quietUntilMs = this.#missedSinceMs + PEER_LIMITS.warnAfterMs;
    return true;
  }

  reconnect(hasEndedOnPurpose: boolean): void {
    if (hasEndedOnPurpose) this.#redialLater();
    else this.#dial(true);
  }

  /** Stops dialling. The caller ends an existing link or attempt. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelRedial?.();
    this.#cancelTrial?.();
  }

  /** Like `stop`, but also gives up the current attempt. */
  abandon(): void {
    this.stop();
    this.#attempt?.cut();
  }

  #dial(isTrial: boolean, address = this.#addresses[this.#turn % this.#addresses.length]): void {
    if (this.#isStopped || this.#link !== undefined || this.#attempt !== undefined) return;
    // Without an address this node cannot ask whether the peer is there, so it learns nothing about the peer.
    if (address === undefined) return;
    const { options, log, linkOver } = this.#context;
    this.#cancelRedial?.();
    this.#cancelRedial = undefined;
    this.#isAnswered = false;
    this.#isTrial = isTrial;
    if (isTrial)
      this.#cancelTrial = options.clock.after(PEER_LIMITS.evidenceTimeoutMs, () => this.#concludeTrial(true));
    this.#dialled = address;
    let socket: FrameSocket;
    try {
      socket = options.dial(address);
    } catch (error) {
      const fields = { address, error: String(error) };
      log.logOnce(this.name, 'error', 'the address of a peer cannot be used', fields);
      this.#turn++;
      this.#concludeTrial(true);
      // The address may come from the peer itself, and may be corrected later.
      this.#redialLater();
      return;
    }
    this.#attempt = linkOver(socket, this.name);
  }

  /**
   * Logs why a peer cannot be reached, because the operator may have given a wrong address. Stays quiet at first, in
   * case the peer is only restarting.
   */
  #warnUnreachable(reason: string): void {
    const { options, log } = this.#context;
    const nowMs = options.clock.nowMs();
    if (nowMs < this.#quietUntilMs) return;
    this.#quietUntilMs = nowMs + PEER_LIMITS.warnEveryMs;
    log.logOnce(this.name, 'warn', 'cannot reach a peer', { address: this.#dialled, reason });
  }

  /** Ends the trial, if there is one. `isGone` means that the peer did not respond. */
  #concludeTrial(isGone: boolean): void {
    this.#cancelTrial?.();
    this.#cancelTrial = undefined;
    if (!this.#isTrial) return;
    this.#isTrial = false;
    if (isGone && this.#link === undefined && !this.#isStopped) this.#context.onGone(this.name);
  }

  #redialLater(): void {
    if (this.#isStopped || !this.dials || this.#link !== undefined) return;
    const { clock, random } = this.#context.options;
    this.#cancelRedial?.();
    const delayMs = this.#redialDelayMs + random(Math.ceil(this.#redialDelayMs / 2));
    this.#redialDelayMs = Math.min(
      this.#redialDelayMs * 2,
      Math.max(PEER_LIMITS.maxRedialDelayMs, this.#redialDelayMs),
    );
    this.#cancelRedial = clock.after(delayMs, () => this.#dial(false));
  }
}
