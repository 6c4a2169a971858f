import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { lockdCommand, withoutSecrets } from '@lockd/client/portable';
import { originalName } from '@lockd/client/protocol';
import { StorageError, syncDirectory } from '@lockd/raft/node';
import { firstIndex } from '../../backup/first-index.ts';
import { livingPeers, type NamedAddress } from '../../backup/living-peers.ts';
import { makeNewCluster, type NewCluster, recoveredCluster, UnfinishedCluster } from '../../backup/new-cluster.ts';
import { keyedReservations, pauseAfter, pauseAssumptions, pauseCoverage } from '../../backup/pause.ts';
import { type RecoverySource, RecoverySourceError, readSource } from '../../backup/recovery-source.ts';
import { dataDirectory, parseInitialCluster } from '../../config/config.ts';
import { ensureIdentity, replaceClusterId } from '../../embed/app-thread/directory.ts';
import { THIS_MACHINE, THIS_MACHINE_PORT } from '../../embed/discovery/peers.ts';
import { dialPeer, speaksTls } from '../../peers/dial.ts';
import { isInUse, logDirectory, restrictUmask } from '../../storage/data-directory.ts';
import { asOwnerOf, type Owner, ownerOf } from '../../storage/directory-owner.ts';
import { isoTime, pause, realClock } from '../../support/clock.ts';
import { counted } from '../../support/counted.ts';
import { askNode, type NodeAnswer } from '../../support/node-connection.ts';
import { type Access, accessOf } from '../client/access.ts';
import { endpointsOf } from '../client/target.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';
import { sourceFailure } from './source-failure.ts';

const ANSWER_TIMEOUT_MS = 2000;
const COUNTDOWN_MS = 10_000;
const NOT_FOR_EMBED =
  'A recovery with --name serves only lockd start. For an application that calls embed() on several machines, use lockd init --from instead';

interface Target {
  readonly name: string;
  readonly dataDir: string;
  readonly others: readonly string[];
  /** All members, as in `--initial-cluster`. */
  readonly members: ReadonlyMap<string, string>;
}

/** Where nodes of the old cluster may still run. */
interface OldAddresses {
  readonly clients: ReadonlySet<string>;
  readonly peers: readonly NamedAddress[];
}

/** `lockd recover SOURCE`: creates the first data directory of a new cluster. */
export async function recover(path: string, settings: Settings): Promise<number> {
  if (path === '') throw usage('the source is empty: give a backup, or the data directory of a stopped node');
  restrictUmask();
  const unnamed = await sourceIfUnnamed(path, settings);
  const target = unnamed?.clientAddresses.has(THIS_MACHINE) ? thisMachineTarget(settings) : targetOf(settings);
  const above = indexSetting(settings, 'above');
  const givenPauseMs = settings.duration('pause');
  await refuseUsed(target.dataDir);
  const source = unnamed ?? (await readSource(resolve(path)).catch(sourceFailure));
  const begin = (): number => {
    const { index: sourceIndex, header } = source;
    const found = firstIndex({ wallMs: realClock.wallMs(), sourceIndex, writtenMs: header?.madeMs, above });
    if ('problem' in found) throw usage(found.problem);
    return found.index;
  };
  begin();
  const isSuccessor = settings.flag('successor');
  if (isSuccessor && source.family === undefined)
    throw usage(`--successor: ${path} does not identify its cluster, so clients cannot switch to the new one`);
  const access = accessOf(settings);
  const isForced = settings.flag('force');
  const addresses = await oldAddresses(source, target, settings);
  if (!isForced) await refuseIfRunning(addresses, access);

  const pauseMs = givenPauseMs ?? pauseAfter(source.table);
  if (target.name !== THIS_MACHINE && !settings.isJson) print(`${NOT_FOR_EMBED}.`);
  printLosses(path, source, pauseMs, settings);
  await countDown(pauseMs, settings);
  if (!isForced && pauseMs > 0) await refuseIfRunning(addresses, access);

  const index = begin();
  const clusterId = randomUUID();
  const { name, dataDir, others } = target;
  const cluster = recoveredCluster(source, { clusterId, index, founder: name, others, isSuccessor });
  await writeCluster(dataDir, cluster, ownerOf(path)).catch((error: unknown) => {
    if (error instanceof UnfinishedCluster)
      throw new CommandFailure(
        `${error.message}. Do not start a node there. Correct the disk error, delete ${logDirectory(dataDir)}, and run lockd recover again`,
        EXIT.dataDirectory,
      );
    if (!(error instanceof StorageError)) throw error;
    const reason = error.code === 'STORAGE_FULL' ? 'the disk is full' : error.message;
    throw new CommandFailure(
      `no cluster was created in ${dataDir}: ${reason}. Nothing was changed`,
      EXIT.dataDirectory,
    );
  });
  if (settings.isJson) printJson({ event: 'recovered', clusterId, dataDir, name, others, firstIndex: index });
  else print(...nextSteps(clusterId, index, target, isSuccessor));
  return EXIT.ok;
}

async function writeCluster(dataDir: string, cluster: NewCluster, owner: Owner | undefined): Promise<void> {
  await makeNewCluster(dataDir, cluster, realClock, owner);
  if (cluster.founder !== THIS_MACHINE) return;
  await asOwnerOf(dataDir, async () => {
    replaceClusterId(dataDir, cluster.clusterId);
    ensureIdentity(dataDir);
    await syncDirectory(dataDir);
  }).catch((error: unknown) => {
    throw new UnfinishedCluster(dataDir, error);
  });
}

/** Without `--name` and `--initial-cluster`, only the source shows whether they are missing. */
async function sourceIfUnnamed(path: string, settings: Settings): Promise<RecoverySource | undefined> {
  if (settings.text('name') !== undefined || settings.text('initial-cluster') !== undefined) return undefined;
  return await readSource(resolve(path)).catch((error: unknown) => {
    throw error instanceof RecoverySourceError ? usage(error.message) : error;
  });
}

/** Users of `embed` choose neither the name of that node nor its peers. */
function thisMachineTarget(settings: Settings): Target {
  const given = settings.required('data-dir', `~/.local/state/lockd/${THIS_MACHINE}-${THIS_MACHINE_PORT}`);
  return { name: THIS_MACHINE, dataDir: resolve(dataDirectory(given)), members: new Map(), others: [] };
}

function targetOf(settings: Settings): Target {
  const name = settings.required('name', `n1. ${NOT_FOR_EMBED}`);
  const dataDir = resolve(dataDirectory(settings.required('data-dir', `./data/${name}`)));
  const list = settings.required('initial-cluster', `${name}=HOST:PORT,…`);
  const members = parseInitialCluster(list);
  if (!members.has(name)) throw usage(`--initial-cluster does not include ${name}, the first node of the new cluster`);
  return { name, dataDir, members, others: [...members.keys()].filter((member) => member !== name) };
}

/** Reads a fencing token. `Settings.integer` accepts only 15 digits, and fencing tokens have 16. */
function indexSetting(settings: Settings, name: string): number | undefined {
  const text = settings.text(name);
  if (text === undefined) return undefined;
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value))
    throw usage(`--${name} ${text}: expected a fencing token, which is a whole number`);
  return value;
}

async function refuseUsed(dataDir: string): Promise<void> {
  let isUsed: boolean;
  try {
    isUsed = await isInUse(dataDir);
  } catch (error) {
    throw new CommandFailure(`${dataDir} cannot be read: ${(error as Error).message}`, EXIT.dataDirectory);
  }
  if (isUsed)
    throw new CommandFailure(
      `${dataDir} contains the data of a node: stop that node and move the directory away, or choose another --data-dir`,
      EXIT.dataDirectory,
    );
}

/**
 * Returns the addresses to check for running nodes of the old cluster. They include peer addresses, because the
 * advertised client addresses may work only from outside the nodes' containers.
 */
async function oldAddresses(source: RecoverySource, { members }: Target, settings: Settings): Promise<OldAddresses> {
  // Ignore the default endpoints, which belong to the unrelated development cluster of `lockd cluster`.
  const given = settings.text('endpoints') === undefined ? [] : await endpointsOf(settings);
  return {
    clients: new Set([...source.clientAddresses.values(), ...given]),
    peers: [...source.peerAddresses, ...members],
  };
}

/** Fails if a node with data still runs, because two clusters would grant the same locks. */
async function refuseIfRunning({ clients, peers }: OldAddresses, access: Access): Promise<void> {
  const ask = async (url: string): Promise<readonly [string, NodeAnswer]> => {
    const answer = await askNode(url, { ...access, clusterId: undefined }, ANSWER_TIMEOUT_MS, realClock);
    if (answer.isReachable || answer.mayNeedTls !== true) return [withoutSecrets(url), answer];
    // Try a TLS handshake to tell a node from a load balancer without live nodes. Both drop a plain connection.
    const { hostname, port } = new URL(url);
    return [withoutSecrets(url), { ...answer, mayBeNode: await speaksTls(`${hostname}:${port || 80}`) }];
  };
  const [answers, atPeerPorts] = await Promise.all([
    Promise.all([...clients].map(ask)),
    livingPeers(peers, { dial: dialPeer, speaksTls, clock: realClock }),
  ]);
  const living: string[] = [];
  const empty = new Set<string>();
  const found = new Set<string>();
  for (const [url, answer] of answers) {
    if (!answer.isReachable) {
      if (answer.mayBeNode === true) living.push(`a node at ${url}`);
      continue;
    }
    const { name, role, clusterId, lastIndex } = answer.status;
    if (role === 'joining' && clusterId === null && lastIndex === 0) empty.add(name);
    else if (!found.has(name)) {
      found.add(name);
      living.push(`${name} at ${url}`);
    }
  }
  // A peer port that requires TLS does not reveal whether its node has data. Count that node as running, unless its
  // client port has reported that it is empty.
  for (const { name, address, isCertain } of atPeerPorts)
    if (!found.has(name) && (isCertain || !empty.has(name))) living.push(`${name} at ${address}`);
  if (living.length === 0) return;
  throw new CommandFailure(
    `the old cluster may still be running: ${living.join(', ')} ${living.length === 1 ? 'responds' : 'respond'}. Two clusters would grant the same locks. Stop its nodes first, or use --force if no application uses both clusters, as in a drill`,
    EXIT.failed,
  );
}

function printLosses(path: string, source: RecoverySource, pauseMs: number, settings: Settings): void {
  const { header, index, table } = source;
  const { sessions, held, waiting, completions } = table.counters();
  const coverage = pauseCoverage(table, pauseMs);
  const withoutExpiry = table.namesWithoutExpiry().map(originalName);
  if (settings.isJson) {
    const { clusterId } = source;
    printJson({
      event: 'losses',
      clusterId,
      index,
      sessions,
      held,
      waiting,
      completions,
      pauseMs,
      ...coverage,
      withoutExpiry,
    });
    return;
  }
  const when = header === undefined ? '' : `, made at ${isoTime(header.madeMs)}`;
  print(
    `Recovering a new cluster from ${path}: entry ${index} of cluster ${source.clusterId ?? '(not known)'}${when}.`,
    `Lost: all sessions (${sessions} known), all locks (${held} held) and all waiting requests (${waiting}).`,
    `Kept: ${counted(completions, 'record')} of \`once\` jobs and schedules, and all reservations (periods in which a lock is not granted, such as minHold and lockDelay).`,
    ...(header === undefined ? [] : ['`once` jobs that were completed after the backup will run again.']),
    ...keyedReservations(coverage, withoutExpiry),
    ...pauseAssumptions(coverage),
  );
  if (pauseMs > 0)
    print(
      `Waiting ${Math.ceil(pauseMs / 1000)} s for the locks of the old cluster to expire before writing anything. Press Ctrl-C to cancel.`,
    );
}

async function countDown(pauseMs: number, settings: Settings): Promise<void> {
  const deadlineMs = realClock.nowMs() + pauseMs;
  for (let leftMs = pauseMs; leftMs > 0; leftMs = deadlineMs - realClock.nowMs()) {
    if (settings.isJson) printJson({ event: 'progress', step: 'pause', leftMs });
    else printError(`${Math.ceil(leftMs / 1000)} s left`);
    await pause(Math.min(leftMs, COUNTDOWN_MS));
  }
}

function nextSteps(
  clusterId: string,
  index: number,
  { name, dataDir, others }: Target,
  isSuccessor: boolean,
): readonly string[] {
  return [
    `${dataDir} is the first data directory of the new cluster ${clusterId}. Its fencing tokens are larger than ${index}.`,
    ...(others.length === 0 ? [] : ['Run lockd recover on this machine only: each run creates a separate cluster.']),
    'Next:',
    `  1. Start ${name === THIS_MACHINE ? 'the application' : name} with this data directory.`,
    ...(others.length === 0
      ? []
      : [
          `  2. Start ${others.join(' and ')} with empty data directories. Rename their old ones, which may have newer data.`,
          `  3. Promote them: ${others.map((other) => lockdCommand('member promote', other, '--wait')).join('; ')}`,
        ]),
    isSuccessor && name !== THIS_MACHINE
      ? 'Clients of the old cluster switch to the new one automatically.'
      : 'Applications that ran with the old cluster refuse the new one until they are restarted.',
  ];
}
