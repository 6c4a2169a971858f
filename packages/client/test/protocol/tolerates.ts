import { ProtocolError } from '@lockd/client/protocol';

/** Runs `action`, and ignores a ProtocolError. Any other exception fails the test. */
export function toleratesProtocolError(action: () => unknown): void {
  try {
    action();
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
  }
}
