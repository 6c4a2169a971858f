/** The settings of a node as an application writes them. Messages of nodes call them by the flags of the command. */
import type { NodeConfiguration } from '../config/config.ts';
import { newPathProblem } from '../config/new-path.ts';
import { NodeStartError } from '../storage/node-error.ts';
import type { EmbeddingOptions } from './embedded-node.ts';

/** The flag of each setting, without `--`. Those of TLS have a flag for each file, such as `peer-tls-ca`. */
const FLAGS: Readonly<Record<keyof NodeConfiguration, string | undefined>> = {
  name: 'name',
  dataDir: 'data-dir',
  listenClient: 'listen-client',
  listenPeer: 'listen-peer',
  advertiseClient: 'advertise-client',
  advertisePeer: 'advertise-peer',
  initialCluster: 'initial-cluster',
  join: 'join',
  found: 'found',
  moved: 'moved',
  electionTimeoutMs: 'election-timeout',
  heartbeatMs: 'heartbeat',
  snapshotMinBytes: undefined,
  clusterLevel: 'cluster-level',
  clientToken: 'client-token',
  clientTokens: 'second-client-token',
  clientTokenFiles: 'client-token-file',
  allowOrigins: 'allow-origin',
  clientTls: 'client-tls',
  peerTls: 'peer-tls',
  insecureListen: 'insecure-listen',
  insecurePeerListen: 'insecure-peer-listen',
};
const OPTIONS: Readonly<Record<keyof EmbeddingOptions, true>> = { log: true, onFatal: true, thread: true };

/** Returns an error whose message calls each setting by its name in `createNode`: `clientToken`, and not --client-token. */
export function inTermsOfCode(error: NodeStartError): NodeStartError {
  const message = error.message
    .replaceAll(/(?<=^|[\s(])--([a-z]+(?:-[a-z]+)*)/g, (flag, given: string) => settingOf(given) ?? flag)
    .replaceAll(/(`\w+`) \(\1\)/g, '$1');
  return message === error.message ? error : new NodeStartError(error.code, message, error.cause);
}

function settingOf(flag: string): string | undefined {
  for (const [setting, own] of Object.entries(FLAGS)) {
    if (flag === own) return `\`${setting}\``;
    if (own?.endsWith('-tls') === true && flag.startsWith(`${own}-`))
      return `\`${setting}.${flag.slice(own.length + 1)}\``;
  }
  return undefined;
}

/** Warns of settings that do not exist, because what was meant is not in force, and of a data directory that nobody means. */
export function checkSettings(configuration: NodeConfiguration, { thread }: EmbeddingOptions): void {
  const warn = (message: string): void => process.emitWarning(message, { type: 'LockdWarning' });
  if (thread !== undefined && thread !== 'own' && thread !== 'caller')
    warn("`thread` is 'own' or 'caller': the node gets a thread of its own");
  const problem =
    typeof configuration?.dataDir === 'string' ? newPathProblem(configuration.dataDir, 'directory') : undefined;
  if (problem !== undefined) warn(`\`dataDir\` ${problem}`);
  for (const given of Object.keys(configuration ?? {})) {
    if (Object.hasOwn(FLAGS, given)) continue;
    const isNear = (setting: string): boolean => setting.toLowerCase().startsWith(given.toLowerCase());
    const meant = Object.keys(FLAGS).find(isNear);
    const hint = Object.hasOwn(OPTIONS, given)
      ? ': give it in the second argument'
      : meant === undefined
        ? ''
        : `: did you mean \`${meant}\`?`;
    warn(`\`createNode\` has no setting \`${given}\`${hint}`);
  }
}
