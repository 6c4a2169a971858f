import { ContentHash } from '@lockd/raft/node';
import { BLOCK_HEADER_BYTES, decodeBlock, encodeBlock, MAX_BLOCK_BYTES } from '../lock-table/snapshot/format.ts';
import { FIELD, KIND, RECORD, type StateRecord } from '../lock-table/state/records.ts';
import { BackupFileError, type BackupHeader, backupOf, verified } from './backup-file.ts';

/** For each kind of snapshot record, the positions of its secret fields. Recovery never uses these fields. */
const SECRET_FIELDS: ReadonlyMap<unknown, readonly number[]> = new Map<unknown, readonly number[]>([
  [RECORD.session, [FIELD.session.nonce]],
  [RECORD.nonce, [FIELD.nonce.nonce]],
  [RECORD.keyed, [FIELD.keyed.key, FIELD.keyed.value]],
  [RECORD.endedKey, [FIELD.endedKey.key]],
]);

/**
 * A snapshot starts with the length of the member registry, in this many bytes (little-endian), and then the registry.
 */
const REGISTRY_LENGTH_BYTES = 4;

/**
 * Yields the backup file for a node's snapshot, with every secret replaced by an empty string. The secrets are the
 * nonces of sessions, the keys of keyed locks, and the values of Redis adapter locks. Anyone who read them in a backup
 * could take over locks that are still held.
 *
 * `download` must return the snapshot's bytes. It is called twice, because a snapshot can be too large to keep in
 * memory: first to compute the size and hash for the file's header, and then to yield the content. `onHeader` receives
 * that header. Throws a {@link BackupFileError} if the downloaded bytes do not match the header in `snapshot`.
 */
export async function* backupWithoutSecrets(
  snapshot: BackupHeader,
  download: () => AsyncIterable<Uint8Array>,
  onHeader?: (header: BackupHeader) => void,
): AsyncGenerator<Uint8Array, void, void> {
  const hash = new ContentHash();
  let byteLength = 0;
  for await (const chunk of redacted(verified(snapshot, download()))) {
    hash.update(chunk);
    byteLength += chunk.length;
  }
  const header = { ...snapshot, byteLength, contentHash: hash.value() };
  onHeader?.(header);
  yield* backupOf(header, redacted(download()));
}

async function* redacted(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  let rest: Buffer = Buffer.alloc(0);
  let isRegistry = true;
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    const parts: Uint8Array[] = [];
    while (rest.length >= BLOCK_HEADER_BYTES) {
      const length: number = isRegistry ? rest.readUInt32LE(0) : rest.readUInt32BE(0);
      if (length > MAX_BLOCK_BYTES) throw damaged(`a block claims ${length} bytes`);
      const end: number = (isRegistry ? REGISTRY_LENGTH_BYTES : BLOCK_HEADER_BYTES) + length;
      if (rest.length < end) break;
      parts.push(isRegistry ? rest.subarray(0, end) : redactedBlock(rest.subarray(0, end)));
      rest = rest.subarray(end);
      isRegistry = false;
    }
    yield Buffer.concat(parts);
  }
  if (rest.length > 0) throw damaged('it ends within a block');
}

function redactedBlock(block: Buffer): Uint8Array {
  let records: readonly StateRecord[];
  try {
    records = decodeBlock(block.subarray(BLOCK_HEADER_BYTES), block.readUInt32BE(4));
  } catch (error) {
    throw damaged((error as Error).message);
  }
  if (!records.some(([kind]) => SECRET_FIELDS.has(kind))) return block;
  return encodeBlock(
    records.map((record) =>
      record.map((field, place) => (SECRET_FIELDS.get(record[KIND])?.includes(place) === true ? '' : field)),
    ),
  );
}

function damaged(reason: string): BackupFileError {
  return new BackupFileError(`the node's snapshot is damaged (${reason})`);
}
