/**
 * Detects two mistakes with `peers: 'this-machine'`: an application with replicas on several machines, and two
 * applications that share one set of locks.
 */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { printableJson } from '@lockd/client/protocol';
import { ConfigurationError } from '../config/config.ts';
import { warn } from '../support/log.ts';
import { recordOnce } from './directory.ts';
import type { InstanceSettings } from './options.ts';
import { THIS_MACHINE_PORT } from './peers.ts';

/** Variables that Kubernetes, ECS, Cloud Run and Heroku set. */
const ORCHESTRATORS = ['KUBERNETES_SERVICE_HOST', 'ECS_CONTAINER_METADATA_URI_V4', 'K_SERVICE', 'DYNO'];
/** Variables of other platforms with replicas. These cause only a warning, because one replica works there. */
const PLATFORMS = {
  FLY_MACHINE_ID: 'Fly.io',
  RAILWAY_REPLICA_ID: 'Railway',
  RENDER: 'Render',
  // Unlike VERCEL, VERCEL_REGION is set only at run time, not during the build.
  VERCEL_REGION: 'Vercel',
  AWS_LAMBDA_FUNCTION_NAME: 'AWS Lambda',
  WEBSITE_INSTANCE_ID: 'Azure App Service',
  CONTAINER_APP_REPLICA_NAME: 'Azure Container Apps',
  // A Cloud Run job does not set K_SERVICE, unlike a Cloud Run service.
  CLOUD_RUN_JOB: 'Cloud Run',
} as const;
/** Files that Docker and Podman create. */
const CONTAINER_FILES = ['/.dockerenv', '/run/.containerenv'];
const SEPARATE = "with peers: 'this-machine', each container has its own locks, so two replicas can hold the same lock";

/** Throws a {@link ConfigurationError} under an orchestrator, unless the application has chosen its data directory. */
export function refuseOrchestrator({ isDataDirGiven }: InstanceSettings): void {
  const variable = orchestratorVariable();
  if (variable !== undefined && !isDataDirGiven)
    throw new ConfigurationError(
      `${variable} is set, so this application runs under an orchestrator, and ${SEPARATE}. Use peers: 'kubernetes:SELECTOR' or 'dns:NAME', or set \`dataDir\` to confirm that there is only one replica`,
    );
}

/** Warns if the process runs in a container or on a hosting platform, where replicas would not share their locks. */
export function warnOfContainer(): void {
  const [variable, platform] = Object.entries(PLATFORMS).find(([name]) => Boolean(process.env[name])) ?? [];
  if (variable !== undefined) {
    warn(
      `${variable} is set, so this process runs on ${platform}, and ${SEPARATE}. Run only one replica, also during a deploy, or use a cluster of several machines`,
    );
    return;
  }
  const isContainer =
    orchestratorVariable() !== undefined ||
    Boolean(process.env['container']) ||
    CONTAINER_FILES.some((file) => existsSync(file));
  if (isContainer) warn(`this process runs in a container, and ${SEPARATE}. For replicas, use peers: 'dns:NAME'`);
}

function orchestratorVariable(): string | undefined {
  return ORCHESTRATORS.find((name) => Boolean(process.env[name]));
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
