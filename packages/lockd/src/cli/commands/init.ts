import { resolve } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { printable } from '@lockd/client/portable';
import { dialControl } from '../../embed/discovery/dial.ts';
import { initCluster, STARTUP_MS } from '../../embed/discovery/init.ts';
import { InitError } from '../../embed/discovery/init-error.ts';
import { awaitJoining } from '../../embed/discovery/joining.ts';
import { commandDiscoveryOf, realResolver } from '../../embed/discovery/locate.ts';
import { parsePeers } from '../../embed/discovery/peers.ts';
import { type Backup, NO_RESTORE_IN_PODS } from '../../embed/discovery/restore.ts';
import { keepAlive, realClock } from '../../support/clock.ts';
import { tlsFromSecret } from '../client/access.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { print, printJson } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';

/** `lockd init`: creates the cluster of an application's embedded instances, or the successor of a lost one. */
export async function init(settings: Settings): Promise<number> {
  const given = settings.required('peers', 'dns:shop-headless');
  const { peers, port } = parsePeers(given, settings.text('port'), { peers: '--peers', port: '--port' });
  if (peers.type === 'this-machine') throw usage("peers: 'this-machine' creates its cluster by itself");
  const secret = settings.secret('secret');
  if (secret === undefined) throw usage("--peers needs the application's secret: set LOCKD_SECRET");
  const tls = tlsFromSecret(secret);
  const replaces = settings.text('replaces')?.trim();
  // An unset shell variable must not turn a recovery into a plain init, which does not wait for old locks to expire.
  if (settings.sourceOf('replaces') !== undefined && (replaces ?? '') === '')
    throw usage('--replaces is empty: give the cluster ID that lockd status shows');
  settings.refuseEmpty('pause', 'from');
  const request = { pauseMs: settings.duration('pause'), force: settings.flag('force'), replaces };
  const path = settings.text('from');
  if (path !== undefined && peers.type === 'kubernetes') throw usage(NO_RESTORE_IN_PODS);
  const backup = path === undefined ? undefined : await readBackup(path);
  const release = keepAlive();
  try {
    const network = {
      clock: realClock,
      dial: (client: string) => dialControl(client, tls),
      discover: commandDiscoveryOf(peers, port, realResolver, realClock),
    };
    const result = await initCluster(request, {
      ...network,
      notify: (message) => (settings.isJson ? printJson({ event: 'progress', message }) : print(message)),
      confirm: process.stdin.isTTY && !settings.isJson ? confirm : undefined,
      startupMs: STARTUP_MS,
      backup,
    });
    const { clusterId, leader, already } = result;
    const outcome = already ? 'has already replaced the lost cluster' : 'was created';
    if (!settings.isJson)
      print(`Cluster ${clusterId} ${outcome}. Its leader is ${leader}, and the other instances join by themselves.`);
    const notJoined = await awaitJoining(clusterId, network);
    if (settings.isJson) printJson({ event: 'initialized', ...result, notJoined });
    else for (const { address, reason } of notJoined) print(`${address} has not joined: ${reason}.`);
    return EXIT.ok;
  } catch (error) {
    if (!(error instanceof InitError)) throw error;
    throw new CommandFailure(error.message, error.code === 'unreachable' ? EXIT.unavailable : EXIT.failed);
  } finally {
    release();
  }
}

/** Only a restore loads Raft and LevelDB. */
async function readBackup(path: string): Promise<Backup> {
  const { readForRestore } = await import('../../backup/recovery-source.ts');
  const { sourceFailure } = await import('./source-failure.ts');
  return { path, ...(await readForRestore(resolve(path)).catch(sourceFailure)) };
}

async function confirm(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Ctrl-C and Ctrl-D close the interface, and leave the question unanswered.
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  const answer = await Promise.race([terminal.question(`${printable(question)} Type yes: `).catch(() => ''), closed]);
  terminal.close();
  return answer.trim().toLowerCase() === 'yes';
}
