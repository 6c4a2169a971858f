import { type MessagePort, Worker } from 'node:worker_threads';
import type { Transport, WebSocketTransportOptions } from '@lockd/client';
import type { NodeStatus } from '@lockd/client/protocol';
import { assertNever } from '@lockd/raft';
import { checkConfiguration, DEFAULTS, type NodeConfiguration } from '../config/settings.ts';
import type { NodeMode } from '../node/lock-node.ts';
import { claimDataDirectory } from '../storage/directory-claim.ts';
import { NodeStartError, NodeStoppedError } from '../storage/node-error.ts';
import { realClock } from '../support/clock.ts';
import { type Logger, silentLogger } from '../support/log.ts';
import type { EmbeddedNode, EmbeddingOptions } from './embedded-node.ts';
import { localTransport } from './local-transport.ts';
import type { MessageFromNode, MessageToNode, ThreadData } from './messages.ts';
import { portSocketEnds } from './port-socket.ts';

/** Shutdown timeout, in addition to the election timeout. After it, the thread is terminated. */
const STOP_MS = 10_000;

interface Waiter<Value> {
  resolve(value: Value): void;
  reject(error: unknown): void;
}

/**
 * The application's handle of a node in a worker thread. The thread keeps the process alive only while a call is
 * pending. An application that has finished can therefore exit, which is like a crash for the node.
 */
export class NodeThread implements EmbeddedNode {
  readonly name: string;
  clientUrl = '';
  peerAddress = '';
  readonly #configuration: NodeConfiguration;
  readonly #log: Logger;
  readonly #worker: Worker;
  #onFatal: ((reason: string) => void) | undefined;
  /** The pending calls of `start`, `status` and `stop`. */
  #starting: Waiter<NodeThread> | undefined;
  readonly #statusWaiters: Waiter<NodeStatus>[] = [];
  #stopping: Promise<void> | undefined;
  #stopped: Waiter<void> | undefined;
  #isTerminated = false;
  /** The error that ended the thread. */
  #cause: NodeJS.ErrnoException | undefined;

  readonly #releaseDirectory: () => void;

  private constructor(
    configuration: NodeConfiguration,
    options: EmbeddingOptions,
    mode: NodeMode,
    releaseDirectory: () => void,
  ) {
    this.name = configuration.name;
    this.#releaseDirectory = releaseDirectory;
    this.#configuration = configuration;
    this.#log = options.log ?? silentLogger;
    this.#onFatal = options.onFatal;
    const data: ThreadData = { configuration, isLogged: options.log !== undefined, mode };
    this.#worker = new Worker(new URL('./node-worker.js', import.meta.url), {
      name: `lockd ${this.name}`,
      workerData: data,
      // The application's loaders and conditions are for its own sources.
      execArgv: [],
    });
    this.#worker.on('message', (message: MessageFromNode | { readonly type?: undefined }) => {
      // In watch mode, Node.js reports the thread's imports on this port.
      if (message.type !== undefined) this.#onMessage(message);
    });
    this.#worker.on('error', (error) => {
      this.#cause = error;
    });
    this.#worker.on('exit', () => this.#onExit());
  }

  /**
   * Starts a node. Rejects with a {@link NodeStartError} if it cannot run as configured, and then leaves nothing open.
   */
  static async start(
    configuration: NodeConfiguration,
    options: EmbeddingOptions,
    mode: NodeMode = {},
  ): Promise<NodeThread> {
    checked(() => checkConfiguration(configuration));
    // Claim the directory in this thread, because two threads that open it at the same time know nothing of each other.
    const release = await claimDataDirectory(configuration.dataDir);
    let thread: NodeThread;
    try {
      // Some values cannot be copied to another thread, such as functions.
      thread = checked(() => new NodeThread(configuration, options, mode, release));
    } catch (error) {
      release();
      throw error;
    }
    return new Promise((resolve, reject) => {
      thread.#starting = { resolve, reject };
    });
  }

  status(): Promise<NodeStatus> {
    if (this.#isTerminated) return Promise.reject(new NodeStoppedError(this.name));
    return new Promise((resolve, reject) => {
      this.#statusWaiters.push({ resolve, reject });
      this.#worker.ref();
      this.#post({ type: 'status' });
    });
  }

  localTransport(toOthers?: WebSocketTransportOptions): Transport {
    const connect = () => {
      if (this.#isTerminated) return undefined;
      const [near, far] = portSocketEnds();
      this.#post({ type: 'client', end: far }, [far.port]);
      return near;
    };
    const { clientUrl } = this;
    return localTransport({ clientUrl, configuration: this.#configuration, connect }, toOthers);
  }

  stop(reason = 'the node is stopping'): Promise<void> {
    this.#stopping ??= this.#isTerminated
      ? Promise.resolve()
      : new Promise((resolve, reject) => {
          this.#stopped = { resolve, reject };
          this.#worker.ref();
          this.#post({ type: 'stop', reason });
          const { electionTimeoutMs = DEFAULTS.electionTimeoutMs } = this.#configuration;
          realClock.after(electionTimeoutMs + STOP_MS, () => this.#terminate());
        });
    return this.#stopping;
  }

  #post(message: MessageToNode, transferred: readonly MessagePort[] = []): void {
    this.#worker.postMessage(message, transferred);
  }

  #onMessage(message: MessageFromNode): void {
    switch (message.type) {
      case 'started':
        this.clientUrl = message.clientUrl;
        this.peerAddress = message.peerAddress;
        this.#starting?.resolve(this);
        this.#starting = undefined;
        this.#unrefIfIdle();
        break;
      case 'refused':
        if (message.causeCode !== undefined) Object.assign(message.cause as object, { code: message.causeCode });
        this.#starting?.reject(new NodeStartError(message.code, message.message, message.cause));
        this.#terminate();
        break;
      case 'status':
        this.#statusWaiters.shift()?.resolve(message.status);
        this.#unrefIfIdle();
        break;
      case 'log':
        this.#log[message.level](message.message, message.fields);
        break;
      case 'fatal':
        this.#reportFatal(message.reason);
        break;
      case 'stopped':
        if (message.error !== undefined) this.#stopped?.reject(message.error);
        this.#terminate();
        break;
      default:
        assertNever(message);
    }
  }

  #unrefIfIdle(): void {
    if (this.#statusWaiters.length === 0 && this.#stopping === undefined) this.#worker.unref();
  }

  #onExit(): void {
    if (this.#isTerminated) return;
    const reason = `the node's thread has crashed: ${this.#cause?.message ?? 'unknown cause'}`;
    this.#terminate();
    if (this.#starting !== undefined) {
      this.#starting.reject(this.#startError(reason));
    } else if (this.#stopping === undefined) {
      this.#log.error('the node has stopped unexpectedly', { reason });
      this.#reportFatal(reason);
    }
  }

  #startError(reason: string): Error {
    const cause = this.#cause;
    if (cause?.code !== 'MODULE_NOT_FOUND') return new Error(reason, { cause });
    const advice = "if the application is bundled, mark lockd as external, or pass { thread: 'caller' }";
    return new NodeStartError('configuration', `${reason}: ${advice}`, cause);
  }

  #reportFatal(reason: string): void {
    const onFatal = this.#onFatal;
    this.#onFatal = undefined;
    onFatal?.(reason);
  }

  /** Terminates the thread and settles all pending calls. Does not wait for pending disk I/O. */
  #terminate(): void {
    // The shutdown timer may fire long after the node has stopped, when another node uses the directory.
    if (this.#isTerminated) return;
    this.#isTerminated = true;
    this.#releaseDirectory();
    void this.#worker.terminate();
    this.#worker.unref();
    for (const waiter of this.#statusWaiters.splice(0)) waiter.reject(new NodeStoppedError(this.name));
    this.#stopped?.resolve();
  }
}

/** Runs `action`. An error that it throws comes from the configuration. */
function checked<Result>(action: () => Result): Result {
  try {
    return action();
  } catch (error) {
    throw new NodeStartError('configuration', (error as Error).message, error);
  }
}
