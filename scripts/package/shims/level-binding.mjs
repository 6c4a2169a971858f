// Loads LevelDB's native addon in a published package, also after the application has been bundled and moved.
import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/**
 * Returns the addon. `prebuilds` maps paths such as `linux-x64/classic-level.node` to their URLs, which
 * are computed when read. If none fits the machine, the application can install `classic-level` itself.
 */
export function loadBinding(prebuilds) {
  // Get `createRequire` at run time, because bundlers would rewrite an imported one.
  const load = process
    .getBuiltinModule('node:module')
    .createRequire(import.meta.url ?? process.argv[1] ?? process.execPath);
  const isMusl = existsSync('/etc/alpine-release');
  const names = Object.keys(prebuilds).filter(fitsMachine);
  const files = names
    .toSorted((one, other) => Number(one.includes('.musl.') !== isMusl) - Number(other.includes('.musl.') !== isMusl))
    // Skip the bundled binaries in a CommonJS bundle, which has no `import.meta.url` to locate them.
    .flatMap((name) => (import.meta.url === undefined ? [] : [prebuilds[name]]))
    // Keep only file URLs, because webpack rewrites these URLs as paths on a web server.
    .flatMap((url) => (url.protocol === 'file:' ? [fileURLToPath(url.href)] : []))
    .filter((file) => existsSync(file));
  let cause;
  for (const file of files) {
    if (file.includes('prebuilds') && isTruncated(file))
      throw new Error(
        `lockd's LevelDB binary ${file} is incomplete: unless an install is running, install lockd again`,
      );
    try {
      return load(file);
    } catch (error) {
      cause ??= error;
    }
  }
  try {
    return load('classic-level/binding.js');
  } catch (error) {
    cause ??= error;
  }
  // A bundler either omits the binaries or moves them, and ncc damages them as it does so.
  const message =
    names.length > 0 && !files.some((file) => file.includes('prebuilds'))
      ? `lockd cannot find its LevelDB binary: if the application is bundled, mark lockd as external under the name that you import (in Next.js: serverExternalPackages), and deploy its whole folder in node_modules`
      : 'lockd has no LevelDB binary for this platform: install the package "classic-level" beside it, which compiles one';
  throw new Error(message, { cause });
}

/**
 * Whether an ELF file ends before its last part, the section headers, as while a package manager writes it. Loading it
 * would kill the process with SIGBUS.
 */
function isTruncated(file) {
  const header = Buffer.alloc(64);
  const descriptor = openSync(file, 'r');
  try {
    if (readSync(descriptor, header, 0, header.length, 0) < header.length) return true;
    const is64Bit = header[4] === 2;
    const sectionsAt = header.readUInt32LE(is64Bit ? 0x28 : 0x20);
    return header.toString('latin1', 1, 4) === 'ELF' && fstatSync(descriptor).size < sectionsAt;
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Whether a prebuilt binary fits this machine. Its folder is named like `darwin-x64+arm64`, and 32-bit Arm has one
 * binary for each version.
 */
function fitsMachine(name) {
  const [platform, architectures] = name.split('/')[0].split('-');
  const armVersion = process.arch === 'arm' ? /\.armv(\d+)\./.exec(name)?.[1] : undefined;
  const isTooNew = Number(armVersion) > Number(process.config?.variables?.arm_version);
  return platform === process.platform && architectures.split('+').includes(process.arch) && !isTooNew;
}
