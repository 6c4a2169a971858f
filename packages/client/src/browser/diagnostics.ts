import type { Channel } from '../locks/diagnostics-channels.ts';

/** Returns undefined, because a browser has no diagnostics channels. */
export function channel(_name: string): Channel | undefined {
  return undefined;
}
