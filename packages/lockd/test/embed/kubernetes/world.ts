import { EventEmitter } from 'node:events';
import { Chance } from '@lockd/raft/testing';
import { OTHER_SECRET } from '../../../src/embed/discovery/control-connection.ts';
import type { LogSummary, Report } from '../../../src/embed/discovery/protocol.ts';
import type { Pod, PodApi } from '../../../src/embed/kubernetes/pod.ts';
import type { ControllerEnvironment } from '../../../src/embed/worker-thread/member/controller.ts';
import { AutoInit } from '../../../src/embed/worker-thread/pod/auto-init.ts';
import type { Plan } from '../../../src/embed/worker-thread/pod/conditions.ts';
import type { FrameSocket } from '../../../src/support/frame-socket.ts';
import { silentLogger } from '../../../src/support/log.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { clientOf, OLD, pod, SELF } from './examples.ts';

/** A fake Kubernetes namespace with scripted instances. The code under test runs in pod `a`. */
export class World {
  readonly clock = new FakeClock();
  readonly pods = new Map<string, Pod>();
  readonly reports = new Map<string, Report>();
  readonly sockets = new Map<string, EventEmitter>();
  readonly requests: { op: string; client: string; args: Record<string, unknown>; atMs: number }[] = [];
  /** Client URLs at which a connection attempt hangs. Other URLs without a report refuse the connection. */
  readonly silent = new Set<string>();
  readonly withOtherSecret = new Set<string>();
  /** The client URLs of all connection attempts. */
  readonly dials: string[] = [];
  /** Client URLs of instances that another `lockd init` has reserved. */
  readonly reserved = new Set<string>();
  /** Fields of the answers to `quarantine`, by client URL. */
  readonly summaries = new Map<string, Partial<LogSummary>>();
  /** Client URLs whose connections the code under test has closed. */
  readonly closed = new Set<string>();
  /** Until when an instance's thread is blocked, which delays its answers. By client URL. */
  readonly blockedUntilMs = new Map<string, number>();
  /** Called before an instance answers. A result replaces the answer. */
  onRequest = (_op: string, _client: string): object | undefined => undefined;
  /** Called before the fake API answers a pod list request. */
  onList = (_selector: string | undefined): void => {};
  outcome: string | undefined;

  constructor(...reports: Report[]) {
    for (const each of reports) this.add(each);
  }

  add(instance: Report, more: Partial<Pod> = {}): void {
    const name = new URL(instance.client).hostname;
    this.pods.set(name, pod(name, more));
    this.reports.set(instance.client, instance);
  }

  clientsOf(op: string): string[] {
    return [...new Set(this.requests.flatMap((request) => (request.op === op ? request.client : [])))];
  }

  get bootstrap() {
    return this.requests.find(({ op }) => op === 'bootstrap');
  }

  readonly list: PodApi['list'] = async ({ selector }) => {
    this.onList(selector);
    return [...this.pods.values()].filter(({ labels }) => selector === undefined || labels['app'] === 'shop');
  };

  /** Stops the instance in the pod with this name, and removes the pod. */
  remove(name: string): void {
    this.pods.delete(name);
    this.reports.delete(clientOf(name));
    this.sockets.get(clientOf(name))?.emit('close');
  }

  /** Starts one attempt to create a cluster automatically, and stores its result in `outcome`. */
  start(plan: Plan): this {
    const ignore = (): void => {};
    const api = { list: this.list, watch: async () => {} };
    const callbacks = { notify: ignore, onProgress: ignore, onOutsiders: ignore };
    void new AutoInit(plan, { clock: this.clock, dial: this.dial, api, self: SELF, clientOf, ...callbacks })
      .run()
      .then(
        () => 'done',
        (error: unknown) => (error as Error).message,
      )
      .then((outcome) => (this.outcome = outcome));
    return this;
  }

  /** Returns the environment of an instance without data at the address `a`, which discovers every pod. */
  environment(log = silentLogger): ControllerEnvironment {
    return {
      client: clientOf('a'),
      store: { path: '/data/member', read: async () => undefined },
      dial: this.dial,
      discover: async () => [...this.pods.keys()].map(clientOf),
      newName: () => 'start-a',
      initCommand: 'lockd init',
      node: { clock: this.clock, log, random: Chance.of(1, 'instance').below },
    } as unknown as ControllerEnvironment;
  }

  /** Passes some seconds, and resolves to the requests and connection attempts per second. */
  async rates(seconds: number): Promise<{ queries: number; dials: number }> {
    const [queries, dials] = [this.requests.length, this.dials.length];
    await this.pass(1000 * seconds);
    return { queries: (this.requests.length - queries) / seconds, dials: (this.dials.length - dials) / seconds };
  }

  async pass(ms: number): Promise<this> {
    for (let passedMs = 0; passedMs < ms; passedMs += 250) {
      await new Promise(setImmediate);
      this.clock.advance(250);
    }
    await new Promise(setImmediate);
    return this;
  }

  readonly dial = (client: string): FrameSocket => {
    const socket = new EventEmitter();
    this.dials.push(client);
    const send = (frame: string): void => {
      const [[type, id, op, args]] = JSON.parse(frame);
      const instance = this.reports.get(client);
      if (type !== 'admin' || instance === undefined) return;
      this.requests.push({ op, client, args, atMs: this.clock.nowMs() });
      if (op === 'reserve' || op === 'process') this.sockets.set(client, socket);
      if (op === 'bootstrap') this.reports.set(client, { ...instance, leader: client });
      const pause = { pauseMs: args?.pauseMs ?? 60_000, coveredTtlMs: 0, longestTtlMs: 0 };
      const summary = { index: instance.index, term: 1, ...pause, ...this.summaries.get(client) };
      const answer = op === 'quarantine' ? summary : op === 'bootstrap' ? { cluster: OLD } : instance;
      const isRefused = op === 'reserve' && this.reserved.has(client);
      const result = isRefused ? { ok: false, reason: 'reserved', message: 'in progress' } : { ok: true, ...answer };
      const response = JSON.stringify([['result', id, this.onRequest(op, client) ?? result]]);
      const respond = (): void => void socket.emit('message', response);
      const delayMs = (this.blockedUntilMs.get(client) ?? 0) - this.clock.nowMs();
      if (delayMs > 0) this.clock.after(delayMs, respond);
      else queueMicrotask(respond);
    };
    queueMicrotask(() => {
      if (this.withOtherSecret.has(client)) socket.emit('error', { code: OTHER_SECRET, message: 'untrusted' });
      else if (this.reports.has(client)) socket.emit('open');
      else if (!this.silent.has(client)) socket.emit('error', { code: 'ECONNREFUSED' });
    });
    return Object.assign(socket, { send, terminate: () => this.closed.add(client) }) as unknown as FrameSocket;
  };
}
