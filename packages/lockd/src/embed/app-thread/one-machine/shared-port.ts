/** Detects two applications, or two checkouts of one, that share their locks with `peers: 'this-machine'`. */

import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { printableJson, warnOnce } from '@lockd/client/protocol';
import type { Clock } from '../../../support/clock.ts';
import { THIS_MACHINE_PORT } from '../../discovery/peers.ts';
import { recordOnce } from '../directory.ts';
import type { InstanceSettings } from '../options.ts';

const MINUTE_MS = 60_000;
const CHECK_MS = 5 * MINUTE_MS;
/** The old and the new release of a deploy may run side by side for this long. */
const DEPLOY_MS = 30 * MINUTE_MS;
const FORGET_MS = 60 * MINUTE_MS;

type Port = Pick<InstanceSettings, 'dataDir' | 'port'>;

interface Application {
  readonly name: string;
  /** The folder of package.json. */
  readonly folder: string;
}

interface Checkout extends Application {
  readonly prefix: string;
  readonly workingTree: string | undefined;
  readonly environment: string | undefined;
  readonly startedAt: number;
  readonly seenAt: number;
}

/** Records the first application that uses the default port, and warns any other one. Throws file system errors. */
export function warnOfOtherApplication({ dataDir, port }: Port): void {
  // Applications that set the same port share it on purpose.
  const name = port === THIS_MACHINE_PORT ? currentApplication()?.name : undefined;
  if (name === undefined) return;
  const first = recordOnce(dataDir, 'application', name);
  if (first !== name)
    warnOnce(
      'LOCKD_SHARED_PORT',
      `${printableJson(name)} shares its locks and \`once\` records with ${printableJson(first)}, because both use the default port ${port}. Give each application its own \`port\`. If the package was renamed, delete ${join(dataDir, 'application')}`,
    );
}

/**
 * Warns of another checkout of this application, now and until the returned function is called. This applies to any
 * port, because checkouts take it from the same source. Never rejects.
 */
export async function watchCheckouts({ dataDir, port }: Port, prefix: string, clock: Clock): Promise<() => void> {
  const application = currentApplication();
  if (application === undefined) return () => {};
  const started = {
    ...application,
    prefix,
    workingTree: nearest(application.folder, (folder) => (existsSync(join(folder, '.git')) ? folder : undefined)),
    environment: process.env['NODE_ENV'] || undefined,
    startedAt: clock.wallMs(),
  };
  let cancel: () => void;
  const check = async (): Promise<void> => {
    // oxlint-disable-next-line typescript/no-misused-promises -- it never rejects, and a fake clock can await it
    cancel = clock.after(CHECK_MS, check);
    const own = { ...started, seenAt: clock.wallMs() };
    // The records serve only this warning, so a full disk must not stop the application.
    for (const other of await exchangeRecords(join(dataDir, 'checkouts'), own).catch(() => [])) {
      const reason = whyNoDeploy(own, other);
      if (reason === undefined) continue;
      warnOnce(
        'LOCKD_SHARED_PORT',
        `${printableJson(own.name)} in ${own.folder} shares its locks, schedules and \`once\` records with its checkout in ${other.folder}, which has used the data directory ${dataDir} within the last hour. Give each checkout its own \`port\`, and its own \`dataDir\` if that is set. This does not count as a deploy, because ${reason}`,
        `${own.folder} ${port}`,
      );
    }
  };
  await check();
  return () => cancel();
}

/** At its start, a second checkout can look exactly like a new release. Only time tells those apart. */
function whyNoDeploy(own: Checkout, other: Checkout): string | undefined {
  if (other.seenAt - Math.max(own.startedAt, other.startedAt) >= DEPLOY_MS)
    return `both have run side by side for ${DEPLOY_MS / MINUTE_MS} minutes`;
  // A build may have its own package.json and NODE_ENV.
  if (own.workingTree !== undefined && own.workingTree === other.workingTree) return undefined;
  if (areKnownToDiffer(own.environment, other.environment))
    return `NODE_ENV is ${own.environment} here, and ${other.environment} there`;
  const isDeployed = ![undefined, 'development', 'test'].includes(own.environment);
  if (!isDeployed && areKnownToDiffer(own.workingTree, other.workingTree))
    return 'the git working trees differ, and NODE_ENV is not production';
  return undefined;
}

function areKnownToDiffer(a: string | undefined, b: string | undefined): boolean {
  return a !== undefined && b !== undefined && a !== b;
}

/**
 * Records `own`, and returns the other folders of its application and prefix. It writes first, so that at least one of
 * two simultaneous starts finds the other.
 */
async function exchangeRecords(directory: string, own: Checkout): Promise<Checkout[]> {
  // Not recursive, because a deleted data directory must stay deleted.
  await mkdir(directory, { mode: 0o700 }).catch(() => {});
  const ownFile = createHash('sha256').update(own.folder).digest('hex').slice(0, 16);
  await writeFile(join(directory, ownFile), JSON.stringify(own), { mode: 0o600 });
  const others: Checkout[] = [];
  for (const file of await readdir(directory)) {
    if (file === ownFile) continue;
    try {
      const other = JSON.parse(await readFile(join(directory, file), 'utf8')) as Checkout;
      if (Math.abs(own.seenAt - other.seenAt) > FORGET_MS) await rm(join(directory, file));
      else if (other.name === own.name && other.prefix === own.prefix && existsSync(other.folder)) others.push(other);
    } catch {
      // The record is damaged, or another process is writing it.
    }
  }
  return others;
}

function currentApplication(): Application | undefined {
  try {
    return nearest(process.cwd(), applicationIn);
  } catch {
    // The working directory was deleted.
    return undefined;
  }
}

function applicationIn(folder: string): Application | undefined {
  try {
    const { name } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { readonly name?: unknown };
    return typeof name === 'string' && name.trim() !== '' ? { name: name.trim(), folder } : undefined;
  } catch {
    // This folder has no readable package.json.
    return undefined;
  }
}

/** Returns the first result of `find` for `folder` and the folders above it. */
function nearest<Found>(folder: string, find: (folder: string) => Found | undefined): Found | undefined {
  return find(folder) ?? (dirname(folder) === folder ? undefined : nearest(dirname(folder), find));
}
