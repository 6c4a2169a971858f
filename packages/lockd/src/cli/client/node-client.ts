import {
  addressFailure,
  allowedBeside,
  type Member,
  type NodeStatus,
  tlsProblem,
  type Welcome,
} from '@lockd/client/protocol';
import type { RawData, WebSocket } from 'ws';
import { type Clock, pause } from '../../support/clock.ts';
import { type Access, openTo } from './access.ts';

export type NodeAnswer =
  | { readonly isReachable: true; readonly welcome: Welcome; readonly status: NodeStatus }
  | {
      readonly isReachable: false;
      readonly reason: string;
      /** Whether the connection ended without a reason. The node is then asked again. */
      readonly isCut?: boolean;
      /** Whether something at the address may be a node, although it gives no status: it refuses, or speaks TLS. */
      readonly isThere?: boolean;
    };

/** A node with too many connections may close one to accept the next, before it has answered. */
const TRIES = 4;
const ASK_AGAIN_MS = 50;

/** The reason if the server at the given address is no node. */
export const NO_NODE = 'what answers there is no node of lockd';

/**
 * Asks a single node for its status. The SDK would go to another node instead. Never rejects, and resolves within
 * `timeoutMs`.
 */
export async function askNode(endpoint: string, access: Access, timeoutMs: number, clock: Clock): Promise<NodeAnswer> {
  const endMs = clock.nowMs() + timeoutMs;
  for (let tries = 1; ; tries++) {
    const answer = await askOnce(endpoint, access, Math.max(1, endMs - clock.nowMs()), clock);
    const isOver = tries === TRIES || clock.nowMs() + ASK_AGAIN_MS >= endMs;
    if (answer.isReachable || answer.isCut !== true || isOver) return answer;
    await pause(ASK_AGAIN_MS);
  }
}

function askOnce(endpoint: string, access: Access, timeoutMs: number, clock: Clock): Promise<NodeAnswer> {
  return new Promise((resolve) => {
    let welcome: Welcome | undefined;
    let socket: WebSocket;
    const finish = (answer: NodeAnswer): void => {
      cancel();
      socket?.terminate();
      resolve(answer);
    };
    const cancel = clock.after(timeoutMs, () =>
      finish({ isReachable: false, reason: `no answer within ${timeoutMs} ms` }),
    );
    try {
      socket = openTo(endpoint, access);
    } catch (error) {
      cancel();
      resolve({ isReachable: false, reason: addressFailure(error, endpoint) });
      return;
    }
    socket.on('error', (error: NodeJS.ErrnoException) =>
      finish({
        isReachable: false,
        reason: reasonOf(error, endpoint),
        isCut: error.code === 'ECONNRESET',
        isThere: tlsProblem(error.message, endpoint) !== undefined,
      }),
    );
    socket.on('close', (_code, reason) =>
      finish({
        isReachable: false,
        reason: reason.toString() || 'the node closed the connection',
        isCut: reason.length === 0,
        isThere: welcome !== undefined || reason.length > 0,
      }),
    );
    socket.on('open', () => socket.send(JSON.stringify([['status', 1]])));
    socket.on('message', (data, isBinary) => {
      for (const message of messagesIn(data, isBinary)) {
        if (message[0] === 'welcome') welcome = message[1] as Welcome;
        else if (message[0] === 'result' && welcome !== undefined)
          finish(
            isStatus(message[2])
              ? { isReachable: true, welcome, status: message[2] }
              : { isReachable: false, reason: NO_NODE },
          );
        else if (message[0] === 'error')
          finish({ isReachable: false, reason: `${String(message[3])}: ${String(message[4])}`, isThere: true });
      }
    });
  });
}

/**
 * Returns those of the named addresses that may be asked. If only `wss://` was given, credentials must not be sent
 * without TLS.
 */
export function allowedBy(given: readonly string[], named: readonly string[]): string[] {
  return named.filter(allowedBeside(given));
}

function textOf(data: RawData): string {
  return Array.isArray(data) ? Buffer.concat(data).toString() : Buffer.from(data as Buffer).toString();
}

/**
 * Returns the messages in a frame, or none if it is no frame of the protocol: another server may listen at the given
 * address.
 */
export function messagesIn(data: RawData, isBinary: boolean): readonly (readonly unknown[])[] {
  if (isBinary) return [];
  try {
    const frame: unknown = JSON.parse(textOf(data));
    return Array.isArray(frame) ? frame.filter((message: unknown) => Array.isArray(message)) : [];
  } catch {
    return [];
  }
}

/** Whether the fields that commands read are valid. */
function isStatus(value: unknown): value is NodeStatus {
  const { name, members } = (value ?? {}) as Partial<Record<keyof NodeStatus, unknown>>;
  return typeof name === 'string' && Array.isArray(members) && members.every(isMember);
}

export function isMember(value: unknown): value is Member {
  const { name, client } = (value ?? {}) as Partial<Record<keyof Member, unknown>>;
  return typeof name === 'string' && (client === null || typeof client === 'string');
}

function reasonOf(error: Error, endpoint: string): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ECONNREFUSED') return 'nobody listens there';
  if (code === 'ENOTFOUND') return 'no such host';
  return tlsProblem(error.message, endpoint) ?? (error.message === '' ? (code ?? 'cannot connect') : error.message);
}
