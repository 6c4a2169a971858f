/** Runs one generated program on the test cluster of `lockd/testing`. */

import { AsyncResource } from 'node:async_hooks';
import { type ConnectOptions, type LockClient, LockdError } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import { type OpenTestCluster, TestCluster } from 'lockd/service';
import { TransportTap } from '../../../workload/transport-tap.ts';
import { FencedAccount } from '../../world/fenced-account.ts';
import { Violation } from '../../world/violation.ts';
import { BatchBook } from './batch-book.ts';
import { runSteps } from './calls.ts';
import { HistoryCheck } from './history-check.ts';
import { LatchBook } from './latch-book.ts';
import { LossCheck } from './loss-check.ts';
import { Observer } from './observer.ts';
import type { Fault, Program, ProgramClient, Step } from './program.ts';
import type { Actor, Grant, Stage } from './scope.ts';
import { checkWhy } from './why-check.ts';

const TICK_MS = 250;
/**
 * A run fails as stuck if nothing happens for this long. The time exceeds every legitimate pause: a wait with a
 * timeout, a session expiry plus `lockDelay`, or the minute for which a closed client's sessionless lock request may
 * stay queued.
 */
const STUCK_MS = 65_000;

export interface RunSettings {
  /** The cluster's feature level. @default the latest */
  readonly level?: number | undefined;
  readonly trace?: ((line: string) => void) | undefined;
}

/**
 * Resolves if the program keeps all guarantees. Rejects with a `Violation`, or with an error of the code under test.
 */
export async function runProgram(program: Program, settings: RunSettings = {}): Promise<void> {
  const losses = new LossCheck(() => run.nowMs());
  const opened = await TestCluster.open(
    settings.level,
    (own) => new TransportTap(own, {}, { nowNs: () => 0 }, [losses]),
  );
  const run: ProgramRun = new ProgramRun(opened, settings);
  try {
    await run.run(program);
    losses.check(run.witness.grants);
  } finally {
    await opened.cluster.close();
  }
}

class ProgramRun implements Stage {
  readonly witness: Observer;
  readonly latches = new LatchBook();
  readonly batches: BatchBook;
  readonly #opened: Required<OpenTestCluster>;
  readonly #trace: (line: string) => void;
  readonly #outside = new AsyncResource('ProgramRun');
  readonly #actors: Actor[] = [];
  readonly #successors: Actor[] = [];
  readonly #lags = new Map<Actor, number>();
  readonly #accounts = new Map<string, FencedAccount>();
  readonly #openSpans = new Map<symbol, string>();
  readonly #failures: unknown[] = [];
  readonly #originMs: number;
  readonly #history: HistoryCheck;
  #running = 0;
  #auditor: LockClient | undefined;
  #isAuditDue = false;

  constructor(opened: Required<OpenTestCluster>, { trace }: RunSettings) {
    this.#opened = opened;
    this.#originMs = opened.nowMs();
    this.#trace = (line) => trace?.(`${String(this.nowMs()).padStart(7)}  ${line}`);
    this.witness = new Observer({
      nowMs: () => this.nowMs(),
      lagOf: (actor) => this.#lags.get(actor) ?? 0,
      onEvent: (line) => {
        this.#trace(line);
        this.#auditSoon();
      },
    });
    this.batches = new BatchBook(this.witness);
    this.#history = new HistoryCheck(this.witness, opened, this.#originMs);
  }

  nowMs(): number {
    return this.#opened.nowMs() - this.#originMs;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    if (signal?.aborted === true) return Promise.resolve();
    return new Promise((resolve) => {
      signal?.addEventListener('abort', () => resolve());
      void this.#opened.cluster.sleep(ms).then(() => {
        resolve();
        this.#auditSoon();
      });
    });
  }

  spawn(work: Promise<void>): void {
    this.#running++;
    void work.catch((error: unknown) => this.fail(error)).then(() => this.#running--);
  }

  startElsewhere(actor: Actor, step: Step): void {
    const other = this.#actorAt(this.#actors.indexOf(actor) + 1);
    this.#outside.runInAsyncScope(() => this.spawn(this.#runTask(other, [step])));
  }

  startSuccessor(actor: Actor, step: Step): void {
    const client = { options: actor.options, lagMs: this.#lags.get(actor) ?? 0 };
    const start = async (): Promise<void> => {
      const successor = await this.#connect(`the successor of ${actor.name}`, client).catch((error: unknown) => {
        if (!(error instanceof LockdError && this.witness.isDisturbed)) throw error;
      });
      if (successor === undefined) return;
      this.#successors.push(successor);
      await this.#runTask(successor, [step]);
    };
    this.#outside.runInAsyncScope(() => this.spawn(start()));
  }

  accountOf({ request }: Grant): FencedAccount {
    const name = request.names[0] as string;
    const account = this.#accounts.get(name) ?? new FencedAccount(name);
    this.#accounts.set(name, account);
    return account;
  }

  fail(error: unknown): void {
    this.#failures.push(error);
  }

  async run({ clients, tasks, faults }: Program): Promise<void> {
    const { cluster } = this.#opened;
    const auditor = await cluster.connect();
    this.#auditor = auditor;
    const sessionsBefore = (await auditor.status()).sessions;
    const actors = this.#actors;
    for (const client of clients) actors.push(await this.#connect(`client ${actors.length}`, client));

    for (const { client, atMs, steps } of tasks)
      this.spawn(this.sleep(atMs).then(() => this.#runTask(this.#actorAt(client), steps)));
    const injectAll = async (): Promise<void> => {
      for (const fault of faults) await this.#inject(fault, this.#actorAt(fault.client).client);
    };
    this.spawn(injectAll());
    await this.#until('every wait settles', async () =>
      this.#running === 0 ? undefined : `nothing happens, and these wait: ${this.witness.waiting}`,
    );
    await this.batches.checkTicks((name) => cluster.advanceUntil(auditor.inspect(name)));

    // Check for leftover locks while the sessions are still open, because closing them would hide a leaked grant.
    await this.#until('nothing is left behind', async () => {
      const rows = await cluster.advanceUntil(auditor.list());
      return rows.length === 0 ? undefined : `all bodies have ended, and the cluster has ${JSON.stringify(rows)}`;
    });
    actors.push(...this.#successors);
    for (const actor of actors) actor.isClosing = true;
    await cluster.advanceUntil(Promise.all(actors.map(({ client }) => client.close())));
    await this.#until('nothing is left behind', async () => {
      const { sessions, held, waiting } = await cluster.advanceUntil(auditor.status());
      const left = { sessions: sessions - sessionsBefore, held, waiting };
      return left.sessions + held + waiting === 0 ? undefined : `all clients are closed: ${JSON.stringify(left)}`;
    });
    await this.#until('every span ends once', async () =>
      this.#openSpans.size === 0 ? undefined : `these are open: ${[...this.#openSpans.values()].join(', ')}`,
    );
    await this.#history.check();
  }

  #tracer(): ConnectOptions['tracer'] {
    const startSpan = (name: string) => {
      const id = Symbol();
      this.#openSpans.set(id, name);
      const end = (): void => {
        if (!this.#openSpans.delete(id)) this.fail(new Violation('every span ends once', `${name} has ended twice`));
      };
      return { setAttribute() {}, setStatus() {}, end };
    };
    return { startSpan, startActiveSpan: (name, _options, run) => run(startSpan(name)) };
  }

  /** Compares the held locks with the cluster, once everything that programs have just sent has taken effect. */
  #auditSoon(): void {
    if (this.#isAuditDue) return;
    this.#isAuditDue = true;
    void this.#opened.cluster
      .sleep(1)
      .then(() => {
        this.#isAuditDue = false;
        return this.witness.audit(() => (this.#auditor as LockClient).list());
      })
      .catch((error: unknown) => {
        // Ignore SDK errors, because `list()` fails while the cluster has no quorum.
        if (!(error instanceof LockdError)) this.fail(error);
      });
  }

  #actorAt(position: number): Actor {
    return this.#actors[position % this.#actors.length] as Actor;
  }

  #runTask(actor: Actor, steps: readonly Step[]): Promise<void> {
    return runSteps({ stage: this, actor, grants: [], jobs: [], run: runSteps }, steps);
  }

  async #connect(name: string, { options, lagMs }: ProgramClient): Promise<Actor> {
    const { cluster, internet, hostOf } = this.#opened;
    const { asInBrowser, ...others } = options;
    const client = await cluster.connect({
      ...others,
      ...(asInBrowser === true && AS_IN_BROWSER),
      tracer: this.#actors.length % 2 === 1 ? this.#tracer() : undefined,
      onListenerError: (error) => this.fail(error),
      onReleaseError: (error) => {
        if (error instanceof LockdError && error.code === 'LOCKD_CLOSED') this.witness.abandoned(actor);
      },
    });
    const actor: Actor = { name, client, options, isClosing: false };
    client.on('lost', ({ reason }) => {
      this.#trace(`${name} loses its session: ${reason}`);
      if (!this.witness.isDisturbed) this.fail(new Violation('no undue loss', `${name} loses its session: ${reason}`));
    });
    this.#lags.set(actor, lagMs);
    internet.lag(hostOf(client), 'in', 1000 * lagMs);
    return actor;
  }

  async #inject({ fault, afterMs, forMs }: Fault, client: LockClient): Promise<void> {
    const { cluster, internet, hostOf, nodes } = this.#opened;
    await this.sleep(afterMs);
    this.#trace(`fault: ${fault}`);
    this.witness.isDisturbed = true;
    const host = hostOf(client);
    if (fault === 'leader dies' || fault === 'quorum lost') await cluster.killLeader();
    if (fault === 'quorum lost') await cluster.killLeader();
    for (const node of nodes) {
      if (fault === 'connection reset') internet.reset(host, node);
      if (fault === 'client deaf' || fault === 'client cut off') internet.cut(node, host);
      if (fault === 'client cut off') internet.cut(host, node);
    }
    await this.sleep(forMs);
    internet.mendHost(host);
    await cluster.restartNodes();
    this.#trace('the fault is over');
    this.witness.lastEventMs = this.nowMs();
  }

  /**
   * Advances time until `problem` returns undefined. Throws a `Violation` of the guarantee `promise` if the programs
   * make no progress for `STUCK_MS`.
   */
  async #until(promise: string, problem: () => Promise<string | undefined>): Promise<void> {
    const sinceMs = this.nowMs();
    for (;;) {
      const what = await problem();
      if (this.#failures.length > 0) throw this.#failures[0];
      if (what === undefined) return;
      if (this.nowMs() > Math.max(sinceMs, this.witness.lastEventMs) + STUCK_MS) throw new Violation(promise, what);
      await this.#opened.cluster.advance(TICK_MS);
      this.witness.sample();
      this.#history.sample();
      checkWhy(this.#auditor as LockClient, this.witness, this.nowMs()).catch((error: unknown) => {
        if (!(error instanceof LockdError)) this.fail(error);
      });
    }
  }
}
