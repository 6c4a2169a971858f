const FLOAT64 = 0xcb;
const UINT64 = 0xcf;
const TWO_POW_32 = 0x1_0000_0000;

/**
 * Rewrites integers from 2^32 up as unsigned 64-bit integers, in place, and returns `frame`. The encoder writes them as
 * floats, which clients in other languages would not accept as a fencing token. `frame` must hold only JSON-compatible
 * values.
 */
export function withUint64(frame: Uint8Array): Uint8Array {
  // Fast path: a frame without this marker byte contains no float, so there is nothing to rewrite.
  if (!frame.includes(FLOAT64)) return frame;
  const view = new DataView(frame.buffer, frame.byteOffset, frame.byteLength);
  for (let at = 0; at < frame.length; at += sizeAt(view, at)) {
    if (frame[at] !== FLOAT64) continue;
    const value = view.getFloat64(at + 1);
    if (!Number.isSafeInteger(value) || value < 0) continue;
    frame[at] = UINT64;
    view.setUint32(at + 1, Math.floor(value / TWO_POW_32));
    view.setUint32(at + 5, value % TWO_POW_32);
  }
  return frame;
}

/**
 * Returns the number of bytes from `at` to the next MessagePack value. For an array or a map, that is the size of its
 * header.
 */
function sizeAt(view: DataView, at: number): number {
  const lead = view.getUint8(at);
  if (lead >= 0xa0 && lead < 0xc0) return 1 + (lead & 0x1f);
  switch (lead) {
    case 0xcc: // uint8
    case 0xd0: // int8
      return 2;
    case 0xcd: // uint16
    case 0xd1: // int16
    case 0xdc: // list
    case 0xde: // map
      return 3;
    case 0xca: // float32
    case 0xce: // uint32
    case 0xd2: // int32
    case 0xdd: // list
    case 0xdf: // map
      return 5;
    case FLOAT64:
    case UINT64:
    case 0xd3: // int64
      return 9;
    case 0xd9: // text
      return 2 + view.getUint8(at + 1);
    case 0xda: // text
      return 3 + view.getUint16(at + 1);
    case 0xdb: // text
      return 5 + view.getUint32(at + 1);
    default:
      return 1;
  }
}
