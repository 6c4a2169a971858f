/** Programs that must behave the same on a test cluster and in real processes. None logs a duration. */
import type { HeldLock, LockClient, LockdError, Tick } from '@lockd/client';
import type { EmbedOptions } from '../../../src/index.ts';

/** What differs between a real instance and one in a test cluster. */
export interface Platform {
  readonly locks: LockClient;
  /** Opens another client with the same prefix. */
  readonly open: () => Promise<LockClient>;
  readonly log: (line: string) => void;
  readonly crash: () => Promise<never>;
  /** The time of the scene's only tick. */
  readonly tickAtMs: number;
}

interface Instance extends Omit<Platform, 'crash'> {
  readonly willCrash: boolean;
  /** Logs the step, and crashes after it if the scene says so. */
  readonly step: (label: string) => Promise<void>;
}

export interface Scene {
  /** For each instance that crashes, the step. One more instance follows. Each starts when the one before has ended. */
  readonly crashes?: readonly string[];
  /** The options of the instances that crash. */
  readonly options?: Partial<EmbedOptions>;
  readonly run: (instance: Instance) => Promise<unknown>;
}

/** Longer than the test, so this session never expires. */
const LASTING = { sessionTtl: '10m' } as const;
const WAIT = { wait: '2m' } as const;
const YEARLY = '0 3 1 7 *';

export function optionsOf(name: string, number: number): Partial<EmbedOptions> {
  const { crashes = [], options } = SCENES[name] as Scene;
  // The test cluster's default for `deadlockAfter` is a documented difference.
  const common = { prefix: `${name}:`, background: false, connectTimeout: '1m', deadlockAfter: 0 } as const;
  return { ...common, ...(number < crashes.length ? { sessionTtl: '8s', ...options } : LASTING) };
}

/** Runs one instance of a scene. Never settles if that instance crashes. */
export async function runInstance(name: string, number: number, { crash, ...platform }: Platform): Promise<void> {
  const { crashes = [], run } = SCENES[name] as Scene;
  const { locks, log } = platform;
  const step = async (label: string): Promise<void> => {
    log(label);
    if (label === crashes[number]) await crash();
  };
  for (const event of ['suspect', 'lost'] as const) locks.on(event, () => log(event));
  log(JSON.stringify(await outcomeOf(run({ ...platform, step, willCrash: number < crashes.length }))));
  await locks.close();
}

function outcomeOf(work: Promise<unknown>): Promise<unknown> {
  return work.then(
    (value) => ({ value }),
    ({ name, code, reason, outcome, retryable }: LockdError & { readonly reason?: string }) => ({
      error: { name, code, reason, outcome, retryable },
    }),
  );
}

function aborted({ signal }: HeldLock): Promise<unknown> {
  return new Promise((resolve) => (signal.aborted ? resolve(undefined) : signal.addEventListener('abort', resolve)));
}

function latch(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

/** Work with each kind of cleanup that a crash must skip. */
function payment({ step, log }: Instance): (lock: HeldLock) => Promise<void> {
  return async ({ signal }) => {
    const onAbort = (): void => log('abort');
    signal.addEventListener('abort', onAbort);
    try {
      await step('charge');
      await step('record');
    } finally {
      signal.removeEventListener('abort', onAbort);
      log('cleanup');
    }
  };
}

const withLock: Scene['run'] = (instance) => instance.locks.withLock('pay', WAIT, payment(instance));

/** Waits until the tick has ended or failed, and returns what operators see of it. */
async function runTick({ locks, log, tickAtMs }: Instance, body: (tick: Tick) => unknown): Promise<unknown> {
  const at = new Date(tickAtMs);
  const pattern = `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`;
  const ended = latch();
  const onError = (error: unknown): void => {
    log(`onError ${String(error)}`);
    ended.open();
  };
  const job = locks.schedule('pay', pattern, { timeZone: 'UTC', onError }, async (tick) => {
    log(JSON.stringify({ value: await body(tick) }));
    ended.open();
  });
  await ended.opened;
  await job.stop();
  return (await locks.listSchedules()).map(({ state, batch }) => [state, batch?.state, batch?.done, batch?.failed]);
}

/** The items in `stuck` never finish on an instance that crashes. */
function batchOf(concurrency: number, stuck: readonly number[] = []): Scene['run'] {
  return (instance) =>
    runTick(instance, ({ each }) =>
      each('bill', [1, 2, 3, 4, 5], { id: String, concurrency }, async (id, { idempotencyKey }) => {
        instance.log(`key of ${id}: ${idempotencyKey}`);
        if (instance.willCrash && stuck.includes(id)) await new Promise(() => {});
        await instance.step(`charge ${id}`);
        await instance.step(`record ${id}`);
      }),
    );
}

const WITH_CRASHES: Record<string, Scene> = {
  withLock: { crashes: ['charge'], run: withLock },
  'a lock before its session expires': {
    crashes: ['charge'],
    options: LASTING,
    run: (instance) => instance.locks.withLock('pay', { wait: instance.willCrash ? '2m' : '2s' }, payment(instance)),
  },
  onCrash: { crashes: ['charge'], options: { ...LASTING, onCrash: 'release' }, run: withLock },
  once: {
    crashes: ['record'],
    run: (instance) => instance.locks.once('pay', { key: 'order 7', keep: '1d', ...WAIT }, payment(instance)),
  },
  'a permit': {
    crashes: ['charge'],
    run: (instance) => instance.locks.semaphore('pay', { limit: 1 }).withPermit(WAIT, payment(instance)),
  },
  'an election': {
    crashes: ['charge'],
    run: (instance) =>
      instance.locks.election('pay').run(async (term) => {
        await payment(instance)(term);
        await term.release();
      }),
  },
  'a tick': { crashes: ['charge'], run: (instance) => runTick(instance, payment(instance)) },
  'a tick that crashes twice': {
    crashes: ['charge', 'record'],
    run: (instance) => runTick(instance, payment(instance)),
  },
  'a batch': { crashes: ['charge 2'], run: batchOf(1) },
  'a batch with onCrash': { crashes: ['charge 2'], options: { onCrash: 'release' }, run: batchOf(1) },
  'a concurrent batch': { crashes: ['charge 4'], run: batchOf(3, [2, 3]) },
  'the first item of a concurrent batch': { crashes: ['charge 1'], run: batchOf(3) },
};

/** Each program returns its calls' outcomes. */
const PROGRAMS: Record<string, (mine: LockClient, theirs: LockClient) => Promise<unknown>> = {
  async 'a busy lock'(mine, theirs) {
    const lock = await mine.acquire('a');
    const refusals = [
      await outcomeOf(theirs.acquire('a', { wait: 0 })),
      await outcomeOf(theirs.acquire('a', { wait: '2s' })),
    ];
    const next = theirs.withLock('a', WAIT, ({ token }) => token > lock.token);
    await lock.release();
    return [refusals, await next];
  },
  async 'refused requests'(mine, theirs) {
    await mine.semaphore('permits', { limit: 2 }).acquire();
    return [
      await outcomeOf(theirs.tryLock('permits')),
      await outcomeOf(mine.acquire('a'.repeat(600))),
      await outcomeOf(mine.withLock('a', () => mine.withLock('a', () => {}))),
      await outcomeOf(mine.withLock('a', { wiat: 1 } as never, () => 'an unknown option')),
    ];
  },
  async 'lost locks'(mine, theirs) {
    const stolen = async (lock: HeldLock): Promise<void> => {
      await (await theirs.acquire('stolen', { steal: true })).release();
      await aborted(lock);
    };
    return [
      await outcomeOf(mine.withLock('lease', { lease: '5s' }, aborted)),
      await outcomeOf(mine.once('stolen', { key: 'k', keep: '1d' }, stolen)),
      await theirs.once('stolen', { key: 'k', keep: '1d' }, () => 'again'),
      await mine.once('stolen', { key: 'k', keep: '1d' }, () => 'a third time'),
    ];
  },
  async 'a failed item'(mine) {
    const declined = new Set([2]);
    const job = mine.schedule('pay', YEARLY, { timeZone: 'UTC' }, ({ each }) =>
      each('bill', [1, 2, 3], { id: String }, (id) => {
        if (declined.delete(id)) throw new RangeError('declined');
      }),
    );
    return [await outcomeOf(job.runNow()), await outcomeOf(job.runNow())];
  },
  async 'a drain'(mine, theirs) {
    await theirs.acquire('a');
    const waiter = outcomeOf(mine.acquire('a', WAIT));
    const started = latch();
    const job = outcomeOf(
      mine.once('job', { key: 'k', keep: '1d' }, (lock) => {
        started.open();
        return aborted(lock);
      }),
    );
    await started.opened;
    await mine.close({ drain: '1s' });
    return [await waiter, await job, await theirs.once('job', { key: 'k', keep: '1d' }, () => 'again')];
  },
};

export const SCENES: Readonly<Record<string, Scene>> = {
  ...WITH_CRASHES,
  ...Object.fromEntries(
    Object.entries(PROGRAMS).map(([name, program]): [string, Scene] => [
      name,
      { run: async ({ locks, open }) => program(locks, await open()) },
    ]),
  ),
};
