import type { ClientParts } from '../api/acquiring.ts';
import { checkName } from '../api/options/checks.ts';
import { LIMITS } from '../protocol/index.ts';

/** Adds a key to a latch, which then lasts for `keepMs`, or for as long as any record can. */
export async function countKey({ core, names }: ClientParts, name: string, key: string, keepMs: number): Promise<void> {
  await core.calls.call('count-down', [names.wire(name), checkName(key), Math.min(keepMs, LIMITS.maxKeepMs)]);
}
