interface TextClasses {
  readonly TextDecoder: new (
    label: 'utf-8',
    options: { readonly fatal: boolean; readonly ignoreBOM: boolean },
  ) => { decode(bytes: Uint8Array): string };
  readonly TextEncoder: new () => { encode(text: string): Uint8Array };
}

type Platform = Partial<TextClasses> & { readonly process: { getBuiltinModule(name: 'node:util'): TextClasses } };

// Jest's jsdom hides these globals. An import of `node:util` cannot replace this, because Jest may load the build for
// browsers.
const platform = globalThis as unknown as Platform;
const Decoder = platform.TextDecoder ?? platform.process.getBuiltinModule('node:util').TextDecoder;
const Encoder = platform.TextEncoder ?? platform.process.getBuiltinModule('node:util').TextEncoder;

// `ignoreBOM` keeps a leading U+FEFF, which is part of a lock's name.
const strict = new Decoder('utf-8', { fatal: true, ignoreBOM: true });
const lenient = new Decoder('utf-8', { fatal: false, ignoreBOM: true });
const encoder = new Encoder();

/** Returns the size of `text` in UTF-8 bytes. A lone surrogate is encoded as U+FFFD, in three bytes. */
export function utf8ByteLength(text: string): number {
  return encoder.encode(text).length;
}

/** Throws if the bytes are not well-formed UTF-8, or with `isLenient` returns U+FFFD in place of each error. */
export function readUtf8(bytes: Uint8Array, isLenient: boolean): string {
  return (isLenient ? lenient : strict).decode(bytes);
}

/** Returns two lowercase hexadecimal digits for each byte. */
export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
