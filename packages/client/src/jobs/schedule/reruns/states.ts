/** Reads and watches locks by their full names, which may lie outside the client's `prefix`, as a board can. */

import { checkName } from '../../../api/options/checks.ts';
import type { ClientCore } from '../../../core/client-core.ts';
import { shownInfo } from '../../../errors/shown.ts';
import type { NameInfo, WatchResult } from '../../../protocol/index.ts';

export async function readState(core: ClientCore, fullName: string, signal?: AbortSignal): Promise<NameInfo> {
  return shownInfo((await core.calls.read('inspect', [checkName(fullName)], { signal })) as NameInfo);
}

/** Resolves with the state once its version is no longer `version`. Unlike `watch`, its end interrupts no job. */
export function nextState(
  core: ClientCore,
  fullName: string,
  version: string | null,
  signal: AbortSignal,
): Promise<WatchResult> {
  return new Promise((resolve, fail) => {
    const wireName = checkName(fullName);
    core.calls.watch(
      [wireName, version, 'all'],
      { names: wireName, signal, isInside: false },
      {
        resolve: (value) => resolve({ ...(value as WatchResult), state: shownInfo((value as WatchResult).state) }),
        fail,
      },
    );
  });
}
