import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { tlsProblem, withoutSecrets } from '@lockd/client/protocol';
import { StorageError } from '@lockd/raft/node';
import { firstIndex } from '../../backup/first-index.ts';
import { livingPeers, type NamedAddress } from '../../backup/living-peers.ts';
import { makeNewCluster, recoveredCluster } from '../../backup/new-cluster.ts';
import { pauseAfter, pauseAssumptions, pauseCoverage } from '../../backup/pause.ts';
import { type RecoverySource, readSource } from '../../backup/recovery-source.ts';
import { dataDirectory, parseInitialCluster } from '../../config/config.ts';
import { dialPeer, speaksTls } from '../../peers/dial.ts';
import { closeNewFiles, isInUse } from '../../storage/data-directory.ts';
import { ownerOf } from '../../storage/directory-owner.ts';
import { isoTime, pause, realClock } from '../../support/clock.ts';
import { type Access, accessOf } from '../client/access.ts';
import { askNode, type NodeAnswer } from '../client/node-connection.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson } from '../common/output.ts';
import { endpointsOf, type Settings, usage } from '../common/settings.ts';
import { sourceFailure } from './source-failure.ts';

const ANSWER_TIMEOUT_MS = 2000;
const COUNTDOWN_MS = 10_000;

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

/** `lockd recover SOURCE`: makes the data directory with which a new cluster begins. */
export async function recover(path: string, settings: Settings): Promise<number> {
  if (path === '') throw usage('the source is empty: give a backup, or the data directory of a stopped node');
  const target = targetOf(settings);
  const above = indexSetting(settings, 'above');
  const givenPauseMs = settings.duration('pause');
  closeNewFiles();
  await refuseUsed(target.dataDir);
  const source = await readSource(resolve(path)).catch(sourceFailure);
  const begin = (): number => {
    const { index: sourceIndex, header } = source;
    const found = firstIndex({ wallMs: realClock.wallMs(), sourceIndex, writtenMs: header?.madeMs, above });
    if ('problem' in found) throw usage(found.problem);
    return found.index;
  };
  begin();
  const isSuccessor = settings.flag('successor');
  if (isSuccessor && source.family === undefined)
    throw usage(`--successor: ${path} does not say which cluster it is from, so no application can follow`);
  const access = accessOf(settings);
  const isForced = settings.flag('force');
  const addresses = oldAddresses(source, target, settings);
  if (!isForced) await refuseLiving(addresses, access);

  const pauseMs = givenPauseMs ?? pauseAfter(source.table);
  sayLosses(path, source, pauseMs, settings);
  await countDown(pauseMs, settings);
  if (!isForced && pauseMs > 0) await refuseLiving(addresses, access);

  const index = begin();
  const clusterId = randomUUID();
  const { name, dataDir, others } = target;
  const cluster = recoveredCluster(source, { clusterId, index, founder: name, others, isSuccessor });
  await makeNewCluster(dataDir, cluster, realClock, await ownerOf(path)).catch((error: unknown) => {
    if (!(error instanceof StorageError)) throw error;
    const reason = error.code === 'STORAGE_FULL' ? 'the disk is full' : error.message;
    throw new CommandFailure(`no cluster was made in ${dataDir}: ${reason}. Nothing was changed`, EXIT.dataDirectory);
  });
  if (settings.isJson) printJson({ event: 'recovered', clusterId, dataDir, name, others, firstIndex: index });
  else print(...nextSteps(clusterId, index, target, isSuccessor));
  return EXIT.ok;
}

function targetOf(settings: Settings): Target {
  const name = settings.required('name', 'n1');
  const dataDir = resolve(dataDirectory(settings.required('data-dir', `./data/${name}`)));
  const list = settings.required('initial-cluster', `${name}=HOST:PORT,…`);
  const members = parseInitialCluster(list);
  if (!members.has(name)) throw usage(`--initial-cluster does not name ${name}, which is to begin the cluster`);
  return { name, dataDir, members, others: [...members.keys()].filter((member) => member !== name) };
}

/** Returns a setting that is a token. `Settings.integer` takes only up to 15 digits, and tokens have 16. */
function indexSetting(settings: Settings, name: string): number | undefined {
  const text = settings.text(name);
  if (text === undefined) return undefined;
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value))
    throw usage(`--${name} ${text}: give a token, a whole number`);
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
      `${dataDir} holds the data of a node: stop that node and move the directory away, or give another --data-dir`,
      EXIT.dataDirectory,
    );
}

/** The client addresses that nodes advertise may work only outside their containers, so they are not enough. */
function oldAddresses(source: RecoverySource, { members }: Target, settings: Settings): OldAddresses {
  // The default endpoints belong to `lockd cluster`, which is unrelated.
  const given = settings.text('endpoints') === undefined ? [] : endpointsOf(settings);
  return {
    clients: new Set([...source.clientAddresses.values(), ...given]),
    peers: [...source.peerAddresses, ...members],
  };
}

/** Fails if a node with data still runs, because two clusters would grant the same locks. */
async function refuseLiving({ clients, peers }: OldAddresses, access: Access): Promise<void> {
  const ask = async (url: string): Promise<readonly [string, NodeAnswer]> => {
    const answer = await askNode(url, { ...access, clusterId: undefined }, ANSWER_TIMEOUT_MS, realClock);
    if (answer.isReachable || answer.reason !== tlsProblem('socket hang up', url)) return [withoutSecrets(url), answer];
    // A load balancer without live nodes drops a plain connection just as a TLS port does.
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
  // An empty node whose peer port needs TLS can report that it is empty only at its client port.
  for (const { name, address, isCertain } of atPeerPorts)
    if (!found.has(name) && (isCertain || !empty.has(name))) living.push(`${name} at ${address}`);
  if (living.length === 0) return;
  throw new CommandFailure(
    `the old cluster may be alive: ${living.join(', ')} ${living.length === 1 ? 'answers' : 'answer'}. Two clusters would grant the same locks. Stop its nodes first, or say --force if no application uses both clusters, as in a drill`,
    EXIT.failed,
  );
}

function sayLosses(path: string, source: RecoverySource, pauseMs: number, settings: Settings): void {
  const { header, index, table } = source;
  const { sessions, held, waiting, completions } = table.counters();
  const coverage = pauseCoverage(table, pauseMs);
  if (settings.isJson) {
    const { clusterId } = source;
    printJson({ event: 'losses', clusterId, index, sessions, held, waiting, completions, pauseMs, ...coverage });
    return;
  }
  const when = header === undefined ? '' : `, made at ${isoTime(header.madeMs)}`;
  print(
    `A new cluster begins with what ${path} knows: entry ${index} of cluster ${source.clusterId ?? '(not known)'}${when}.`,
    `Lost: all sessions (${sessions} are known), all locks (${held} held) and all waiting requests (${waiting}).`,
    `Kept: ${completions} records of finished \`once\` work, and names that are reserved.`,
    ...(header === undefined ? [] : ['Work of `once` that was finished after the backup will run again.']),
    ...pauseAssumptions(coverage),
  );
  if (pauseMs > 0)
    print(
      `Clients may still believe in locks of the old cluster, so nothing is written for ${Math.ceil(pauseMs / 1000)} s. Ctrl-C stops it.`,
    );
}

async function countDown(pauseMs: number, settings: Settings): Promise<void> {
  const endMs = realClock.nowMs() + pauseMs;
  for (let leftMs = pauseMs; leftMs > 0; leftMs = endMs - realClock.nowMs()) {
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
    `${dataDir} begins the new cluster ${clusterId}. Its tokens are larger than ${index}.`,
    ...(others.length === 0 ? [] : ['Run lockd recover on this machine only: each run begins a cluster of its own.']),
    'Next:',
    `  1. Start ${name} with this data directory.`,
    ...(others.length === 0
      ? []
      : [
          `  2. Start ${others.join(' and ')} with empty data directories.`,
          `  3. Give them votes: ${others.map((other) => `lockd member promote ${other} --wait`).join('; ')}`,
        ]),
    isSuccessor
      ? 'Applications of the old cluster go over by themselves. Restart those with an SDK of version 0.1.'
      : 'Applications that ran with the old cluster refuse the new one until they are restarted.',
  ];
}
