// The lock table compiles without the types of Node.js, and may use only this pure function.
declare module 'node:zlib' {
  export function crc32(bytes: Uint8Array): number;
}
