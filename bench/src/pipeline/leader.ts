import { pack, unpack } from 'msgpackr';
import { WebSocket } from 'ws';
import type { PipelineFrame, PipelineRequest } from './wire.ts';

/** How many of the three nodes must have an entry. */
const QUORUM = 2;

interface Asked {
  readonly client: WebSocket;
  readonly request: PipelineRequest;
}

/** A batch of client requests that is written and replicated as one record. */
interface Round {
  readonly asked: readonly Asked[];
  /** How many nodes have synced this batch to disk. */
  durable: number;
}

/**
 * The leader of the minimal baseline server. It batches client requests, writes each batch locally and on the
 * followers, and responds when two of the three nodes have synced the batch.
 */
export class Leader {
  readonly #followers: readonly WebSocket[];
  readonly #write: (record: Uint8Array) => Promise<void>;
  readonly #rounds = new Map<number, Round>();
  /** The queue of each lock: the holder's request, followed by the waiting requests. */
  readonly #queues = new Map<string, Asked[]>();
  #asked: Asked[] = [];
  #lastRound = 0;
  #isBusy = false;

  private constructor(followers: readonly WebSocket[], write: (record: Uint8Array) => Promise<void>) {
    this.#followers = followers;
    this.#write = write;
    for (const follower of followers) {
      let durable = 0;
      follower.on('message', (frame: Buffer) => {
        const upTo = frame.readUInt32LE(0);
        while (durable < upTo) this.#isDurable(++durable);
      });
    }
  }

  static async connect(ports: readonly number[], write: (record: Uint8Array) => Promise<void>): Promise<Leader> {
    const followers = ports.map((port) => new WebSocket(`ws://127.0.0.1:${port}`, { perMessageDeflate: false }));
    await Promise.all(followers.map((follower) => new Promise((resolve) => follower.once('open', resolve))));
    return new Leader(followers, write);
  }

  receive(client: WebSocket, frame: Buffer): void {
    for (const request of unpack(frame) as PipelineFrame) this.#asked.push({ client, request });
    if (this.#isBusy) return;
    this.#isBusy = true;
    setImmediate(() => void this.#writeAll());
  }

  async #writeAll(): Promise<void> {
    while (this.#asked.length > 0) {
      const asked = this.#asked;
      this.#asked = [];
      const number = ++this.#lastRound;
      this.#rounds.set(number, { asked, durable: 0 });
      const body = pack(asked.map(({ request }) => request));
      const record = Buffer.allocUnsafe(4 + body.length);
      record.writeUInt32LE(number, 0);
      record.set(body, 4);
      for (const follower of this.#followers) follower.send(record);
      await this.#write(record);
      this.#isDurable(number);
    }
    this.#isBusy = false;
  }

  #isDurable(number: number): void {
    const round = this.#rounds.get(number) as Round;
    round.durable += 1;
    if (round.durable === QUORUM) this.#apply(round.asked);
    if (round.durable === this.#followers.length + 1) this.#rounds.delete(number);
  }

  #apply(asked: readonly Asked[]): void {
    const answers = new Map<WebSocket, number[]>();
    const answer = ({ client, request: [id] }: Asked): void => {
      answers.getOrInsert(client, []).push(id);
    };
    for (const one of asked) {
      const [, wants, name] = one.request;
      const queue = this.#queues.get(name);
      if (wants === 1) {
        if (queue !== undefined) queue.push(one);
        else {
          this.#queues.set(name, [one]);
          answer(one);
        }
        continue;
      }
      answer(one);
      queue?.shift();
      const next = queue?.[0];
      if (next === undefined) this.#queues.delete(name);
      else answer(next);
    }
    for (const [client, done] of answers) client.send(pack(done));
  }
}
