/** A generated program. It is plain data: fast-check shrinks it, and its printed form can be pasted into a test. */
import type { CONNECT, Drawn } from './options.ts';

/** One SDK call in a generated program. Its other fields are the arguments that `calls.ts` declares for that call. */
export interface Step {
  readonly call: string;
  readonly options?: object;
  readonly body?: readonly Step[];
  readonly [argument: string]: unknown;
}

export type ClientOptions = Partial<Drawn<typeof CONNECT>>;

export interface ProgramClient {
  readonly options: ClientOptions;
  /** Delay of each message to this client. Until one arrives, the client acts on stale state. */
  readonly lagMs: number;
}

export interface Task {
  /** The client that runs this task, as an index into `clients` modulo its length. */
  readonly client: number;
  readonly atMs: number;
  readonly steps: readonly Step[];
}

export const FAULTS = ['leader dies', 'quorum lost', 'connection reset', 'client deaf', 'client cut off'] as const;

export interface Fault {
  readonly fault: (typeof FAULTS)[number];
  readonly client: number;
  /** Time since the end of the previous fault. */
  readonly afterMs: number;
  readonly forMs: number;
}

export interface Program {
  readonly clients: readonly ProgramClient[];
  /** Tasks run concurrently, and the steps of each in order. */
  readonly tasks: readonly Task[];
  readonly faults: readonly Fault[];
}
