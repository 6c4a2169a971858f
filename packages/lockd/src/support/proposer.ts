import { ENTRY_KIND, type ProposeResult, type RaftStatus, type ReadRound } from '@lockd/raft';
import { encodeCommand } from '../lock-table/commands/command.ts';
import { type Command } from '../lock-table/commands/definitions.ts';

/** The part of the Raft driver that adds entries to the log. */
export interface Proposer {
  status(): RaftStatus;
  propose(bytes: Uint8Array, start: number, ends: Uint32Array): ProposeResult;
}

/** The part of the Raft driver that confirms reads and renewals. */
export interface Reader {
  requestRead(): { readonly type: 'round'; readonly round: ReadRound } | { readonly type: 'refused' };
}

/** Proposes a single command. It may be lost without notice if this node stops leading. */
export function proposeCommand(driver: Proposer, command: Command): void {
  const body = encodeCommand(command);
  const entry = new Uint8Array(body.length + 1);
  entry[0] = ENTRY_KIND.command;
  entry.set(body, 1);
  driver.propose(entry, 0, Uint32Array.of(entry.length));
}
