import { ENTRY_KIND } from '@lockd/raft';
import { encodeCommand, WRITTEN_COMMAND_BYTES_MAX, writeCommand } from '../lock-table/commands/command.ts';
import { type Command } from '../lock-table/commands/definitions.ts';

/** The sender of commands. It is notified if one of them does not get into the log. */
export interface CommandOwner {
  /** If true, this owner's queued commands are dropped. The client resends them after it has reattached its session. */
  readonly isStale: boolean;
  /** Called if the command that was passed to `add` with this `tag` was not appended to any log. */
  notProposed(tag: number, reason: 'no-leader' | 'invalid'): void;
}

/** Commands of one turn, encoded for `propose` or for forwarding to the leader. */
export interface TakenBatch {
  readonly bytes: Uint8Array;
  readonly ends: Uint32Array;
  /** Owner of each command, parallel to `ends`. Undefined if nobody waits for the command. */
  readonly owners: readonly (CommandOwner | undefined)[];
  readonly tags: readonly number[];
}

/** Collects encoded commands in one buffer, which is reused. */
export class CommandBatch {
  #bytes: Uint8Array = new Uint8Array(64 * 1024);
  #length = 0;
  #ends: number[] = [];
  #owners: (CommandOwner | undefined)[] = [];
  #tags: number[] = [];

  get count(): number {
    return this.#ends.length;
  }

  get byteLength(): number {
    return this.#length;
  }

  add(command: Command, owner: CommandOwner | undefined, tag: number): void {
    const start = this.#begin(WRITTEN_COMMAND_BYTES_MAX);
    const end = writeCommand(command, this.#bytes, start);
    if (end === undefined) this.addEncoded(encodeCommand(command), owner, tag);
    else this.#end(end, owner, tag);
  }

  /** `body` is an encoded command without its kind byte, and is copied. */
  addEncoded(body: Uint8Array, owner: CommandOwner | undefined, tag: number): void {
    const start = this.#begin(body.length);
    this.#bytes.set(body, start);
    this.#end(start + body.length, owner, tag);
  }

  /** Returns the collected commands in buffers of their own, and empties this batch. */
  take(): TakenBatch {
    const taken = {
      bytes: this.#bytes.slice(0, this.#length),
      ends: new Uint32Array(this.#ends),
      owners: this.#owners,
      tags: this.#tags,
    };
    this.#length = 0;
    this.#ends = [];
    this.#owners = [];
    this.#tags = [];
    return taken;
  }

  /** Returns the offset for the body of the next command. Makes room for `bodyBytes`. */
  #begin(bodyBytes: number): number {
    const start = this.#length + 1;
    if (start + bodyBytes > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(start + bodyBytes, this.#bytes.length * 2));
      larger.set(this.#bytes.subarray(0, this.#length));
      this.#bytes = larger;
    }
    this.#bytes[this.#length] = ENTRY_KIND.command;
    return start;
  }

  #end(end: number, owner: CommandOwner | undefined, tag: number): void {
    this.#length = end;
    this.#ends.push(end);
    this.#owners.push(owner);
    this.#tags.push(tag);
  }
}

/** Returns the batch without the commands of stale owners, or undefined if none is left. */
export function withoutStale(batch: TakenBatch): TakenBatch | undefined {
  if (!batch.owners.some((owner) => owner?.isStale === true)) return batch;
  const kept = new CommandBatch();
  let start = 0;
  for (let i = 0; i < batch.ends.length; i++) {
    const end = batch.ends[i] as number;
    const owner = batch.owners[i];
    if (owner?.isStale !== true) kept.addEncoded(batch.bytes.subarray(start + 1, end), owner, batch.tags[i] as number);
    start = end;
  }
  return kept.count === 0 ? undefined : kept.take();
}
