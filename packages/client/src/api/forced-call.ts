import type { ClientCore } from '../core/client-core.ts';
import type { ClientMessage, Duration } from '../protocol/index.ts';
import type { CallOptions } from './bounded-call.ts';
import { checkMetadata } from './checks.ts';
import { operationCall } from './operation-call.ts';

/** Options of calls that override other clients: resets and revocations. */
export interface ForceOptions extends CallOptions {
  /**
   * Labels for this operation. The node writes the keys `by` and `reason` to its audit log.
   *
   * @defaultValue none
   */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

/** Options of `revokePermit`. */
export interface RevokeOptions extends ForceOptions {
  /**
   * How long the revoked permits stay unavailable to others, so that an unreachable holder can detect the loss. Use
   * 7/6 of the holder's `sessionTtl` (the extra sixth covers clock drift), or 0 if the holder is dead. If the holder
   * acquired the permits with a longer `lockDelay`, the longer one applies.
   *
   * @defaultValue `'17.5s'`, which covers the default `sessionTtl`
   */
  readonly lockDelay?: Duration | undefined;
}

type Build = (
  session: number,
  seq: number,
  acked: number,
  metadata: Readonly<Record<string, string>> | null,
) => ClientMessage;

/**
 * Sends a forced operation, and resolves with whether its target existed. It is not repeated in a new session: a second
 * reset could remove a newer completion.
 */
export async function forcedCall(
  core: ClientCore,
  what: string,
  options: ForceOptions | undefined,
  build: Build,
): Promise<boolean> {
  const metadata = options?.metadata === undefined ? null : checkMetadata(options.metadata);
  const response = await operationCall(
    core,
    { timeout: options?.timeout, signal: options?.signal },
    (operate) => {
      core.requireLevel(3, what);
      return operate((session, seq, acked) => build(session, seq, acked, metadata));
    },
    core.requestTimeoutMs,
  );
  return (response as { readonly existed: boolean }).existed;
}
