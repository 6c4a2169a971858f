import { NodeStartError } from '../../storage/node-error.ts';

const OLDEST_NODE = 26;

/**
 * Throws a {@link NodeStartError} on a runtime that lacks what a node uses, which would otherwise fail in the middle of
 * its work. Package managers only warn of `engines`.
 */
export function refuseOldRuntime(): void {
  const { node, bun, deno } = process.versions;
  const other = bun === undefined ? deno && `Deno ${deno}` : `Bun ${bun}`;
  // The version of Node.js that Bun and Deno report does not describe their language.
  if (other === undefined ? Number.parseInt(node, 10) >= OLDEST_NODE : 'getOrInsert' in Map.prototype) return;
  const message = `lockd cannot run a node on ${other ?? `Node.js ${node}`}: use Node.js ${OLDEST_NODE}, Bun 1.5, Deno 2.9 or a later release`;
  throw new NodeStartError('configuration', message, undefined);
}
