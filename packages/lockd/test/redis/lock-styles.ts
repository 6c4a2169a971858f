/** Generates jobs that lock one key in the ways that applications write by hand, and models that key in Redis. */
import * as fc from 'fast-check';
import type { Redis } from 'ioredis';

/** Jobs act once a tick. Every duration ends between two ticks, so no expiry is a close call. */
export const TICK_MS = 1000;
export const INSTANCES = 3;

export type Command =
  | { readonly type: 'get' | 'del' }
  | { readonly type: 'set'; readonly value: string; readonly ms: number | null }
  | { readonly type: 'expire'; readonly ms: number }
  | { readonly type: 'extend'; readonly value: string; readonly ms: number }
  | { readonly type: 'release'; readonly value: string };

const ifMine = (write: string): string =>
  `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call(${write}) end return 0`;

/** Sends a command to Redis or an adapter, with its duration multiplied by `scale`. */
export function send(redis: Redis, key: string, command: Command, scale = 1): Promise<unknown> {
  switch (command.type) {
    case 'get':
      return redis.get(key);
    case 'del':
      return redis.del(key);
    case 'set':
      return command.ms === null
        ? redis.set(key, command.value, 'NX')
        : redis.set(key, command.value, 'PX', command.ms * scale, 'NX');
    case 'expire':
      return redis.pexpire(key, command.ms * scale);
    case 'extend':
      return redis.eval(ifMine("'pexpire', KEYS[1], ARGV[2]"), 1, key, command.value, command.ms * scale);
    case 'release':
      return redis.eval(ifMine("'del', KEYS[1]"), 1, key, command.value);
  }
}

export class ModelKey {
  #value = '';
  #restMs = 0;

  get value(): string | null {
    return this.#restMs > 0 ? this.#value : null;
  }

  pass(ms: number): void {
    this.#restMs -= ms;
  }

  apply(command: Command): unknown {
    if (command.type === 'get') return this.value;
    if (command.type === 'set') {
      if (this.value !== null) return null;
      this.#value = command.value;
      this.#restMs = command.ms ?? Number.POSITIVE_INFINITY;
      return 'OK';
    }
    if (this.value === null || ('value' in command && command.value !== this.value)) return 0;
    this.#restMs = 'ms' in command ? command.ms : 0;
    return 1;
  }
}

/** How a worker makes sure that the lock is its own before it writes. */
type Check = 'unchecked' | 'get' | 'script';

export interface Job {
  /** Ticks since the start of the previous job. */
  readonly gap: number;
  /** The instance that acquires the lock, and hands it over to `worker`. */
  readonly producer: number;
  readonly worker: number;
  readonly isConstant: boolean;
  readonly acquire: 'with expiry' | 'then expire' | 'no expiry';
  readonly leaseMs: number;
  /** The ticks of work before each heartbeat, and before the end. A long stretch overruns the lease. */
  readonly stretches: readonly number[];
  readonly heartbeat: Check | 'none';
  readonly end: Check | 'expire 0' | 'none';
}

/** With `isCareful`, each job has its own value, and checks it before each write. */
export function programs(isCareful: boolean): fc.Arbitrary<Job[]> {
  const instance = fc.nat(INSTANCES - 1);
  const careless = <const Choice>(...choices: Choice[]): Choice[] => (isCareful ? [] : choices);
  const job = fc.record<Job>({
    // The long gap ends near the end of the minute in which an adapter spares the next holder.
    gap: fc.oneof({ arbitrary: fc.nat(5), weight: 30 }, { arbitrary: fc.constant(60), weight: 1 }),
    producer: instance,
    worker: instance,
    isConstant: fc.constantFrom(false, ...careless(true, true)),
    acquire: fc.constantFrom('with expiry', 'with expiry', 'then expire', 'no expiry'),
    leaseMs: fc.constantFrom(1500, 2500, 6500),
    stretches: fc.array(fc.constantFrom(1, 1, 1, 2, 4), { minLength: 1, maxLength: 5 }),
    heartbeat: fc.constantFrom('get', 'get', 'script', 'none', ...careless('unchecked')),
    end: fc.constantFrom('get', 'get', 'script', 'none', ...careless('unchecked', 'expire 0')),
  });
  return fc.array(job, { minLength: 2, maxLength: 12, size: 'max' });
}

interface Stage {
  send(instance: number, command: Command): Promise<unknown>;
  tick(): Promise<void>;
}

/** Yields whenever the job waits for the next tick. Like most real workers, it ignores the reply to a heartbeat. */
async function* stepsOf(job: Job, value: string, startTick: number, stage: Stage): AsyncGenerator<undefined> {
  const { producer, worker, acquire, leaseMs: ms } = job;
  const write = async (style: Job['end'], plain: Command, script: Command): Promise<void> => {
    if (style === 'none' || (style === 'get' && (await stage.send(worker, { type: 'get' })) !== value)) return;
    await stage.send(worker, style === 'script' ? script : style === 'expire 0' ? { type: 'expire', ms: 0 } : plain);
  };
  yield* Array.from<undefined>({ length: startTick });
  if ((await stage.send(producer, { type: 'set', value, ms: acquire === 'with expiry' ? ms : null })) === null) return;
  if (acquire === 'then expire') await stage.send(producer, { type: 'expire', ms });
  for (const [at, length] of job.stretches.entries()) {
    if (at > 0) await write(job.heartbeat, { type: 'expire', ms }, { type: 'extend', value, ms });
    yield* Array.from<undefined>({ length });
  }
  await write(job.end, { type: 'del' }, { type: 'release', value });
}

export async function run(jobs: readonly Job[], stage: Stage): Promise<void> {
  let startTick = 0;
  const running = new Set(
    jobs.map((job, at) => {
      startTick += job.gap;
      return stepsOf(job, job.isConstant ? 'locked' : `job ${at}`, startTick, stage);
    }),
  );
  while (running.size > 0) {
    for (const steps of running) if ((await steps.next()).done === true) running.delete(steps);
    await stage.tick();
  }
}
