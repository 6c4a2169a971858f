import { secretTls } from '@lockd/client/node';
import { type NodeStatus, REPLY, TYPE } from '@lockd/client/protocol';
import { within } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { monotonicNs, sleep } from '../clock.ts';

/**
 * A frozen node keeps its connection open. After this time without a response, the poller reports the node as
 * unresponsive and reconnects.
 */
const SILENT_MS = 1000;

/** A status that a node reported, and when. */
export interface StatusSample {
  readonly atNs: number;
  readonly status: NodeStatus;
}

/**
 * Polls one node's status over a separate connection that faults do not affect, so it also works during a partition.
 * `last` is `undefined` while the node does not respond.
 */
export class StatusPoller {
  last: StatusSample | undefined;
  readonly #intervalMs: number;
  readonly #onSample: (sample: StatusSample | undefined) => void;
  readonly #closing = new AbortController();
  #client: RawClient | undefined;

  constructor(url: string, intervalMs: number, onSample: (sample: StatusSample | undefined) => void, secret?: string) {
    this.#intervalMs = intervalMs;
    this.#onSample = onSample;
    void this.#run(url, secret);
  }

  close(): void {
    this.#closing.abort();
    this.#client?.drop();
  }

  async #run(url: string, secret: string | undefined): Promise<void> {
    const { signal } = this.#closing;
    const options = { timeoutMs: SILENT_MS, ...(secret !== undefined && secretTls([secret])) };
    while (!signal.aborted) {
      this.#client = await RawClient.connect(url, { client: 'jepsen-style-tests status' }, options).catch(
        () => undefined,
      );
      if (this.#client !== undefined && !signal.aborted) await this.#poll(this.#client);
      this.#client?.drop();
      if (this.last !== undefined) this.#report(undefined);
      await sleep(this.#intervalMs, signal);
    }
  }

  /** Resolves when the connection closes or the node stops responding. */
  async #poll(client: RawClient): Promise<void> {
    for (let id = 1; ; id++) {
      const asked = client.exchange<NodeStatus | 'refused'>([['status', id]], (message, done) => {
        if (message[TYPE] === 'result' && message[REPLY.result.id] === id)
          done(message[REPLY.result.value] as NodeStatus);
        else if (message[TYPE] === 'goodbye' || message[TYPE] === 'error') done('refused');
      });
      const status = await within(asked, SILENT_MS).catch(() => undefined);
      if (status === undefined) return;
      if (status !== 'refused') this.#report({ atNs: monotonicNs(), status });
      await sleep(this.#intervalMs, client.signal);
    }
  }

  #report(sample: StatusSample | undefined): void {
    this.last = sample;
    this.#onSample(sample);
  }
}
