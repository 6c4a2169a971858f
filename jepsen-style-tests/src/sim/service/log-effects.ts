import type { World } from '@lockd/raft/testing';
import { COMMAND, type Command, type KeyedAnswer, OP, OPCODE } from 'lockd/service';

/** The log entry that has applied a request, and the time of its commit. */
export interface Effect {
  readonly index: number;
  readonly atUs: number;
}

interface KeyedEffect extends Effect {
  readonly type: 'keyed-acquire' | 'keyed-extend' | 'keyed-release';
  /** The hash of the lock's names and key. */
  readonly key: string;
  /** The length of an extend, or else 0. */
  readonly leaseMs: number;
}

/** The requests that the committed log has applied. A place in a queue is no effect. */
export class LogEffects {
  /** By session and sequence number. */
  readonly ofSessions: Map<string, Effect> = new Map();
  readonly ofKeys: KeyedEffect[] = [];
  readonly #world: Pick<World, 'nowUs'>;
  readonly #waitingKeys = new Map<number, string>();

  constructor(world: Pick<World, 'nowUs'>) {
    this.#world = world;
  }

  /** Records a grant, or the success of another operation. `owner` is a session, or a keyed lock if `seq` is 0. */
  applied(owner: number, seq: number, index: number): void {
    const operation = `${owner} ${seq}`;
    const key = this.#waitingKeys.get(owner);
    if (key !== undefined) this.#add('keyed-acquire', key, index);
    else if (!this.ofSessions.has(operation)) this.ofSessions.set(operation, { index, atUs: this.#world.nowUs });
  }

  keyedAnswered(command: Command, index: number, lock: number, { type }: KeyedAnswer): void {
    if (command[OPCODE] === OP.keyedAcquire) {
      const key = command[COMMAND.keyedAcquire.key];
      if (type === 'waiting') this.#waitingKeys.set(lock, key);
      if (type === 'held') this.#add('keyed-acquire', key, index);
    } else if (command[OPCODE] === OP.keyedExtend) {
      const { key, attempt, leaseMs } = COMMAND.keyedExtend;
      // The attempt 0 is the leader's own.
      if (type === 'held' && command[attempt] !== 0) this.#add('keyed-extend', command[key], index, command[leaseMs]);
    } else if (command[OPCODE] === OP.keyedRelease) {
      this.#add('keyed-release', command[COMMAND.keyedRelease.key], index);
    }
  }

  #add(type: KeyedEffect['type'], key: string, index: number, leaseMs = 0): void {
    this.ofKeys.push({ type, key, leaseMs, index, atUs: this.#world.nowUs });
  }
}
