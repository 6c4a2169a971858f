/**
 * Detects two mistakes with `peers: 'this-machine'`: an application with replicas on several machines, and two
 * applications that share one set of locks.
 */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { printableJson } from '@lockd/client/protocol';
import { ConfigurationError } from '../../../config/config.ts';
import { warn } from '../../../support/log.ts';
import { THIS_MACHINE_PORT } from '../../discovery/peers.ts';
import { recordOnce } from '../directory.ts';
import type { InstanceSettings } from '../options.ts';

const USE_CONNECT = "run a standalone cluster, and call connect from 'lockd/client' instead of embed";
const USE_DNS = `use peers: 'dns:NAME', or ${USE_CONNECT}`;

interface Platform {
  /** An environment variable that the platform sets. */
  readonly variable: string;
  readonly name: string;
  /** How replicas share locks. They can embed a cluster only if they run continuously and reach each other. */
  readonly remedy: string;
  /** Whether `embed` rejects without `dataDir`, instead of only warning. */
  readonly isRefused?: true;
}

/** The first match counts. */
const PLATFORMS: readonly Platform[] = [
  { variable: 'FLY_MACHINE_ID', name: 'Fly.io', remedy: USE_DNS },
  { variable: 'RAILWAY_REPLICA_ID', name: 'Railway', remedy: USE_CONNECT },
  { variable: 'RENDER', name: 'Render', remedy: USE_CONNECT },
  // Unlike VERCEL, VERCEL_REGION is set only at run time, not during the build.
  { variable: 'VERCEL_REGION', name: 'Vercel', remedy: USE_CONNECT },
  { variable: 'AWS_LAMBDA_FUNCTION_NAME', name: 'AWS Lambda', remedy: USE_CONNECT },
  { variable: 'WEBSITE_INSTANCE_ID', name: 'Azure App Service', remedy: USE_CONNECT },
  { variable: 'CONTAINER_APP_REPLICA_NAME', name: 'Azure Container Apps', remedy: USE_CONNECT },
  // A Cloud Run job does not set K_SERVICE, unlike a Cloud Run service.
  { variable: 'CLOUD_RUN_JOB', name: 'Cloud Run', remedy: USE_CONNECT },
  { variable: 'K_SERVICE', name: 'Cloud Run or Knative', remedy: USE_CONNECT, isRefused: true },
  { variable: 'DYNO', name: 'Heroku', remedy: USE_CONNECT, isRefused: true },
  { variable: 'ECS_CONTAINER_METADATA_URI_V4', name: 'ECS', remedy: USE_DNS, isRefused: true },
  // Last, because a platform that is built on Kubernetes may set this variable without giving access to the API.
  {
    variable: 'KUBERNETES_SERVICE_HOST',
    name: 'Kubernetes',
    remedy: "use peers: 'kubernetes:SELECTOR'",
    isRefused: true,
  },
];
/** Files that Docker and Podman create. */
const CONTAINER_FILES = ['/.dockerenv', '/run/.containerenv'];
const SEPARATE = "with peers: 'this-machine', each container has its own locks, so two replicas can hold the same lock";

/** Throws a {@link ConfigurationError} under an orchestrator, unless the application has chosen its data directory. */
export function refuseOrchestrator({ isDataDirGiven }: InstanceSettings): void {
  const platforms = PLATFORMS.filter(isCurrent);
  const [platform] = platforms;
  if (platform !== undefined && !isDataDirGiven && platforms.some(({ isRefused }) => isRefused))
    throw new ConfigurationError(
      `${describePlatform(platform)}. Otherwise set \`dataDir\` to confirm that there is only one replica. \`once\` records last only as long as its disk`,
    );
}

/** Warns if the process runs in a container or on a hosting platform, where replicas would not share their locks. */
export function warnOfContainer(): void {
  const platform = PLATFORMS.find(isCurrent);
  if (platform !== undefined)
    warn(`${describePlatform(platform)}. Otherwise run only one replica, also during a deploy`);
  else if (process.env['container'] || CONTAINER_FILES.some((file) => existsSync(file)))
    warn(`this process runs in a container, and ${SEPARATE}. For replicas, ${USE_DNS}`);
}

function isCurrent({ variable }: Platform): boolean {
  return Boolean(process.env[variable]);
}

function describePlatform({ variable, name, remedy }: Platform): string {
  return `${variable} is set, so this process runs on ${name}, and ${SEPARATE}. For replicas, ${remedy}`;
}

/** Records the first application that uses the default port, and warns any other one. Throws file system errors. */
export function warnOfOtherApplication({ dataDir, port }: InstanceSettings): void {
  const name = port === THIS_MACHINE_PORT ? packageName(process.cwd()) : undefined;
  if (name === undefined) return;
  const first = recordOnce(dataDir, 'application', name);
  if (first !== name)
    warn(
      `${printableJson(name)} shares its locks and \`once\` records with ${printableJson(first)}, because both use the default port ${port}. Give each application its own \`port\`. If the package was renamed, delete ${join(dataDir, 'application')}`,
    );
}

/** Returns the name in the nearest package.json that has one. */
function packageName(directory: string): string | undefined {
  try {
    const { name } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as { readonly name?: unknown };
    if (typeof name === 'string' && name.trim() !== '') return name.trim();
  } catch {
    // This directory has no readable package.json.
  }
  const parent = dirname(directory);
  return parent === directory ? undefined : packageName(parent);
}
