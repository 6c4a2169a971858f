import { canonicalName, type NameInfo } from '@lockd/client/protocol';
import type { LockReader } from '../../explain/limiter-state.ts';
import type { SpreadReader } from '../../explain/spread-state.ts';
import { connection } from './connection.ts';

export const READER: LockReader & SpreadReader = {
  request: (build) => connection.request(build),
  inspect: (name) => connection.request<NameInfo>((id) => ['inspect', id, canonicalName(name)]),
  list: (prefix, { limit }) => connection.request<NameInfo[]>((id) => ['list', id, canonicalName(prefix), limit, null]),
};
