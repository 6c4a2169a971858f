import type { ClientParts } from '../api/acquiring.ts';
import type { Ledger } from './ledger.ts';
import type { Notices } from './notices.ts';

/** What the calls of all limiters of one client share. */
export interface Shared {
  readonly parts: ClientParts;
  readonly ledger: Ledger;
  readonly notices: Notices;
}
