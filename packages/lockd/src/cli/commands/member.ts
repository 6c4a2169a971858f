import { lockdCommand, printable, printableJson, withoutSecrets } from '@lockd/client/portable';
import type { AdminAnswer } from '@lockd/client/protocol';
import { clientUrl, clientUrlProblem, hostPortProblem } from '../../config/addresses.ts';
import { pause, realClock } from '../../support/clock.ts';
import { askCluster } from '../client/admin-client.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson, table } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';

/** A member in the answer to `member-list`. */
interface Member {
  readonly name: string;
  readonly role: 'voter' | 'learner';
  readonly isLeader: boolean;
  readonly reachable: boolean;
  readonly peer: string | null;
  readonly client: string | null;
  /** The address that the member itself advertises. */
  readonly advertisedPeer: string | null;
  /** ID of the member's data directory. Null until the log registers one. */
  readonly instance: string | null;
  /** Whether that directory is known to have been removed before. */
  readonly isReadmitted: boolean;
  readonly progress: number;
  readonly lag: number;
  readonly matchIndex: number;
  readonly isStalled: boolean;
}

const POLL_MS = 200;

/** `lockd member list` */
export async function listMembers(settings: Settings): Promise<number> {
  const answer = await askCluster(settings, 'member-list');
  if (!answer.ok || settings.isJson) return conclude(settings, answer, '');
  const members = membersOf(answer);
  const rows = [
    ['NODE', 'ROLE', 'STATE', 'LOG', 'PEERS', 'CLIENTS'],
    ...members.map((member) => [
      printable(member.name, 'name'),
      member.isLeader ? 'voter, leader' : member.role,
      member.isStalled ? 'stalled' : member.reachable ? 'connected' : 'not connected',
      describeLog(member),
      shownAddress(member.peer),
      shownAddress(member.client),
    ]),
  ];
  print(...table(rows));
  if (answer['isChanging'] === true) print('', 'A membership change is in progress.');
  return EXIT.ok;
}

function describeLog({ progress, lag, reachable }: Member): string {
  // The leader knows nothing about the log of a member that has not answered it yet.
  return lag === 0 ? 'all' : progress === 0 && !reachable ? 'unknown' : `${percent(progress)}, ${lag} behind`;
}

/** `lockd member add NAME --peer HOST:PORT` */
export async function addMember(name: string, settings: Settings): Promise<number> {
  const addresses = addressesOf(settings, settings.required('peer', '127.0.0.1:7204'));
  const answer = await askCluster(settings, 'member-add', { name, ...addresses });
  return conclude(
    settings,
    answer,
    answer['role'] === 'voter'
      ? `${name} is already a voter. Its peer address is now ${String(answer['peer'])}.`
      : `${name} is a ${String(answer['role'])}. If it is not running yet, start it with --join. Then run: ${lockdCommand('member promote', name, '--wait')}`,
  );
}

/** `lockd member promote NAME [--wait] [--timeout SECONDS]` */
export async function promoteMember(name: string, settings: Settings): Promise<number> {
  // Only `true` counts. A number in LOCKD_WAIT or the config file is meant for `lockd run --wait`.
  const answer = await promote(name, settings, settings.text('wait') === 'true');
  return conclude(settings, answer, `${name} is a voter.`);
}

/** `lockd member remove NAME` */
export async function removeMember(name: string, settings: Settings): Promise<number> {
  const answer = await askCluster(settings, 'member-remove', { name, force: settings.flag('force') });
  const { voters } = answer;
  const toleratesNoFailure = Array.isArray(voters) && voters.length === 2;
  return conclude(
    settings,
    answer,
    `${name} is no longer a member, and can be stopped.${toleratesNoFailure ? ` The cluster is now available only while both ${voters.join(' and ')} are running.` : ''}`,
  );
}

/**
 * `lockd member replace NAME`: removes the member and adds it again under the same name, with an empty data directory.
 */
export async function replaceMember(name: string, settings: Settings): Promise<number> {
  const before = await askCluster(settings, 'member-list');
  if (!before.ok) return conclude(settings, before, '');
  const member = membersOf(before).find((candidate) => candidate.name === name);
  const peer = settings.text('peer') ?? member?.peer ?? undefined;
  if (peer === undefined) throw usage(`${name} is not a member, so its address is unknown: set --peer HOST:PORT`);
  // Validate the addresses before the removal. If adding the member failed afterwards, the cluster would be one short.
  const addresses = addressesOf(settings, peer);
  const other = membersOf(before).find((candidate) => candidate.name !== name && candidate.peer === peer);
  if (other !== undefined) throw usage(`${peer} is the address of ${other.name}: each node needs its own address`);
  if (member !== undefined) {
    const removed = await askCluster(settings, 'member-remove', { name, force: settings.flag('force') });
    if (!removed.ok) return conclude(settings, removed, '');
    progress(settings, { step: 'removed', name });
  }
  const added = await askCluster(settings, 'member-add', { name, ...addresses });
  if (!added.ok) return conclude(settings, added, '');
  progress(settings, { step: 'added', name });
  const remedy = `stop and disable it, start a node with an empty data directory at ${shownAddress(peer)}, and repeat this command`;
  if (settings.flag('learner')) {
    const doubt = `the former ${name} was still connected, and may rejoin. If it still runs, ${remedy}`;
    const words = `${name} is a learner. To promote it, run: ${lockdCommand('member promote', name, '--wait')}`;
    return conclude(settings, member?.reachable === true ? { ...added, warning: doubt } : added, words);
  }
  const answer = await promote(name, settings, true);
  if (!answer.ok) return conclude(settings, answer, '');
  const voter = await findMember(name, settings);
  const [formerId, id] = [member?.instance ?? undefined, voter?.instance ?? undefined];
  // The old node rejoins if it still runs. The directory is also the same if this command repeats a finished one.
  const isSame = id !== undefined && id === formerId;
  const isOld = isSame || voter?.isReadmitted === true;
  if (formerId !== undefined && id !== undefined && !isOld)
    return conclude(settings, answer, `${name} is a voter again, with a new data directory.`);

  const advertised = voter?.advertisedPeer ?? undefined;
  const place = advertised === undefined ? '' : ` at ${shownAddress(advertised)}`;
  if (isSame && peer !== member?.peer && peer !== advertised) {
    let message = `${name} was not replaced: the node with the old data directory still runs${place}, and has its vote back. To replace it, ${remedy}`;
    // The other members must keep dialing this voter where it runs. The leader may not know that place yet.
    if (typeof member?.peer === 'string' && (advertised ?? member.peer) === member.peer) {
      await askCluster(settings, 'member-add', { name, peer: member.peer, client: member.client });
      if (advertised === undefined)
        message += `. This command has restored its address, ${shownAddress(member.peer)}. If the node has moved with its data, run: ${lockdCommand('member add', name, '--peer', shownAddress(peer))}`;
    }
    return conclude(settings, { ok: false, reason: 'old-directory', message, name }, '');
  }
  const finding = isOld
    ? `${name}${place} has a data directory that was a member before`
    : `this command cannot tell whether ${name}${place} has a new data directory`;
  const doubt = `${finding}. If that is the old node, ${remedy}`;
  return conclude(settings, { ...answer, warning: doubt }, `${name} is a voter again.`);
}

/** Resolves to undefined if no leader responds, because that must not fail a replacement that is finished. */
async function findMember(name: string, settings: Settings): Promise<Member | undefined> {
  try {
    return membersOf(await askCluster(settings, 'member-list')).find((member) => member.name === name);
  } catch (error) {
    if (error instanceof CommandFailure) return undefined;
    throw error;
  }
}

/** `lockd transfer-leader [NAME]` */
export async function transferLeader(name: string | undefined, settings: Settings): Promise<number> {
  const answer = await askCluster(settings, 'transfer-leader', { name: name ?? null });
  return conclude(settings, answer, `${String(answer['leader'])} is the leader.`);
}

/** `lockd finish-upgrade`: enables the features of the new version. After that, no node can be rolled back. */
export async function finishUpgrade(settings: Settings): Promise<number> {
  const answer = await askCluster(settings, 'finish-upgrade');
  const level = String(answer['level']);
  const words =
    answer['already'] === true
      ? `Nothing to do: the cluster is at level ${level}, the highest that all members support.`
      : `The upgrade is finished: the cluster is at level ${level}.`;
  return conclude(settings, answer, words);
}

async function promote(name: string, settings: Settings, waits: boolean): Promise<AdminAnswer> {
  const timeoutMs = settings.duration('timeout') ?? 600_000;
  const deadlineMs = realClock.nowMs() + timeoutMs;
  let shown = '';
  for (;;) {
    const answer = await askCluster(settings, 'member-promote', { name });
    if (answer.ok || !waits) return answer;
    const { reason } = answer;
    const isWaiting = reason === 'not-caught-up' || reason === 'not-connected' || reason === 'change-pending';
    if (!isWaiting || realClock.nowMs() >= deadlineMs) return answer;
    const share = typeof answer['progress'] === 'number' ? answer['progress'] : 0;
    const words = `${reason} ${percent(share)}`;
    if (words !== shown)
      progress(settings, { step: 'catching-up', name, reason, progress: share, lag: answer['lag'] ?? null });
    shown = words;
    await pause(POLL_MS);
  }
}

/** Validates the new member's peer address and --client, and returns both. Throws a usage error if one is invalid. */
function addressesOf(settings: Settings, peer: string): { readonly peer: string; readonly client: string | null } {
  const given = settings.text('client');
  const client = given === undefined ? null : clientUrl(given);
  const refuse = (flag: string, address: string, problem: string | undefined): void => {
    if (problem !== undefined) throw usage(`${flag} ${printableJson(withoutSecrets(address))}: ${problem}`);
  };
  refuse('--peer', peer, hostPortProblem(peer));
  if (client !== null) refuse('--client', client, clientUrlProblem(client));
  return { peer, client };
}

/** Formats an address for output. It is escaped, because a stored log may have addresses that were not validated. */
function shownAddress(address: string | null): string {
  return address === null ? '-' : printable(withoutSecrets(address), 'name');
}

function progress(settings: Settings, event: Readonly<Record<string, unknown>>): void {
  if (settings.isJson) {
    printJson({ event: 'progress', ...event });
    return;
  }
  const { step, name, reason } = event;
  const what =
    step === 'catching-up'
      ? reason === 'not-connected'
        ? `waiting for ${String(name)} to connect: is it running? See the NOTE column of lockd status`
        : `${String(name)} has ${percent(event['progress'] as number)} of the log`
      : `${String(name)}: ${String(step)}`;
  printError(what);
}

/** Prints the result of an operation, and returns the exit code. */
function conclude(settings: Settings, answer: AdminAnswer, words: string): number {
  if (settings.isJson) printJson(answer);
  else if (answer.ok) print(words);
  else printError(`lockd: ${answer.message}`);
  if (!settings.isJson && typeof answer['warning'] === 'string') printError(`lockd: warning: ${answer['warning']}`);
  if (answer.ok) return EXIT.ok;
  return answer.reason === 'no-leader' ? EXIT.unavailable : EXIT.failed;
}

function membersOf(answer: AdminAnswer): readonly Member[] {
  const members: unknown = answer['members'];
  // A server that is not a node may send anything.
  const isMember = (value: unknown): value is Member =>
    typeof (value as Partial<Member> | null | undefined)?.name === 'string';
  return Array.isArray(members) ? members.filter(isMember) : [];
}

function percent(share: number): string {
  return `${Math.floor(share * 100)} %`;
}
