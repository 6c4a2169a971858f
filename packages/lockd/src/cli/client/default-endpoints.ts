/** Helps a user who has left out --peers. */
import { readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { shellWord } from '@lockd/client/portable';
import { defaultDataDir, hasIdentity } from '../../embed/app-thread/directory.ts';
import { directoryOfPort } from '../../embed/app-thread/this-machine/port-record.ts';
import { THIS_MACHINE, THIS_MACHINE_PORT } from '../../embed/discovery/peers.ts';
import { accountHome, lockdDirectoryIn } from '../../storage/places.ts';
import { isListening } from '../../support/listening.ts';
import { printError } from '../common/output.ts';
import { DEFAULT_ENDPOINTS, type Settings } from '../common/settings.ts';

const MAX_SUGGESTIONS = 5;
/** Their values must not be printed, and `'this-machine'` needs none of them. */
const SECRET_FLAGS = ['--secret', '--credentials', '--header'];

const checked = new WeakSet<Settings>();

/**
 * Prints advice, once for each command, if nothing listens at the default endpoints. The command goes on, because a
 * script may just have started `lockd cluster`.
 */
export async function noteRefusedDefaults(settings: Settings): Promise<void> {
  if (checked.has(settings)) return;
  checked.add(settings);
  const urls = DEFAULT_ENDPOINTS.map((endpoint) => new URL(endpoint));
  for (const { hostname, port } of urls) if (await isListening({ host: hostname, port: Number(port) })) return;
  printError(
    `lockd: the default endpoints (${urls.map(({ host }) => host).join(', ')}) refuse the connection. Set --peers for an application that calls embed(), or --endpoints for a standalone cluster`,
  );
  const suggestions = instanceFlags(settings);
  if (suggestions.length > 0) printError(`lockd: for this user's application with peers: '${THIS_MACHINE}', run:`);
  for (const flags of suggestions) printError(`  ${commandWith(settings.words, ['--peers', THIS_MACHINE, ...flags])}`);
}

/**
 * The further flags that select each instance of this user, the latest first. Only reads files, and connects to none.
 */
function instanceFlags(settings: Settings): string[][] {
  const [givenDirectory, givenPort] = [settings.text('data-dir'), settings.text('port')];
  if (givenDirectory !== undefined) return hasIdentity(givenDirectory) ? [[]] : [];
  try {
    return (givenPort === undefined ? usedPorts() : [Number(givenPort)])
      .map((port) => ({ port, dataDir: directoryOfPort(port, defaultDirectory(port), 'read').dataDir }))
      .filter(({ dataDir }) => hasIdentity(dataDir))
      .sort((one, other) => statSync(other.dataDir).mtimeMs - statSync(one.dataDir).mtimeMs)
      .slice(0, MAX_SUGGESTIONS)
      .map(({ port }) => (port === THIS_MACHINE_PORT || givenPort !== undefined ? [] : ['--port', String(port)]));
  } catch {
    // The user may have no home directory.
    return [];
  }
}

const defaultDirectory = (port: number): string => defaultDataDir({ type: THIS_MACHINE }, port);

/** The ports in the names of default data directories and of port records. */
function usedPorts(): number[] {
  const home = accountHome();
  const names = [
    ...namesIn(dirname(defaultDirectory(THIS_MACHINE_PORT))),
    ...(home === undefined ? [] : namesIn(join(lockdDirectoryIn(home), 'ports'))),
  ];
  return [...new Set(names.flatMap((name) => /\d+$/.exec(name) ?? []).map(Number))];
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

function commandWith(words: readonly string[], flags: readonly string[]): string {
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const own = words
    .slice(0, end)
    .filter((word, at) => !SECRET_FLAGS.some((flag) => flag === word.split('=')[0] || flag === words[at - 1]));
  return ['lockd', ...own, ...flags, ...words.slice(end)].map(shellWord).join(' ');
}
