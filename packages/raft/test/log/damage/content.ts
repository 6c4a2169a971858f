const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;

/** The bytes that LevelDB has written to this file, without the preallocated space at its end (see log-room.ts). */
export function contentOf(file: Buffer): Buffer {
  let at = 0;
  while (at + HEADER_BYTES <= file.length) {
    const left = BLOCK_BYTES - (at % BLOCK_BYTES);
    if (left < HEADER_BYTES) at += left;
    else if (file[at + 6] === 0) return file.subarray(0, at);
    else at += HEADER_BYTES + file.readUInt16LE(at + 4);
  }
  return file;
}
