import { type MessagePort, Worker } from 'node:worker_threads';
import type { Transport, WebSocketTransportOptions } from '@lockd/client';
import type { NodeStatus } from '@lockd/client/protocol';
import { assertNever } from '@lockd/raft';
import { checkConfiguration, DEFAULTS, type NodeConfiguration } from '../config/settings.ts';
import { claimDataDirectory } from '../storage/data-directory.ts';
import { NodeStartError, NodeStoppedError } from '../storage/node-error.ts';
import { realClock } from '../support/clock.ts';
import { type Logger, silentLogger } from '../support/log.ts';
import type { EmbeddedNode, EmbeddingOptions } from './embedded-node.ts';
import { localTransport } from './local-transport.ts';
import type { MessageFromNode, MessageToNode, ThreadData } from './messages.ts';
import { portSocketEnds } from './port-socket.ts';

/**
 * Time to stop, after the election time-out. A node that has not stopped by then never will, so its thread is ended.
 */
const STOP_MS = 10_000;

interface Waiter<Value> {
  resolve(value: Value): void;
  reject(error: unknown): void;
}

/**
 * A node in its own thread, as the application's thread uses it. The thread keeps the process alive only while somebody
 * waits for an answer from it. So an application that has finished can end, and the node then ends as in a crash.
 */
export class NodeThread implements EmbeddedNode {
  readonly name: string;
  clientUrl = '';
  peerAddress = '';
  readonly #configuration: NodeConfiguration;
  readonly #log: Logger;
  readonly #worker: Worker;
  #onFatal: ((reason: string) => void) | undefined;
  /** The callers that wait for the node to start, for its status, and for its end. */
  #starting: Waiter<NodeThread> | undefined;
  readonly #asking: Waiter<NodeStatus>[] = [];
  #stopping: Promise<void> | undefined;
  #stopped: Waiter<void> | undefined;
  #hasEnded = false;
  /** The error that ended the thread. */
  #cause: NodeJS.ErrnoException | undefined;

  readonly #releaseDirectory: () => void;

  private constructor(configuration: NodeConfiguration, options: EmbeddingOptions, releaseDirectory: () => void) {
    this.name = configuration.name;
    this.#releaseDirectory = releaseDirectory;
    this.#configuration = configuration;
    this.#log = options.log ?? silentLogger;
    this.#onFatal = options.onFatal;
    const data: ThreadData = { configuration, isLogged: options.log !== undefined };
    this.#worker = new Worker(new URL('./node-worker.js', import.meta.url), {
      name: `lockd ${this.name}`,
      workerData: data,
      // The application's loaders and conditions are for its own sources.
      execArgv: [],
    });
    this.#worker.on('message', (message: MessageFromNode) => this.#onMessage(message));
    this.#worker.on('error', (error) => {
      this.#cause = error;
    });
    this.#worker.on('exit', () => this.#onExit());
  }

  /**
   * Starts a node. Rejects with a {@link NodeStartError} if it cannot run as configured, and then leaves nothing open.
   */
  static async start(configuration: NodeConfiguration, options: EmbeddingOptions): Promise<NodeThread> {
    checked(() => checkConfiguration(configuration));
    // Claim the directory in this thread, because two threads that open it at the same time know nothing of each other.
    const release = await claimDataDirectory(configuration.dataDir);
    let thread: NodeThread;
    try {
      // Some values cannot be copied to another thread, such as functions.
      thread = checked(() => new NodeThread(configuration, options, release));
    } catch (error) {
      release();
      throw error;
    }
    return new Promise((resolve, reject) => {
      thread.#starting = { resolve, reject };
    });
  }

  status(): Promise<NodeStatus> {
    if (this.#hasEnded) return Promise.reject(new NodeStoppedError(this.name));
    return new Promise((resolve, reject) => {
      this.#asking.push({ resolve, reject });
      this.#worker.ref();
      this.#say({ type: 'status' });
    });
  }

  localTransport(toOthers?: WebSocketTransportOptions): Transport {
    const connect = () => {
      if (this.#hasEnded) return undefined;
      const [near, far] = portSocketEnds();
      this.#say({ type: 'client', end: far }, [far.port]);
      return near;
    };
    const { clientUrl } = this;
    return localTransport({ clientUrl, configuration: this.#configuration, connect }, toOthers);
  }

  stop(reason = 'the node is stopping'): Promise<void> {
    this.#stopping ??= this.#hasEnded
      ? Promise.resolve()
      : new Promise((resolve, reject) => {
          this.#stopped = { resolve, reject };
          this.#worker.ref();
          this.#say({ type: 'stop', reason });
          const { electionTimeoutMs = DEFAULTS.electionTimeoutMs } = this.#configuration;
          realClock.after(electionTimeoutMs + STOP_MS, () => this.#end());
        });
    return this.#stopping;
  }

  #say(message: MessageToNode, transferred: readonly MessagePort[] = []): void {
    this.#worker.postMessage(message, transferred);
  }

  #onMessage(message: MessageFromNode): void {
    switch (message.type) {
      case 'started':
        this.clientUrl = message.clientUrl;
        this.peerAddress = message.peerAddress;
        this.#starting?.resolve(this);
        this.#starting = undefined;
        this.#rest();
        break;
      case 'refused':
        this.#starting?.reject(new NodeStartError(message.code, message.message, message.cause));
        this.#end();
        break;
      case 'status':
        this.#asking.shift()?.resolve(message.status);
        this.#rest();
        break;
      case 'log':
        this.#log[message.level](message.message, message.fields);
        break;
      case 'fatal':
        this.#tellFatal(message.reason);
        break;
      case 'stopped':
        if (message.error !== undefined) this.#stopped?.reject(message.error);
        this.#end();
        break;
      default:
        assertNever(message);
    }
  }

  /** If nobody waits for the thread, it no longer keeps the process alive. */
  #rest(): void {
    if (this.#asking.length === 0 && this.#stopping === undefined) this.#worker.unref();
  }

  #onExit(): void {
    if (this.#hasEnded) return;
    const reason = `the node's thread has died: ${this.#cause?.message ?? 'nobody knows of what'}`;
    this.#end();
    if (this.#starting !== undefined) {
      this.#starting.reject(this.#startError(reason));
    } else if (this.#stopping === undefined) {
      this.#log.error('the node has ended', { reason });
      this.#tellFatal(reason);
    }
  }

  #startError(reason: string): Error {
    const cause = this.#cause;
    if (cause?.code !== 'MODULE_NOT_FOUND') return new Error(reason, { cause });
    const advice = "where an application is bundled, leave lockd out of the bundle, or give { thread: 'caller' }";
    return new NodeStartError('configuration', `${reason}: ${advice}`, cause);
  }

  #tellFatal(reason: string): void {
    const onFatal = this.#onFatal;
    this.#onFatal = undefined;
    onFatal?.(reason);
  }

  /** Ends the thread, and answers everybody who waits for it. Does not wait for work that its disk still holds up. */
  #end(): void {
    // The time to stop may be over long after the node has stopped, when the next one has the directory.
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#releaseDirectory();
    void this.#worker.terminate();
    this.#worker.unref();
    for (const asking of this.#asking.splice(0)) asking.reject(new NodeStoppedError(this.name));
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
