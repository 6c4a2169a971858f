import type { NodeStatus } from '@lockd/client/protocol';
import { ANSWER_TIMEOUT_MS } from '../../cluster/timing.ts';
import { isCount } from '../../lock-table/commands/shape.ts';
import type { Clock } from '../../support/clock.ts';
import type { FrameSocket } from '../../support/frame-socket.ts';
import { RequestConnection, RequestFailure } from '../../support/request-connection.ts';
import { type AnswerTo, type ArgumentsOf, type ControlOperation, parseAnswer } from './control-table.ts';
import type { Report } from './protocol.ts';

const NOT_AN_INSTANCE = 'the server at this address is not an embedded lockd instance';

/** The `code` of a socket error if the server has responded, but with another protocol. */
export const HANDSHAKE_FAILED = 'LOCKD_HANDSHAKE_FAILED';
/** The `code` of a socket error, or of the server's refusal, if one side does not trust the other's secret. */
export const OTHER_SECRET = 'LOCKD_UNAUTHORIZED';

export interface Unreachable {
  readonly client: string;
  readonly reason: string;
  readonly isRefused: boolean;
  /** Whether a server has responded that may be an instance. Default false. */
  readonly mayBeNode?: boolean | undefined;
  readonly hasOtherSecret?: boolean | undefined;
}

export function unreachableAfter(client: string, { message, isRefused, details }: RequestFailure): Unreachable {
  const { mayBeNode, code } = details;
  return { client, reason: message, isRefused, mayBeNode, hasOtherSecret: code === OTHER_SECRET };
}

/** How far a member's node has committed the log of its cluster. */
export type Commit = Pick<NodeStatus, 'name' | 'clusterId' | 'commitIndex'>;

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
      describeError: ({ message, code }) =>
        new RequestFailure(
          message,
          code === OTHER_SECRET ? { code, mayBeNode: true } : { mayBeNode: code === HANDSHAKE_FAILED },
        ),
      onLost,
    });
    this.client = client;
  }

  /** Sends a control request. Resolves to the instance's answer, even if the answer is a refusal. */
  async request<Op extends ControlOperation>(
    op: Op,
    args: ArgumentsOf<Op>,
    timeoutMs: number = ANSWER_TIMEOUT_MS,
  ): Promise<AnswerTo<Op>> {
    return parseAnswer(op, await this.sendAdmin(op, args, timeoutMs));
  }

  async report(args: ArgumentsOf<'report'> = {}): Promise<Report> {
    const answer = await this.request('report', args);
    if (!answer.ok) throw new RequestFailure(NOT_AN_INSTANCE);
    return answer;
  }

  /** Reads the commit index from the instance's status. */
  commit(): Promise<Commit> {
    const isCommit = (value: unknown): value is Commit => isCount((value as Partial<Commit> | null)?.commitIndex);
    return this.send((id) => ['status', id], ANSWER_TIMEOUT_MS, isCommit);
  }
}
