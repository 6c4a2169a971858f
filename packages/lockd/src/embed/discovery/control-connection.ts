import type { AdminAnswer } from '@lockd/client/protocol';
import type { Clock } from '../../support/clock.ts';
import type { FrameSocket } from '../../support/frame-socket.ts';
import { RequestConnection, RequestFailure } from '../../support/request-connection.ts';
import { type ControlOperation, isReport, type Report } from './protocol.ts';

const ANSWER_TIMEOUT_MS = 3000;
const NOT_AN_INSTANCE = 'the server at this address is not an embedded lockd instance';

/** The `code` of a socket error if the server has responded, but has another secret or protocol. */
export const HANDSHAKE_FAILED = 'LOCKD_HANDSHAKE_FAILED';

/**
 * What a control connection (for status, join and leave requests) needs. `dial` starts to connect to an instance's
 * client URL, with `SUBPROTOCOL_CONTROL`.
 */
export interface Dialer {
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly dial: (client: string) => FrameSocket;
}

/** A connection for sending control requests, such as `report` or `join`, to one embedded instance. */
export class ControlConnection extends RequestConnection {
  readonly client: string;

  /** `onLost` is called if the other side ends the connection after it was open. */
  constructor(client: string, { clock, dial }: Dialer, onLost?: () => void) {
    super({
      clock,
      dial: () => dial(client),
      hello: { client: 'lockd-control' },
      invalidResponse: NOT_AN_INSTANCE,
      describeClose: () => 'the connection was closed',
      describeError: ({ message, code }) => new RequestFailure(message, { mayBeNode: code === HANDSHAKE_FAILED }),
      onLost,
    });
    this.client = client;
  }

  /** Sends a control request. Resolves to the instance's answer, even if the answer is a refusal. */
  request(op: ControlOperation, args: object = {}, timeoutMs: number = ANSWER_TIMEOUT_MS): Promise<AdminAnswer> {
    return this.sendAdmin(op, args, timeoutMs);
  }

  async report(args: object = {}): Promise<Report> {
    const answer = await this.request('report', args);
    if (!isReport(answer)) throw new RequestFailure(NOT_AN_INSTANCE);
    return answer;
  }
}
