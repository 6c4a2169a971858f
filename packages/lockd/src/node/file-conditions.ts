import type { Condition } from '@lockd/client/protocol';
import type { ClientTokens } from '../gateway/credentials.ts';
import type { Certificates } from '../security/certificates.ts';
import type { Clock } from '../support/clock.ts';
import { condition } from '../support/conditions.ts';

/** Requests for the status cause at most one read of the files in this time. */
const MIN_CHECK_INTERVAL_MS = 1000;

export interface ReloadedFiles {
  readonly clock: Clock;
  readonly clientTls: Certificates | undefined;
  readonly peerTls: Certificates | undefined;
  readonly clientTokens: ClientTokens | undefined;
}

/**
 * Returns a function that lists the files with which a running node could not start again. Their reload is a minute apart, which is too late for
 * `lockd status --check` after a deploy. So the function reads them if `isAsked`.
 */
export function fileConditions(files: ReloadedFiles): (isAsked: boolean) => Condition[] {
  const { clock, clientTls, peerTls, clientTokens } = files;
  let checkedMs = Number.NEGATIVE_INFINITY;
  return (isAsked) => {
    if (isAsked && clock.nowMs() - checkedMs >= MIN_CHECK_INTERVAL_MS) {
      checkedMs = clock.nowMs();
      for (const each of [clientTls, peerTls, clientTokens]) each?.check();
    }
    const unusable = (flags: string): string =>
      `the files of ${flags} are missing or invalid, so the node could not restart: repair them`;
    // Links that exist outlast their certificate.
    const isExpired = peerTls?.problem(clock.wallMs()) !== undefined;
    return [
      clientTokens?.isInvalid === true && condition('token-file-invalid', unusable('--client-token-file')),
      clientTls?.isInvalid === true && condition('certificate-invalid', unusable('--client-tls-*')),
      peerTls?.isInvalid === true && condition('certificate-invalid', unusable('--peer-tls-*')),
      isExpired &&
        condition(
          'certificate-invalid',
          'the peer certificate is not valid now, so the node could not rejoin after a restart: replace it',
        ),
    ].filter((each) => each !== false);
  };
}
