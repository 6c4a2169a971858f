import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { authenticatesClients, type NodeConfiguration } from '../config/settings.ts';
import { giveToOwner } from '../storage/directory-owner.ts';

const FILE = 'peer-secret';
const SECRET_BYTES = 32;

export const OWN_SECRET_PROBLEM =
  'this node accepts no other member, because it has credentials for clients, but none for peers. Restart all nodes with the same --peer-secret (LOCKD_PEER_SECRET), or with --insecure-peer-listen if you trust every user of this machine';

/** Whether the peer port would admit the local users whom the client port refuses. Only a single node starts so. */
export function needsOwnSecret(configuration: NodeConfiguration): boolean {
  const { secret, peerSecret, peerTls, insecurePeerListen } = configuration;
  const isOpen = (secret ?? peerSecret ?? peerTls) === undefined && insecurePeerListen !== true;
  return isOpen && authenticatesClients(configuration);
}

/**
 * Returns a random peer secret. It is kept in the data directory, so that a copy of that directory can still find the
 * running original.
 */
export async function ownSecretIn(dataDir: string): Promise<string> {
  const path = join(dataDir, FILE);
  const stored = await readFile(path, 'utf8').catch(() => '');
  if (Buffer.from(stored, 'hex').length === SECRET_BYTES) return stored;
  const secret = randomBytes(SECRET_BYTES).toString('hex');
  // The port is closed even if this fails.
  await writeFile(path, secret, { mode: 0o600, flush: true }).catch(() => undefined);
  giveToOwner(path);
  return secret;
}
