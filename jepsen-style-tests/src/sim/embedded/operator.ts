import { type AdminAnswer, REPLY, TYPE } from '@lockd/client/protocol';
import { SimulatedProcess } from '@lockd/raft/testing';
import { type Backup, InitError, type InitRequest, type InitResult, initCluster } from 'lockd/service';
import { RawLink } from '../service/raw-link.ts';
import { Violation } from '../world/violation.ts';
import { dialerOf, POD_TTL_MS, PORT } from './context.ts';
import type { Fleet } from './fleet.ts';
import type { Pod } from './pod.ts';
import type { Volume } from './volume.ts';

/**
 * How long `lockd init` waits for the old cluster's leases to expire. This exceeds the instances' session TTL. The
 * observer client has a longer TTL, but its locks are not checked for conflicts.
 */
export const SHORT_PAUSE_MS: number = POD_TTL_MS + 1000;
const MAX_ATTEMPTS = 12;
/** The CLI's timeout for an admin request. */
const ANSWER_MS = 20_000;

/** One run of `lockd init`. */
export interface InitRun {
  outcome: InitResult | InitError | undefined;
  /** The lines that the command has printed. */
  readonly lines: string[];
  interrupt(): void;
}

/** A simulated operator who runs `lockd init` and `lockd finish-upgrade`. */
export class Operator {
  readonly #fleet: Fleet;
  #runs = 0;
  #last: InitRun | undefined;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  get isBusy(): boolean {
    return this.#last !== undefined && this.#last.outcome === undefined;
  }

  /** The machine whose data directory the last command or its instance advises to rename, and that directory's cluster. */
  get staleDirectory(): { readonly host: string; readonly clusterId: string } | undefined {
    const outcome = this.#last?.outcome;
    const message = outcome instanceof InitError ? outcome.message : '';
    const [, host, clusterId] =
      /^([^:]+):\d+ belongs to cluster ([\w-]+),.* rename its data directory/.exec(message) ?? [];
    if (host !== undefined && clusterId !== undefined) return { host, clusterId };
    for (const pod of this.#fleet.pods) {
      const own = /no leader of cluster ([\w-]+), to which it belongs.* and rename /.exec(pod.reason ?? '')?.[1];
      if (own !== undefined && own !== this.#fleet.clusterId) return { host: pod.host, clusterId: own };
    }
    return undefined;
  }

  /**
   * Starts `lockd init` on the machine of `pod`, with a current list of the instances. Without `pod`, it runs on a
   * machine of its own, whose DNS answers may be stale, but are never partial.
   */
  beginInit(request: InitRequest, pod?: Pod, backup?: Backup): InitRun {
    const { chance, context } = this.#fleet;
    const { world, trace, internet, dns, judge } = context;
    const name = `op${++this.#runs}`;
    const process = new SimulatedProcess(name, world, { originMs: 0, ratePpm: 0 });
    const interrupt = (): void => {
      process.die();
      internet.ended(process, pod === undefined && chance.oneIn(4) ? 'dark' : 'closed');
      run.outcome ??= new InitError('failed', 'interrupted');
    };
    const run: InitRun = { outcome: undefined, lines: [], interrupt };
    const notify = (line: string): void => {
      run.lines.push(line);
      trace.event(world.nowUs, name, line);
    };
    const dialer = dialerOf(context, { host: pod?.host ?? name, process, usesPromises: true });
    const finish = (outcome: unknown): void => {
      if (Error.isError(outcome) && !(outcome instanceof InitError)) world.fail(outcome);
      run.outcome = outcome as InitRun['outcome'];
      notify(Error.isError(outcome) ? `lockd: ${outcome.message}` : 'lockd init has succeeded');
    };
    trace.event(world.nowUs, name, 'runs lockd init', () => `${JSON.stringify(request)} on ${pod?.host ?? name}`);
    if (request.replaces !== undefined) judge.confirmedUs = world.nowUs;
    process.arrive(() => {
      world.touch();
      const discover = async (): Promise<readonly string[]> => (pod === undefined ? dns.cached() : dns.current);
      initCluster(request, { ...dialer, notify, discover, backup }).then(finish, finish);
    });
    this.#last = run;
    return run;
  }

  /** Runs `lockd init` until it succeeds, as an operator would after stale DNS answers or an interrupted command. */
  async init(request: InitRequest): Promise<InitResult> {
    for (let attempt = 1; ; attempt++) {
      const run = this.beginInit(request);
      await this.finish();
      if (!(run.outcome instanceof InitError)) return run.outcome as InitResult;
      if (attempt === MAX_ATTEMPTS) throw new Violation('init succeeds', run.outcome.message);
      // Wait before retrying, because a cluster that an interrupted `lockd init` created may be about to elect a
      // leader.
      await this.#fleet.pass(1500);
    }
  }

  /**
   * Runs the `lockd init` command that an instance suggests in its `reason`, with `--force`. Resolves to false if no
   * instance suggests one. A command with `--replaces` continues in the background. `volumes` are all disks that still
   * exist.
   */
  async followAdvice(volumes: readonly Volume[]): Promise<boolean> {
    const { chance, pods, context } = this.#fleet;
    const { judge, counters } = context;
    if (this.isBusy) return false;
    const isDataLost = volumes.every(({ clusterIds }) => clusterIds.size === 0);
    for (const pod of chance.sample(pods, pods.length)) {
      // This operator is hasty: it replaces a cluster before the outage has lasted long enough for that advice.
      const outage = /reaches no leader of cluster ([\w-]+)[;.]/.exec(pod.reason ?? '');
      const [command, replaces] = outage ?? /lockd init(?: --replaces ([\w-]+))?/.exec(pod.reason ?? '') ?? [];
      if (command === undefined) continue;
      // Do not run `lockd init` without `--replaces` on an instance with an empty disk while other disks still have
      // data. If the command reached only empty disks, it would miss the existing cluster and create a second one.
      if (replaces === undefined && !isDataLost && pod.volume.clusterIds.size === 0) continue;

      counters.add('operator followed advice');
      judge.isDataLost = isDataLost;
      this.beginInit({ replaces, force: true, pauseMs: SHORT_PAUSE_MS }, pod);
      // Wait for a `lockd init` without `--replaces` to finish. Otherwise the next fault could remove this instance
      // first, and the command could fail to find the existing cluster.
      if (replaces === undefined) await this.finish();
      return true;
    }
    return false;
  }

  /** Sends `finish-upgrade` to a random instance. Resolves to undefined without an answer. */
  async finishUpgrade(): Promise<AdminAnswer | undefined> {
    const fleet = this.#fleet;
    const { world, trace, internet } = fleet.context;
    const host = `op${++this.#runs}`;
    const process = new SimulatedProcess(host, world, { originMs: 0, ratePpm: 0 });
    const pod = fleet.chance.pick(fleet.pods);
    let answer: AdminAnswer | undefined;
    const node = `${pod.host}:${PORT}`;
    const link: RawLink = new RawLink(world, internet, process, { host, node }, (message) => {
      if (message[TYPE] === 'result') answer = message[REPLY.result.value] as AdminAnswer;
      if (message[TYPE] !== 'welcome') return;
      link.send(['admin', 1, 'finish-upgrade', {}]);
    });
    await fleet.within(ANSWER_MS, () => answer !== undefined || link.isClosed || !pod.isAlive);
    trace.event(world.nowUs, host, 'has run lockd finish-upgrade', () => `at ${pod.host}: ${JSON.stringify(answer)}`);
    process.die();
    internet.ended(process, 'closed');
    return answer;
  }

  /** Waits until the last command has ended. */
  finish(): Promise<void> {
    return this.#fleet.until('lockd init to end', 300_000, () => !this.isBusy);
  }
}
