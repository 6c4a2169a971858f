import { randomBytes } from 'node:crypto';
import { LIMITS, msgpackCodec, REPLY, TYPE } from '@lockd/client/protocol';
import { until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { Histogram } from '../measure/histogram.ts';
import { ErrorCounts } from './errors.ts';
import { MeasuredTime, type PhaseListener } from './measured-time.ts';
import type { Workload, WorkloadResult } from './workload.ts';

interface Connection {
  readonly client: RawClient;
  readonly sessions: number[];
  stamp: number;
}

/**
 * Opens many sessions over a few connections to the leader. It uses the wire protocol directly: the SDK has one session
 * per client, so 100,000 SDK clients would mostly measure the SDK's own cost.
 */
export class RawSessions {
  readonly #connections: Connection[] = [];

  async open(workload: Extract<Workload, { type: 'open-sessions' }>): Promise<WorkloadResult> {
    const open = new Histogram();
    const errors = new ErrorCounts();
    const begun = performance.now();
    const endpoint = await findLeader(workload.endpoints);
    let opened = 0;
    let left = workload.count;
    const work = async (): Promise<void> => {
      while (left > 0) {
        const count = Math.min(left, LIMITS.maxSessionsPerConnection);
        left -= count;
        const connection = { client: await connectRaw(endpoint), sessions: [], stamp: 0 };
        const asked = performance.now();
        const failures = await openSessions(connection, count, workload.ttlMs);
        open.record((performance.now() - asked) * 1000);
        for (const failure of failures) errors.add(new Error(failure));
        opened += connection.sessions.length;
        this.#connections.push(connection);
      }
    };
    await Promise.all(Array.from({ length: 8 }, work));
    return {
      cycles: opened,
      seconds: (performance.now() - begun) / 1000,
      acquire: open.toData(),
      errors: errors.toRecord(),
    };
  }

  /**
   * Measures session renewals. Each connection repeatedly renews all its sessions in one frame and waits for all
   * responses. Latency is recorded per frame.
   */
  async renew(
    workload: Extract<Workload, { type: 'renew-sessions' }>,
    onPhase: PhaseListener,
  ): Promise<WorkloadResult> {
    const frames = new Histogram();
    const errors = new ErrorCounts();
    const time = new MeasuredTime();
    let renewals = 0;
    const work = async (connection: Connection): Promise<void> => {
      while (!time.isOver) {
        const begun = performance.now();
        try {
          const count = await renewAll(connection);
          if (time.isMeasuring) {
            renewals += count;
            frames.record((performance.now() - begun) * 1000);
          }
        } catch (error) {
          errors.add(error);
          return;
        }
      }
    };
    const workers = this.#connections.map(work);
    const seconds = await time.pass(workload, onPhase);
    await Promise.all(workers);
    return { cycles: renewals, seconds, acquire: frames.toData(), errors: errors.toRecord() };
  }

  close(): void {
    for (const { client } of this.#connections) client.close();
  }
}

/**
 * Opens a protocol connection with MessagePack, as the SDK does. Requests have no timeout, because some benchmarks
 * block a node for a long time.
 */
export function connectRaw(endpoint: string): Promise<RawClient> {
  return RawClient.connect(
    endpoint,
    { client: 'lockd bench' },
    { subprotocol: msgpackCodec.subprotocol, timeoutMs: Infinity },
  );
}

/** Opens `count` sessions, and adds their IDs to `sessions`. Resolves to the error messages of refused requests. */
function openSessions({ client, sessions }: Connection, count: number, ttlMs: number): Promise<readonly string[]> {
  const failures: string[] = [];
  const requests = Array.from({ length: count }, (_, index) => [
    'open',
    index + 1,
    randomBytes(16).toString('hex'),
    ttlMs,
    client.welcome.index,
    null,
  ]);
  let answers = 0;
  return client.exchange(requests, (message, done) => {
    if (message[TYPE] === 'opened') sessions.push(message[REPLY.opened.session] as number);
    else if (message[TYPE] === 'error')
      failures.push(`${String(message[REPLY.error.code])} ${String(message[REPLY.error.message])}`);
    else return;
    if (++answers === count) done(failures);
  });
}

/** Renews all sessions. Resolves to the number of renewals, and rejects if a session has ended. */
function renewAll(connection: Connection): Promise<number> {
  const { client, sessions } = connection;
  const stamp = ++connection.stamp;
  let answers = 0;
  return client.exchange(
    sessions.map((session) => ['renew', session, stamp]),
    (message, done, fail) => {
      if (message[TYPE] === 'session-ended') fail(new Error('session ended'));
      const isRenewed = message[TYPE] === 'renewed' && message[REPLY.renewed.stamp] === stamp;
      if (isRenewed && ++answers === sessions.length) done(answers);
    },
  );
}

/** Polls the endpoints until one reports a leader, and resolves to the leader's client address. */
function findLeader(endpoints: readonly string[]): Promise<string> {
  const ask = async (): Promise<string | undefined> => {
    for (const endpoint of endpoints) {
      const client = await connectRaw(endpoint).catch(() => undefined);
      client?.close();
      if (client?.welcome.leader?.client) return client.welcome.leader.client;
    }
    return undefined;
  };
  return until('a node that reports a leader', ask, 25_000, 100);
}
