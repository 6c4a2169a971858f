import { LIMITS } from '../protocol/index.ts';
import type { ClientParts } from './acquiring.ts';
import { checkName } from './options/checks.ts';

/** Adds a key to a latch, which then lasts for `keepMs`, or for as long as any record can. */
export async function countKey({ core, names }: ClientParts, name: string, key: string, keepMs: number): Promise<void> {
  await core.calls.call('count-down', [names.wire(name), checkName(key), Math.min(keepMs, LIMITS.maxKeepMs)]);
}
