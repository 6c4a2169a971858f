import { LIMITS } from '@lockd/client/protocol';
import type { Operation, ProtocolClient, ProtocolSession } from '../load/protocol-client.ts';

/** A benchmark case that fills a node with state, up to one of the limits in docs/reference/limits.md. */
export interface LimitCase {
  readonly name: string;
  /** The documented limit, such as the maximum number of sessions. */
  readonly maximum: number;
  /**
   * Creates up to `maximum` items, and stops early if the node refuses. Resolves to the number created, and to a `use`
   * function that runs the most expensive operations on those items.
   */
  grow(client: ProtocolClient, maximum: number): Promise<{ readonly count: number; use?(): Promise<unknown> }>;
}

const DAY_MS = 86_400_000;
const ALL = LIMITS.maxNamesPerAcquire;
const FULL_METADATA = Object.fromEntries(
  Array.from({ length: LIMITS.maxMetadataKeys }, (_, key) => [
    `key ${key}`.padEnd(8),
    'x'.repeat(LIMITS.maxMetadataLength / LIMITS.maxMetadataKeys - 8),
  ]),
);

const longest = (text: string | number): string => String(text).padEnd(LIMITS.maxNameBytes, '.');
const namesOf = (group: number): string[] => Array.from({ length: ALL }, (_, place) => `${group}/${place}`);
const acquire = (name: string, options: object | null = null, leaseMs: number | null = null): Operation => [
  'acquire',
  name,
  DAY_MS,
  leaseMs,
  options,
];
const acquireAll = (names: readonly string[], options: object | null = null): Operation => [
  'acquire-all',
  names,
  DAY_MS,
  null,
  options,
];

interface Sent {
  readonly count: number;
  readonly sessions: readonly { readonly session: ProtocolSession; readonly handles: readonly number[] }[];
}

/** Sends `count` operations, spread over as many new sessions as needed. Stops early if the node refuses them. */
async function spread(
  client: ProtocolClient,
  count: number,
  operationAt: (place: number) => Operation,
  perSession: number = LIMITS.maxRequestsPerSession,
): Promise<Sent> {
  const sessions: Sent['sessions'][number][] = [];
  let accepted = 0;
  for (const session of await client.open(Math.ceil(count / perSession))) {
    const from = sessions.length * perSession;
    const handles = await client.send(session, Math.min(perSession, count - from), (at) => operationAt(from + at));
    sessions.push({ session, handles });
    accepted += handles.length;
    if (handles.length === 0) break;
  }
  return { count: accepted, sessions };
}

/** Sends a follow-up operation, such as a release, for each accepted lock request in `sent`. */
async function forEach(client: ProtocolClient, sent: Sent, operationOf: (handle: number) => Operation): Promise<void> {
  for (const { session, handles } of sent.sessions)
    await client.send(session, handles.length, (place) => operationOf(handles[place] as number));
}

async function askAll(client: ProtocolClient, sent: Sent): Promise<void> {
  for (const { session, handles } of sent.sessions) await client.ask(session, handles, 20);
}

async function cycleConnections(client: ProtocolClient): Promise<void> {
  client.disconnect();
  await client.reconnect();
}

/**
 * Acquires `lockCount` locks in one session, and then queues `waitCount` requests for a busy lock. Each request
 * declares that it was made while holding one of those locks. Returns the number of accepted requests.
 */
async function nestWaits(
  client: ProtocolClient,
  waitCount: number,
  lockAt: (place: number) => Operation,
  lockCount: number,
): Promise<number> {
  await spread(client, 1, () => acquire('busy'));
  let count = 0;
  for (const { session, handles } of (await spread(client, lockCount, lockAt)).sessions) {
    const wait = (place: number): Operation => acquire('busy', { holding: [handles[place % handles.length]] });
    count += (await client.send(session, waitCount, wait)).length;
  }
  return count;
}

const release = (handle: number): Operation => ['release', handle];

export const LIMIT_CASES: readonly LimitCase[] = [
  {
    name: 'names in use',
    maximum: 3_999_999,
    async grow(client, maximum) {
      const { count } = await spread(client, maximum, (place) => acquire(`user:${place}:profile-lock`));
      return { count, use: () => client.read(['list', 'user:', LIMITS.maxRowsPerList, null], 3) };
    },
  },
  {
    name: 'longest names with leases',
    maximum: 3_999_999,
    async grow(client, maximum) {
      const sent = await spread(client, maximum, (place) => acquire(longest(place), { maxHoldMs: DAY_MS }, DAY_MS));
      const extend = (): Promise<void> => forEach(client, sent, (handle) => ['extend', handle, DAY_MS]);
      return { count: sent.count, use: () => extend().then(extend) };
    },
  },
  {
    name: 'locks with full metadata',
    maximum: 3_999_999,
    grow: (client, maximum) => spread(client, maximum, (place) => acquire(`${place}`, { metadata: FULL_METADATA })),
  },
  {
    name: 'reserved names',
    maximum: 3_999_999,
    async grow(client, maximum) {
      const sent = await spread(client, maximum, (place) => acquire(`${place}`, { minHoldMs: DAY_MS }));
      return { count: sent.count, use: () => forEach(client, sent, release) };
    },
  },
  {
    name: 'semaphores',
    maximum: 3_999_999,
    grow: (client, maximum) => spread(client, maximum, (place) => acquire(`${place}`, { permits: 2 })),
  },
  {
    name: 'sessions',
    maximum: 999_999,
    async grow(client, maximum) {
      const { length } = await client.open(maximum);
      return { count: length, use: () => client.sendToAll(({ id }) => acquire(`${id}`)) };
    },
  },
  {
    name: 'sessions with full metadata',
    maximum: 999_999,
    grow: async (client, maximum) => ({ count: (await client.open(maximum, FULL_METADATA)).length }),
  },
  {
    name: 'records of once',
    maximum: 1_000_000,
    async grow(client, maximum) {
      let count = 0;
      for (const session of await client.open(1)) {
        while (count < maximum && client.refusal === undefined) {
          const keyAt = (place: number): string => longest(count + place);
          const handles = await client.send(session, Math.min(1000, maximum - count), (place) =>
            acquire(`job ${place}`, { onceKey: keyAt(place) }),
          );
          await client.send(session, handles.length, (place) => ['complete', handles[place], keyAt(place), DAY_MS]);
          await client.send(session, handles.length, (place) => release(handles[place] as number));
          count += handles.length;
        }
      }
      return { count };
    },
  },
  {
    name: 'keys of full latches',
    maximum: 1_000_000 * LIMITS.maxLatchCount,
    grow: (client, maximum) =>
      spread(
        client,
        maximum,
        (place) => ['count-down', `${Math.floor(place / LIMITS.maxLatchCount)}`, longest(place), DAY_MS],
        maximum,
      ),
  },
  {
    name: 'waiters of one name',
    maximum: 100_000,
    async grow(client, maximum) {
      const holder = await spread(client, 1, () => acquire('name'));
      const sent = await spread(client, maximum, () => acquire('name', { mode: 'shared' }), Math.ceil(maximum / 4));
      const use = async (): Promise<void> => {
        await askAll(client, sent);
        await cycleConnections(client);
        await forEach(client, holder, release);
      };
      return { count: sent.count, use };
    },
  },
  {
    name: 'waiters behind disconnected ones',
    maximum: 100_000,
    async grow(client, maximum) {
      const holder = await spread(client, 1, () => acquire('name'));
      const absent = await spread(client, Math.floor(maximum * 0.9), () => acquire('name'));
      const present = await spread(client, Math.floor(maximum * 0.1), () => acquire('name', { mode: 'shared' }));
      const use = async (): Promise<void> => {
        for (const { session } of [...absent.sessions, ...present.sessions]) session.connection.close();
        await client.read(['inspect', 'name'], 1);
        await forEach(client, holder, release);
        for (const { session } of present.sessions) await client.reconnect(session);
      };
      return { count: absent.count + present.count, use };
    },
  },
  {
    name: 'shared holders of one name',
    maximum: 1_000_000,
    async grow(client, maximum) {
      const { count } = await spread(client, maximum, () => acquire('name', { mode: 'shared' }));
      const use = async (): Promise<void> => {
        await client.read(['inspect', 'name'], 20);
        await spread(client, 20, () => acquire('name', { steal: true, stealAfterMs: DAY_MS }));
      };
      return { count, use };
    },
  },
  {
    name: 'reservations of one shared name',
    maximum: 99_000,
    async grow(client, maximum) {
      await spread(client, 1, () => acquire('name', { mode: 'shared' }));
      const sent = await spread(client, maximum, () => acquire('name', { mode: 'shared', minHoldMs: DAY_MS }));
      const use = async (): Promise<void> => {
        await forEach(client, sent, release);
        await client.read(['inspect', 'name'], 1000);
        await spread(client, 100, () => ['unreserve', 'name']);
      };
      return { count: sent.count, use };
    },
  },
  {
    name: 'permits with different limits',
    maximum: LIMITS.maxPermits / 2,
    grow: (client, maximum) =>
      spread(client, maximum, (place) => acquire('name', { permits: LIMITS.maxPermits - maximum + place })),
  },
  {
    name: 'acquires of 1,000 permits',
    maximum: 200_000,
    grow: (client, maximum) =>
      spread(client, maximum, (place) =>
        acquire(`${place % 2000}`, { permits: LIMITS.maxPermits, count: LIMITS.maxPermitsPerAcquire }),
      ),
  },
  {
    name: 'held acquireAll of 1,000 names',
    maximum: 3999,
    async grow(client, maximum) {
      const sent = await spread(client, maximum, (place) => acquireAll(namesOf(place)));
      return { count: sent.count, use: () => askAll(client, sent).then(() => forEach(client, sent, release)) };
    },
  },
  {
    name: 'waiting acquireAll of 1,000 names',
    maximum: 100_000,
    async grow(client, maximum) {
      const names = namesOf(0);
      await spread(client, 1, () => acquire(names.at(-1) as string));
      const sent = await spread(client, maximum, () => acquireAll(names));
      return { count: sent.count, use: () => askAll(client, sent).then(() => cycleConnections(client)) };
    },
  },
  {
    name: 're-entries, 1,000 of each hold',
    maximum: 199_000,
    async grow(client, maximum) {
      const { sessions } = await spread(client, Math.ceil(maximum / 1000), (place) => acquire(`${place}`));
      let count = 0;
      for (const { session, handles } of sessions) {
        const reenter = (place: number): Operation =>
          acquire(`${place % handles.length}`, { reenter: [handles[place % handles.length]] });
        count += (await client.send(session, maximum, reenter)).length;
      }
      return { count };
    },
  },
  {
    name: 'unacknowledged refusals',
    maximum: LIMITS.maxSessionsPerConnection * 1000,
    async grow(client, maximum) {
      await spread(client, 1, () => acquire(longest('name'), { metadata: FULL_METADATA }));
      let count = 0;
      for (const session of await client.open(Math.ceil(maximum / 1000))) {
        session.acknowledges = false;
        count += (await client.send(session, 1000, () => ['acquire', longest('name'), 0])).length;
        if (client.refusal !== undefined) break;
      }
      return { count };
    },
  },
  {
    name: 'holders with full metadata in one list',
    maximum: LIMITS.maxRowsPerList * 20,
    async grow(client, maximum) {
      const options = { mode: 'shared', metadata: FULL_METADATA };
      const { count } = await spread(client, maximum, (place) => acquire(`${place % LIMITS.maxRowsPerList}`, options));
      return { count, use: () => client.read(['list', '', LIMITS.maxRowsPerList, null], 3) };
    },
  },
  {
    name: 'watches of locks whose holder has nested waits',
    maximum: 100_000,
    async grow(client, maximum) {
      const count = await nestWaits(client, maximum, (place) => acquire(`shard:${place}`), LIMITS.maxWatches);
      const watch = (place: number): Operation => ['watch', `shard:${place}`, null, 'holder'];
      return { count, use: () => client.read(watch, LIMITS.maxWatches) };
    },
  },
  {
    name: 'inspections of a semaphore whose holders have nested waits',
    maximum: 100_000,
    async grow(client, maximum) {
      const count = await nestWaits(client, maximum, () => acquire('pool', { permits: 20 }), 20);
      return { count, use: () => client.read(['inspect', 'pool'], 1000) };
    },
  },
  {
    name: 'messages in one frame',
    // The responses to more requests would exceed the limit on a client's unread output.
    maximum: 150_000,
    grow: async (client, maximum) => ({ count: maximum, use: () => client.read(['inspect', 'name'], maximum) }),
  },
];
