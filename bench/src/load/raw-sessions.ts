import { randomBytes } from 'node:crypto';
import { LIMITS, msgpackCodec, PROTOCOL_VERSION, type RawMessage, REPLY, TYPE } from '@lockd/client/protocol';
import { WebSocket } from 'ws';
import { Histogram } from '../measure/histogram.ts';
import { pause } from '../processes/children.ts';
import { ErrorCounts } from './errors.ts';
import { MeasuredTime, type PhaseListener } from './measured-time.ts';
import type { Workload, WorkloadResult } from './workload.ts';

/**
 * Opens many sessions over few connections. It speaks the protocol itself, because the SDK has one session for each
 * client, and 100,000 clients would measure the SDK. It connects to the leader.
 */
export class RawSessions {
  readonly #connections: RawConnection[] = [];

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
        const connection = await RawConnection.connect(endpoint);
        const asked = performance.now();
        const failures = await connection.openSessions(count, workload.ttlMs);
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
   * Each connection renews all its sessions in one frame, waits for all answers, and begins again. The latency is that
   * of a frame.
   */
  async renew(
    workload: Extract<Workload, { type: 'renew-sessions' }>,
    onPhase: PhaseListener,
  ): Promise<WorkloadResult> {
    const frames = new Histogram();
    const errors = new ErrorCounts();
    const time = new MeasuredTime();
    let renewals = 0;
    const work = async (connection: RawConnection): Promise<void> => {
      while (!time.isOver) {
        const begun = performance.now();
        try {
          const count = await connection.renewAll();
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
    for (const connection of this.#connections) connection.close();
  }
}

export class RawConnection {
  readonly sessions: number[] = [];
  readonly #socket: WebSocket;
  #onMessage: (message: RawMessage) => void = () => undefined;
  #fail: (error: Error) => void = () => undefined;
  #stamp = 0;

  static async connect(endpoint: string): Promise<RawConnection> {
    const socket = new WebSocket(endpoint, [msgpackCodec.subprotocol], { perMessageDeflate: false });
    await new Promise((resolve, reject) => {
      socket.once('open', resolve);
      socket.once('error', reject);
    });
    const connection = new RawConnection(socket);
    connection.welcome = await connection.exchange<Welcome>(
      [['hello', { version: PROTOCOL_VERSION, client: 'lockd bench' }]],
      (message, done) => {
        if (message[TYPE] === 'welcome') done(message[REPLY.welcome.welcome] as Welcome);
      },
    );
    return connection;
  }

  welcome: Welcome = { index: 0, leader: null };

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on('message', (data: Buffer) => {
      for (const message of msgpackCodec.decode(data)) this.#onMessage(message);
    });
    socket.on('close', () => this.#fail(new Error('connection closed')));
    socket.on('error', (error) => this.#fail(error));
  }

  /** Opens sessions. Resolves to the refusals. */
  openSessions(count: number, ttlMs: number): Promise<readonly string[]> {
    const failures: string[] = [];
    const requests = Array.from({ length: count }, (_, index) => [
      'open',
      index + 1,
      randomBytes(16).toString('hex'),
      ttlMs,
      this.welcome.index,
      null,
    ]);
    let answers = 0;
    return this.exchange(requests, (message, done) => {
      if (message[TYPE] === 'opened') this.sessions.push(message[REPLY.opened.session] as number);
      else if (message[TYPE] === 'error')
        failures.push(`${String(message[REPLY.error.code])} ${String(message[REPLY.error.message])}`);
      else return;
      if (++answers === count) done(failures);
    });
  }

  /** Renews all sessions. Resolves to the number of renewals, and rejects if a session has ended. */
  renewAll(): Promise<number> {
    const stamp = ++this.#stamp;
    let answers = 0;
    return this.exchange(
      this.sessions.map((session) => ['renew', session, stamp]),
      (message, done) => {
        if (message[TYPE] === 'session-ended') this.#fail(new Error('session ended'));
        const isRenewed = message[TYPE] === 'renewed' && message[REPLY.renewed.stamp] === stamp;
        if (isRenewed && ++answers === this.sessions.length) done(answers);
      },
    );
  }

  close(): void {
    this.#fail = () => undefined;
    this.#socket.close();
  }

  /** Sends one frame, and passes every incoming message to `take` until it calls `done`. */
  exchange<Result>(
    messages: readonly (readonly unknown[])[],
    take: (message: RawMessage, done: (result: Result) => void) => void,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#fail = reject;
      this.#onMessage = (message) => take(message, resolve);
      this.#socket.send(msgpackCodec.encode(messages));
    });
  }
}

interface Welcome {
  readonly index: number;
  readonly leader: { readonly client: string | null } | null;
}

/** Asks the endpoints in turn until one of them knows the leader. */
async function findLeader(endpoints: readonly string[]): Promise<string> {
  for (let attempt = 0; attempt < 50; attempt++) {
    for (const endpoint of endpoints) {
      try {
        const connection = await RawConnection.connect(endpoint);
        const leader = connection.welcome.leader?.client ?? undefined;
        connection.close();
        if (leader !== undefined) return leader;
      } catch {
        // The next endpoint may know the leader.
      }
    }
    await pause(100);
  }
  throw new Error('no node reports a leader');
}
