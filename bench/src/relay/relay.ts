import { connect, createServer, type Server } from 'node:net';
import { DelayLine, type PreciseClock } from './delay-line.ts';

const HOST = '127.0.0.1';

/**
 * Forwards one loopback port to another, with a round trip of `roundTripMs`. As with TCP, opening a connection takes
 * one round trip, and so does a refusal.
 */
export function startRelay(
  clock: PreciseClock,
  listenPort: number,
  targetPort: number,
  roundTripMs: number,
): Promise<Server> {
  const delayMs = roundTripMs / 2;
  const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, (near) => {
    const openMs = clock.nowMs() + roundTripMs;
    near.on('error', () => near.destroy());
    clock.at(openMs - delayMs, () => {
      if (near.destroyed) return;
      const far = connect({ host: HOST, port: targetPort, allowHalfOpen: true, noDelay: true });
      new DelayLine(clock, far, near, delayMs, 0).start();
      new DelayLine(clock, near, far, delayMs, openMs).start();
      near.resume();
    });
  });
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(listenPort, HOST, () => resolve(server));
  });
}
