/** One of the processes that share a limiter. It reports each start at once, because it may be killed. */
import { connect } from '@lockd/client';
import Bottleneck from 'bottleneck';
import { pause } from '../processes/children.ts';

export interface Quota {
  readonly concurrency: number | undefined;
  readonly rate: number;
  readonly perMs: number;
  readonly maxHoldMs: number;
}

export interface WorkerSettings {
  /** Bottleneck has two ways to keep a rate: a reservoir that is refilled in each period, or an even distance. */
  readonly kind: 'lockd' | 'reservoir' | 'quickReservoir' | 'minTime';
  readonly endpoints: readonly string[];
  readonly name: string;
  readonly quota: Quota;
}

/** Each caller makes one call after another, until `untilMs`. A call takes `takesMs`, and the caller then rests. */
export interface Load {
  readonly callers: number;
  readonly takesMs: number;
  readonly restMs: number;
  readonly untilMs: number;
  /** Calls a second limiter, which has no `concurrency`. */
  readonly isRateOnly?: boolean;
}

/** Times are on the machine's monotonic clock. `callMs` is the time of a whole call, less its function. */
export type WorkerEvent =
  | { readonly type: 'ready' | 'done' }
  | { readonly type: 'started'; readonly atMs: number }
  | { readonly type: 'returned'; readonly callMs: number };

type Run = (body: () => Promise<void>) => Promise<void>;

const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;
const report = (event: WorkerEvent): void => void process.send?.(event);

async function open({ kind, endpoints, name, quota }: WorkerSettings): Promise<Run> {
  const { concurrency, rate, perMs, maxHoldMs } = quota;
  if (kind === 'lockd') {
    const limits = { concurrency, rate, per: `${perMs}ms`, maxHold: `${maxHoldMs}ms` } as const;
    const limiter = (await connect({ endpoints })).limiter(name, limits);
    return (body) => limiter.run(body);
  }
  const { hostname: host, port } = new URL(`redis://${endpoints[0]?.replace(/^\w+:\/\//, '')}`);
  const limiter = new Bottleneck({
    id: name,
    datastore: 'ioredis',
    Redis: (await import('ioredis')).Redis,
    clientOptions: { host, port: Number(port) },
    maxConcurrent: concurrency ?? null,
    ...(kind === 'quickReservoir' && { heartbeatInterval: 250 }),
    ...(kind === 'minTime'
      ? { minTime: Math.floor(perMs / rate) }
      : { reservoir: rate, reservoirRefreshAmount: rate, reservoirRefreshInterval: perMs }),
  });
  await limiter.ready();
  return (body) => limiter.schedule({ expiration: maxHoldMs }, body);
}

async function callAgainAndAgain(run: Run, { takesMs, restMs, untilMs }: Load): Promise<void> {
  while (nowMs() < untilMs) {
    let ownMs = 0;
    const askedMs = nowMs();
    await run(async () => {
      const atMs = nowMs();
      report({ type: 'started', atMs });
      if (takesMs > 0) await pause(takesMs);
      ownMs = nowMs() - atMs;
    });
    report({ type: 'returned', callMs: nowMs() - askedMs - ownMs });
    if (restMs > 0) await pause(restMs);
  }
}

const settings = JSON.parse(process.argv[2] as string) as WorkerSettings;
const withConcurrency = await open(settings);
let rateOnly: Promise<Run> | undefined;

async function serve(load: Load): Promise<void> {
  const quota = { ...settings.quota, concurrency: undefined };
  const run = load.isRateOnly
    ? await (rateOnly ??= open({ ...settings, name: `${settings.name}-rate`, quota }))
    : withConcurrency;
  await Promise.all(Array.from({ length: load.callers }, () => callAgainAndAgain(run, load)));
  report({ type: 'done' });
}

process.on('disconnect', () => process.exit());
process.on('message', (load: Load) => void serve(load));
report({ type: 'ready' });
