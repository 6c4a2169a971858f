import { ENTRY_KIND, type NodeId, type ProposeResult, type RaftStatus, type ReadRound } from '@lockd/raft';
import { encodeCommand } from '../lock-table/commands/command.ts';
import { type Command } from '../lock-table/commands/definitions.ts';

/** The part of the Raft driver that adds entries to the log. */
export interface Proposer {
  status(): RaftStatus;
  propose(bytes: Uint8Array, start: number, ends: Uint32Array): ProposeResult;
}

/** The part of the Raft driver that confirms reads and renewals. */
export interface Reader {
  requestRead(awaitedBy?: NodeId): { readonly type: 'round'; readonly round: ReadRound } | { readonly type: 'refused' };
}

/** Proposes a single command. It may be lost without notice if this node stops leading. */
export function proposeCommand(driver: Proposer, command: Command): void {
  proposeEncoded(driver, [encodeCommand(command)]);
}

/** Proposes encoded commands in this order. Raft accepts all of them or none. */
export function proposeEncoded(driver: Proposer, commands: readonly Uint8Array[]): ProposeResult {
  const bytes = new Uint8Array(commands.reduce((sum, command) => sum + command.length + 1, 0));
  const ends = new Uint32Array(commands.length);
  let offset = 0;
  commands.forEach((command, position) => {
    bytes[offset] = ENTRY_KIND.command;
    bytes.set(command, offset + 1);
    offset += command.length + 1;
    ends[position] = offset;
  });
  return driver.propose(bytes, 0, ends);
}
