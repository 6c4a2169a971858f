import { ClusterIdCheck } from '../connection/cluster-id-check.ts';
import { Connector, type ConnectorOptions } from '../connection/connector.ts';
import { LeaderRouting } from '../connection/leader-routing.ts';
import type { Link } from '../connection/link.ts';
import type { Transport } from '../connection/transport.ts';
import { UnrefTransport } from '../connection/unref-transport.ts';
import { showCallers } from '../errors/callers.ts';
import { Deferred, rejection, settledAs } from '../errors/deferred.ts';
import {
  closedError,
  LockdError,
  noQuorumError,
  overloadedError,
  type Refusal,
  refusalError,
  unacknowledgedError,
  unauthorizedError,
  unsupportedError,
} from '../errors/errors.ts';
import { countAsHandled } from '../errors/expected-errors.ts';
import { warnOf } from '../errors/warnings.ts';
import { type ClientMessage, type OpenOptions, type Outcome, type ServerMessage } from '../protocol/index.ts';
import type { Answers } from '../requests/answers.ts';
import { BackgroundReleases } from '../requests/background-releases.ts';
import { Blockers } from '../requests/blockers.ts';
import { traceWait } from '../requests/diagnostics-channels.ts';
import { EarlyCalls } from '../requests/early-calls.ts';
import type { Hold } from '../requests/hold.ts';
import { KEYED_LEVEL, type KeyedCallSpec, KeyedCalls, type KeyedResponse } from '../requests/keyed-calls.ts';
import { LockRequest } from '../requests/lock-request.ts';
import { Queries } from '../requests/queries.ts';
import { ReleaseTimeout } from '../requests/release-timeout.ts';
import type { RequestHost } from '../requests/request-host.ts';
import { newestFeature, type RequestSpec } from '../requests/request-spec.ts';
import { WATCH_LEVEL, Watches } from '../requests/watches.ts';
import { Emitter } from '../session/events.ts';
import { PlainOperation } from '../session/operation.ts';
import type { Session } from '../session/session.ts';
import { SessionManager, STALL_MS } from '../session/session-manager.ts';
import type { Clock, Instant } from '../time/clock.ts';
import type { KeepContext } from '../time/context.ts';
import type { Random } from '../time/random.ts';
import { TimerQueue } from '../time/timer-queue.ts';
import { IncomingMessages } from './incoming-messages.ts';

/** The client's options, with all defaults applied. */
export interface CoreOptions extends Pick<RequestHost, 'isStrict' | 'isOnRealTime' | 'prefix'> {
  readonly endpoints: readonly string[];
  readonly resolveEndpoints: (() => Promise<readonly string[]>) | undefined;
  /** The endpoints as error messages show them. */
  readonly endpointsText: string;
  readonly clusterId: string | undefined;
  readonly ttlMs: number;
  readonly openOptions: OpenOptions | null;
  readonly credentials: string | null;
  readonly clientName: string;
  readonly identity: ConnectorOptions['identity'];
  readonly connectTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly releaseTimeoutMs: number;
  readonly maxPending: number;
  readonly onReleaseError: (error: unknown) => void;
  readonly onListenerError: (error: unknown) => void;
}

export interface CoreParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly transport: Transport;
  readonly keepContext: KeepContext;
}

/**
 * The core of a client. It turns calls into operations, sends them in one frame per event-loop turn, and dispatches the
 * responses. `Connector` manages connections, `SessionManager` sessions, and `TimerQueue` deadlines.
 */
export class ClientCore implements RequestHost {
  readonly events: Emitter;
  readonly timers: TimerQueue;
  readonly connector: Connector;
  readonly releaseTimeout: ReleaseTimeout;
  readonly backgroundReleases: BackgroundReleases = new BackgroundReleases();
  readonly random: Random;
  readonly keyed: KeyedCalls = new KeyedCalls(this);
  readonly watches: Watches = new Watches(this);
  readonly keepContext: KeepContext;
  readonly blockers: Blockers = new Blockers((build) => this.query(build));
  earlyCalls: EarlyCalls | undefined;

  readonly #options: CoreOptions;
  readonly #transport: UnrefTransport;
  readonly #clock: Clock;
  readonly #routing: LeaderRouting;
  readonly #sessionManager: SessionManager;
  readonly #queries: Queries;
  readonly #incoming: IncomingMessages;
  /** Checks that all endpoints belong to one cluster. Undefined if `clusterId` was given, or there is one endpoint. */
  readonly #clusterIdCheck: ClusterIdCheck | undefined;
  /** Called when locks may have been released. */
  onProgress: () => void = () => {};
  onSignalRead: RequestHost['onSignalRead'] = () => {};
  /** Messages that belong to the connection. They are sent before the sessions' operations. */
  readonly #control: ClientMessage[] = [];
  #nextId = 1;
  #isFlushScheduled = false;

  /** Settles when the first session is open, or `connect` fails. */
  #opening: Deferred<void> | undefined;
  #closed: Promise<void> | undefined;
  readonly #closeDelays = new Set<Promise<unknown>>();
  #isClosing = false;
  #isStopped = false;
  #cancelConnectWarning: (() => void) | undefined;
  /** Whether work of the program keeps an unreferenced client alive. */
  #hasRunningBodies: () => boolean = () => false;
  readonly #forgetPage: () => void = onPageHide((mayReturn) => this.#leavePage(mayReturn));

  constructor(options: CoreOptions, parts: CoreParts) {
    this.#options = options;
    this.#clock = parts.clock;
    this.#transport = new UnrefTransport(parts.transport);
    this.keepContext = parts.keepContext;
    this.random = parts.random;
    this.events = new Emitter(options.onListenerError, parts.keepContext);
    const random = (): number => parts.random.next();
    this.#routing = new LeaderRouting(options.endpoints, random);
    this.timers = new TimerQueue(parts.clock, this);
    this.connector = new Connector(this, options, this.#routing, {
      timers: this.timers,
      transport: this.#transport,
      random,
    });
    this.connector.ttlMs = options.ttlMs;
    this.#sessionManager = new SessionManager(this, options, parts.random);
    this.#queries = new Queries(options, this.timers);
    this.releaseTimeout = new ReleaseTimeout(options, this.timers);
    this.#incoming = new IncomingMessages(this, {
      timers: this.timers,
      events: this.events,
      connector: this.connector,
      routing: this.#routing,
      sessionManager: this.#sessionManager,
      queries: this.#queries,
      keyed: this.keyed,
      watches: this.watches,
    });
    if (options.clusterId === undefined && (options.endpoints.length > 1 || options.resolveEndpoints !== undefined))
      this.#clusterIdCheck = new ClusterIdCheck(this, options, { clock: parts.clock, transport: this.#transport });
  }

  get session(): Session {
    return this.#sessionManager.current;
  }

  get prefix(): string {
    return this.#options.prefix;
  }

  get requestTimeoutMs(): number {
    return this.#options.requestTimeoutMs;
  }

  get maxPending(): number {
    return this.#options.maxPending;
  }

  get isOnRealTime(): boolean {
    return this.#options.isOnRealTime;
  }

  get isStrict(): boolean {
    return this.#options.isStrict;
  }

  /** Resolves after `ms`. Keeps the process alive, because the caller waits for what comes next. */
  pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.after(ms, resolve, true);
    });
  }

  // Calls from the API.

  /** Resolves when the first session is open. */
  connect(): Promise<void> {
    const opening = new Deferred<void>();
    this.#opening = opening;
    const now = this.timers.now();
    const timeout = this.timers.alarmIn(this.#options.connectTimeoutMs, now, () => this.failOpening(this.#noSession()));
    this.connector.start(now);
    const done = (): void => this.timers.waits.remove(timeout);
    opening.promise.then(done, done);
    return opening.promise;
  }

  /** Starts to connect, and never gives up. Calls wait until the client is ready, each within its own deadline. */
  connectInBackground(): void {
    this.earlyCalls = new EarlyCalls(this.#options);
    // A client that only campaigns in an election has no call that would report a wrong address.
    const warn = (): void => warnOf(this.#noSession(), 'The client keeps trying.');
    if (this.isOnRealTime) this.#cancelConnectWarning = this.#clock.after(this.#options.connectTimeoutMs, warn, false);
    this.connector.start(this.timers.now());
  }

  #noSession(): LockdError {
    const { connectTimeoutMs, endpointsText } = this.#options;
    return this.#noAnswer(
      `no session within ${connectTimeoutMs} ms at ${endpointsText}: ${this.connector.lastFailure}`,
    );
  }

  /** Resumes the early calls if the client has become ready. */
  #checkReady(): void {
    const { earlyCalls } = this;
    if (earlyCalls === undefined || !this.hasSession || !this.isOneCluster) return;
    this.earlyCalls = undefined;
    this.#failUnsupported();
    earlyCalls.end();
  }

  /** Fails the calls that were made before the level of this cluster was known, and need a higher one. */
  #failUnsupported(): void {
    for (const request of this.requests()) {
      const error = this.#unsupportedIn(request.spec);
      if (error !== undefined) request.cancel(error);
    }
    if (this.level < KEYED_LEVEL) this.keyed.failAll(this.#keyedUnsupported());
  }

  #unsupportedIn(spec: RequestSpec): unknown {
    const feature = newestFeature(spec);
    try {
      if (feature !== undefined) this.requireLevel(...feature);
      return undefined;
    } catch (error) {
      return error;
    }
  }

  /** Stops the connections from keeping the process alive. The timer does so while anything is pending. */
  unref(hasRunningBodies: () => boolean): void {
    this.#hasRunningBodies = hasRunningBodies;
    this.#transport.unref();
    this.arm(this.timers.now());
  }

  /**
   * Sends an acquire. Resolves with undefined if `once` was done already. Rejects with LOCKD_CLOSED, LOCKD_OVERLOADED or
   * the signal's reason without sending.
   */
  request<Answer>(spec: RequestSpec, answers: Answers<Answer>): Promise<Answer | undefined> {
    if (this.#isClosing) return rejection(closedError('not-applied'));
    if (spec.signal?.aborted === true) {
      const aborted = rejection(spec.signal.reason);
      countAsHandled(aborted);
      return aborted;
    }
    if (this.#clusterIdCheck?.refusal !== undefined) return rejection(this.#clusterIdCheck.refusal);
    const unsupported = this.earlyCalls === undefined ? this.#unsupportedIn(spec) : undefined;
    if (unsupported !== undefined) return rejection(unsupported);
    const { session } = this;
    const { maxPending, requestTimeoutMs } = this.#options;
    if (session.queuedCount >= maxPending) {
      const message = `${maxPending} operations of this client are queued for sending: slow down, or wait for earlier ones`;
      return rejection(overloadedError(message));
    }
    const now = this.timers.now();
    const request = new LockRequest(this, session, spec, answers);
    request.begin(now, requestTimeoutMs);
    session.submit(request);
    this.flushSoon();
    const answer = traceWait(request, now, this.timers) as Promise<Answer | undefined>;
    return settledAs(answer, [spec], showCallers);
  }

  /** Sends a request for a keyed lock, and repeats it until it has a response. */
  callKeyed(spec: KeyedCallSpec): Promise<KeyedResponse> {
    const { maxPending } = this.#options;
    if (this.#isClosing) return rejection(closedError('not-applied'));
    if (spec.signal?.aborted === true) return rejection(spec.signal.reason);
    if (this.#clusterIdCheck?.refusal !== undefined) return rejection(this.#clusterIdCheck.refusal);
    if (spec.acquire !== undefined && this.keyed.size >= maxPending)
      return rejection(overloadedError(`${maxPending} calls for keyed locks are pending: wait for earlier ones`));
    if (this.earlyCalls === undefined && this.level < KEYED_LEVEL) return rejection(this.#keyedUnsupported());
    return this.keyed.add(spec);
  }

  #keyedUnsupported(): LockdError {
    return unsupportedError('a keyed lock', KEYED_LEVEL, this.level);
  }

  /** Sends an operation of the session that is not a request for a lock. */
  operate(build: (session: number, seq: number, acked: number) => ClientMessage): Promise<unknown> {
    if (this.#isClosing) return rejection(closedError('not-applied'));
    const operation = new PlainOperation(build);
    this.session.submitUrgent(operation);
    this.flushSoon();
    return operation.deferred.promise;
  }

  /**
   * Like `operate`, but rejects if the endpoints belong to two clusters. Once `ended` aborts, the operation is dropped
   * if it is unsent. A signal serves one operation at a time.
   */
  operateUntil(ended: AbortSignal, build: Parameters<ClientCore['operate']>[0]): Promise<unknown> {
    if (this.#isClosing) return rejection(closedError('not-applied'));
    const send = async (): Promise<unknown> => {
      if (!this.isOneCluster) await this.checkCluster();
      ended.throwIfAborted();
      if (!this.acceptsOperations) throw closedError('not-applied');
      const operation = new PlainOperation(build);
      const { session } = this;
      session.submitUrgent(operation);
      this.flushSoon();
      ended.onabort = () => {
        session.withdraw(operation);
        operation.deferred.reject(ended.reason);
      };
      return await operation.deferred.promise;
    };
    return this.isOneCluster ? send() : this.delayClose(send());
  }

  /** Makes `close` keep the session open until `work` has settled, within its timeout. Returns `work`. */
  delayClose<Value>(work: Promise<Value>): Promise<Value> {
    const forget = (): void => void this.#closeDelays.delete(work);
    this.#closeDelays.add(work);
    work.then(forget, forget);
    return work;
  }

  /** Whether an operation would be sent before the end of the session. This stays true while `close` is delayed. */
  get acceptsOperations(): boolean {
    return !this.#isClosing || !(this.#isStopped || this.session.isOver || this.session.closing !== undefined);
  }

  /** The cluster level, as far as this client knows it. */
  get level(): number {
    return this.#incoming.level;
  }

  /**
   * Throws LOCKD_UNSUPPORTED if the cluster level is below `level`, because older nodes would ignore the fields for
   * `what`. Call it inside a `boundedCall`, because an early call does not know the level yet. Lock requests declare
   * their features in `newestFeature` instead.
   */
  requireLevel(level: number, what: string): void {
    if (this.#incoming.level < level) throw unsupportedError(what, level, this.#incoming.level);
  }

  /** Reads the lock table. Rejects if the endpoints belong to two clusters. */
  async read(build: (id: number) => ClientMessage): Promise<unknown> {
    const isHeldBack = this.backgroundReleases.barrier();
    await this.checkCluster();
    return this.query(build, isHeldBack);
  }

  /** Whether `checkCluster` has nothing to wait for or to reject. */
  get isOneCluster(): boolean {
    const check = this.#clusterIdCheck;
    return check === undefined || (check.isDecided && check.refusal === undefined);
  }

  /** Rejects if the endpoints belong to two clusters. */
  async checkCluster(): Promise<void> {
    await this.#clusterIdCheck?.decided;
    if (this.#clusterIdCheck?.refusal !== undefined) throw this.#clusterIdCheck.refusal;
  }

  noResponse(timeoutMs: number, outcome: Outcome): LockdError {
    return this.#noAnswer(`no response within ${timeoutMs} ms: ${this.connector.silence}`, outcome);
  }

  /** Sends a read, and repeats it on the next connection. Rejects with LOCKD_NO_QUORUM after `requestTimeoutMs`. */
  query(build: (id: number) => ClientMessage, isHeldBack?: () => boolean): Promise<unknown> {
    if (this.#isClosing) return rejection(closedError('not-applied'));
    if (this.#queries.isFull) return rejection(overloadedError('too many reads are pending: wait for earlier ones'));
    const id = this.nextId();
    const answer = this.#queries.add(
      id,
      build,
      this.timers.now(),
      (timeoutMs) => this.#noAnswer(`no response within ${timeoutMs} ms: ${this.connector.lastFailure}`),
      isHeldBack,
    );
    this.flushSoon();
    return answer;
  }

  /** Makes the error for a read without a response, which has changed nothing. */
  #noAnswer(message: string, outcome: Outcome = 'not-applied'): LockdError {
    return this.connector.authFailure === undefined
      ? noQuorumError(message, outcome)
      : unauthorizedError(this.connector.authFailure, outcome);
  }

  requests(): readonly LockRequest[] {
    return this.#sessionManager.requests().filter((request) => request instanceof LockRequest);
  }

  /** Lazily yields the locks under which work may run: held ones, and unreleased ones of a session that an operator is ending. */
  *holds(now: Instant): Generator<Hold, undefined> {
    for (const request of this.session.requests.values())
      if (request instanceof LockRequest && request.hold?.isHeld(now) === true) yield request.hold;
    yield* this.#sessionManager.lingering() as Iterable<Hold>;
  }

  /**
   * Stops renewing and leaves the session to its TTL. `why` goes to `onReleaseError`. If closing the connection would
   * release the locks (`onDisconnect: 'release'`), it stays open for the TTL, or until the returned function is called.
   */
  leave(why: LockdError): () => void {
    // A wait that stayed in its queue could be granted to nobody, or make another client's wait look like a deadlock.
    this.keyed.cancelAcquires(false);
    for (const request of this.requests()) request.cancel(closedError(request.seq === 0 ? 'not-applied' : 'unknown'));
    this.#flush();
    const isBound = this.#options.openOptions?.releaseOnDisconnect === true;
    let closeLink = isBound ? this.connector.link?.park() : undefined;
    const disconnect = (): void => {
      cancelTimer?.();
      closeLink?.();
      closeLink = undefined;
    };
    const cancelTimer = closeLink && this.#clock.after(this.session.ttlMs, disconnect, false);
    this.releaseTimeout.report(why);
    this.#queries.failAll(closedError('not-applied'));
    this.#stop(true);
    return disconnect;
  }

  /** See `Clock.afterStandstill`. */
  afterStandstill(callback: () => void): (() => void) | undefined {
    return this.#clock.afterStandstill?.(callback);
  }

  /** Releases everything, ends the session and closes the connection. Takes at most `timeoutMs`; never rejects. */
  close(timeoutMs: number): Promise<void> {
    this.#closed ??= this.#isStopped ? Promise.resolve() : this.#close(timeoutMs);
    return this.#closed;
  }

  async #close(timeoutMs: number): Promise<void> {
    // First, because this may add releases.
    this.keyed.cancelAcquires(false);
    this.#isClosing = true;
    const now = this.timers.now();
    this.timers.enforce(now);
    const { session } = this;
    this.#sessionManager.dropRequests();
    this.#queries.failAll(closedError('not-applied'));
    let ended = this.#sessionManager.closeEnding();
    if (session.id !== 0 && !session.isOver) {
      // Queued after pending releases, so that their callers get the real outcome.
      const finish = (): Promise<void> => (this.session.isOver ? Promise.resolve() : this.#sessionManager.finish());
      const own = this.keyed.size === 0 && this.#closeDelays.size === 0 ? finish() : this.#whenIdle().then(finish);
      ended = ended?.then(() => own) ?? own;
    }
    const what = 'the end of the session was not acknowledged';
    this.#stop(
      ended === undefined || (await this.releaseTimeout.wait(ended, now, what, 'it expires after its TTL', timeoutMs)),
    );
  }

  async #whenIdle(): Promise<void> {
    // Keyed calls are sent only while the session is attached.
    await this.keyed.whenIdle();
    while (this.#closeDelays.size > 0) await Promise.allSettled(this.#closeDelays);
  }

  /** Frees the locks when the page is left. Sends at once, because an unloading page runs no later task. */
  #leavePage(mayReturn: boolean): void {
    if (mayReturn) this.#sessionManager.startAnew(this.timers.now());
    else void this.close(this.#options.releaseTimeoutMs);
    this.#flush();
  }

  /** Aborts `connect`. Does nothing once a session is open. */
  cancelOpening(reason: unknown): void {
    if (this.isOpening) this.failOpening(reason);
  }

  get isOpening(): boolean {
    return this.#opening !== undefined;
  }

  failOpening(error: unknown): void {
    const opening = this.#opening;
    this.#opening = undefined;
    this.#stop(true);
    opening?.fail(error);
  }

  #stop(isClean: boolean): void {
    this.#isClosing = true;
    this.#sessionManager.stop(isClean ? closedError() : unacknowledgedError());
    this.keyed.failAll();
    this.watches.end(false);
    this.#isStopped = true;
    this.#cancelConnectWarning?.();
    this.earlyCalls?.end(closedError('not-applied'));
    this.#forgetPage();
    this.timers.stop();
    this.connector.stop();
    this.#clusterIdCheck?.stop();
  }

  // Time.

  enforce(now: Instant): void {
    this.#sessionManager.enforce(now);
  }

  get isAlone(): boolean {
    return this.connector.link === undefined || this.#transport.isUnreferenced;
  }

  get isAwaited(): boolean {
    return this.session.isAwaited || this.keyed.isAwaited || this.watches.size > 0 || this.#hasRunningBodies();
  }

  get hasRequests(): boolean {
    return this.session.requests.size > 0;
  }

  onTime(now: Instant): void {
    this.#sessionManager.checkDeadlines(now);
    const { link } = this.connector;
    if (link !== undefined && this.#sessionManager.isAttachStalled(now)) {
      this.connector.giveUp(link, `${link.address} did not attach the session within ${STALL_MS} ms`, now);
    }
    this.connector.onTime(now);
    this.#clusterIdCheck?.onTime(now);
    this.onProgress();
    this.arm(now);
  }

  arm(now: Instant): void {
    const checkDueMs = this.#clusterIdCheck?.dueMs() ?? Number.POSITIVE_INFINITY;
    const dueMs = Math.min(this.#sessionManager.dueMs(now), this.connector.dueMs(now), checkDueMs);
    if (dueMs !== Number.POSITIVE_INFINITY) this.timers.wakeAt(dueMs);
  }

  // Sending.

  nextId(): number {
    return this.#nextId++;
  }

  send(message: ClientMessage): void {
    this.#control.push(message);
    this.flushSoon();
  }

  flushSoon(): void {
    if (this.#isFlushScheduled) return;
    if (this.connector.link === undefined) {
      // There is no connection. Set the timer, so that the process does not end before its callers have a response.
      this.arm(this.timers.now());
      return;
    }
    this.#isFlushScheduled = true;
    this.#clock.endOfTurn(this.#flush);
  }

  readonly #flush = (): void => {
    this.#isFlushScheduled = false;
    const { link } = this.connector;
    if (link === undefined || this.#isStopped) return;
    const now = this.timers.now();
    this.timers.enforce(now);
    if (this.connector.link !== link) return;
    const out = this.#control.splice(0);
    this.#queries.take(out);
    // An attached session shows that this node belongs to the right cluster.
    const isVerified = this.mayAcquire && this.session.isAttached;
    if (isVerified) this.keyed.take(out);
    this.#sessionManager.take(now, out);
    // Before the watches are added, because a node that does not respond to those is not silent.
    if (out.length > 0) link.silentSinceMs ??= now.monotonicMs;
    if (isVerified && this.watches.hasWork) this.#takeWatches(out);
    if (out.length === 0) {
      // An operation that cannot be sent yet must keep the process alive too.
      if (this.#transport.isUnreferenced) this.arm(now);
      return;
    }
    link.send(out);
    this.arm(now);
  };

  #takeWatches(out: ClientMessage[]): void {
    if (this.level >= WATCH_LEVEL) this.watches.take(out);
    else this.watches.failAll(unsupportedError('watching a lock', WATCH_LEVEL, this.level));
  }

  // Events of the cluster ID check.

  get mayAcquire(): boolean {
    return this.earlyCalls === undefined && this.#clusterIdCheck?.isDecided !== false;
  }

  onOneCluster(): void {
    this.#checkReady();
    this.flushSoon();
  }

  onTwoClusters(error: LockdError): void {
    this.earlyCalls?.end(error);
    if (this.isOpening) this.failOpening(error);
    else for (const request of this.requests()) request.cancel(error);
    this.keyed.failAll(error);
    this.watches.refuseAll(error);
  }

  // From the connector.

  onClusterId(endpoint: string, clusterId: string): void {
    this.#clusterIdCheck?.record(endpoint, clusterId);
  }

  onEndpoints(endpoints: readonly string[]): void {
    this.#clusterIdCheck?.setEndpoints(endpoints);
  }

  onWrongCluster(message: string): void {
    if (this.#opening !== undefined)
      this.failOpening(new LockdError('LOCKD_PROTOCOL', message, { retryable: false, outcome: 'not-applied' }));
  }

  claimSessions(): readonly (readonly [session: number, nonce: string, epoch: number])[] {
    return this.#sessionManager.claim();
  }

  get hasSession(): boolean {
    return this.#sessionManager.hasSession;
  }

  get mayMove(): boolean {
    return (
      this.#options.openOptions?.releaseOnDisconnect !== true ||
      !(this.hasRequests || this.#sessionManager.lingering().next().done !== true)
    );
  }

  onLink(link: Link, isAttaching: boolean, now: Instant): void {
    this.#incoming.linked(link);
    this.#control.length = 0;
    this.#sessionManager.linked(isAttaching, new Set(link.hello?.sessions?.map(([session]) => session)), now);
    this.#queries.repeat();
    this.keyed.repeatAll();
    this.watches.repeat();
    this.#clusterIdCheck?.begin(now);
    this.flushSoon();
    this.arm(now);
  }

  onUnlinked(link: Link, reason: string, now: Instant): void {
    this.#control.length = 0;
    this.#sessionManager.unlinked(now);
    this.#incoming.unlinked(link, reason);
  }

  onFrameEnd(): void {
    // Answers make room in the window, and repeats may be due.
    if (this.#sessionManager.hasWork || this.#queries.hasWork || this.keyed.hasUnsent || this.watches.hasWork)
      this.flushSoon();
    if (this.#isClosing) this.#sessionManager.checkAllReleased();
    this.onProgress();
  }

  onMessage(link: Link, message: ServerMessage): void {
    this.#incoming.onMessage(link, message);
  }

  // From the messages.

  onOpened(now: Instant): void {
    this.#opening?.resolve();
    this.#opening = undefined;
    this.#cancelConnectWarning?.();
    // The session may be the first one in a successor cluster.
    if (this.earlyCalls === undefined) this.#failUnsupported();
    this.#clusterIdCheck?.sessionOpened(now);
    this.#checkReady();
  }

  // Events of the session manager.

  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Fails `connect` if a retry cannot help. After the first session, the client always retries. */
  onOpenRefused(refusal: Refusal): boolean {
    // Too old an `openedAfter`: only the welcome of another connection has a newer index.
    if (refusal.code === 'LOCKD_SESSION_EXPIRED') this.connector.link?.fail(refusal.message);
    const isFinal = refusal.code === 'LOCKD_UNAUTHORIZED' || refusal.code === 'LOCKD_INVALID';
    if (!isFinal) return false;
    if (this.#opening === undefined) {
      // The same `open` was valid before, so the log has lost the entry that it names. Only the message text
      // distinguishes this from a gateway's rejection. That text is replicated state and never changes.
      if (refusal.code === 'LOCKD_INVALID' && /^openedAfter \d+ is not an index/.test(refusal.message))
        this.connector.sawRollback(this.timers.now());
      return false;
    }
    this.failOpening(refusalError(refusal));
    return true;
  }
}

interface Page {
  readonly addEventListener?: (type: 'pagehide', listener: (event: PageHide) => void) => void;
  readonly removeEventListener?: (type: 'pagehide', listener: (event: PageHide) => void) => void;
}

interface PageHide {
  /** Whether the browser may keep the page and show it again. */
  readonly persisted?: boolean;
}

/**
 * Calls `leave` when the page is left, the last moment at which it can still send; returns a function that ends this. Other runtimes have
 * neither pages nor this event.
 */
function onPageHide(leave: (mayReturn: boolean) => void): () => void {
  const page = globalThis as unknown as Page;
  const listener = ({ persisted }: PageHide): void => leave(persisted === true);
  page.addEventListener?.('pagehide', listener);
  return () => page.removeEventListener?.('pagehide', listener);
}
