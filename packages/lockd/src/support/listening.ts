import { connect } from 'node:net';
import { directSocket } from '@lockd/client/node';
import type { HostPort } from '../config/addresses.ts';

const TIMEOUT_MS = 2000;

/**
 * Resolves to whether a process listens at an address of this machine. By default a timeout counts as listening,
 * because the accept queue of a frozen process may be full.
 */
export function isListening(address: HostPort, afterTimeout = true): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = directSocket(() => connect(address));
    const end = (result: boolean): void => {
      socket.destroy();
      resolve(result);
    };
    socket.setTimeout(TIMEOUT_MS, () => end(afterTimeout));
    socket.on('connect', () => end(true));
    socket.on('error', () => end(false));
  });
}
