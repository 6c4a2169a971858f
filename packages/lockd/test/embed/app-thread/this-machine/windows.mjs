// A preload that makes the process and its threads report Windows as their platform, and fail the file operations that
// fail on Windows. Paths, sockets and LevelDB remain those of the real system.
import '../../account.mjs';
import fs from 'node:fs';
import { basename } from 'node:path';
import { preloadInThreads } from '../../preload-in-threads.mjs';

const real = { ...fs };
const binaryFolder = process.platform === 'darwin' ? 'darwin-x64+arm64' : `${process.platform}-${process.arch}`;
const binary = process.platform === 'linux' && process.arch === 'arm64' ? 'classic-level.armv8' : 'classic-level';
Object.defineProperties(process, { platform: { value: 'win32' }, arch: { value: 'x64' } });
for (const name of ['getuid', 'geteuid', 'getgid', 'getegid', 'seteuid', 'setegid']) delete process[name];

const dlopen = process.dlopen.bind(process);
process.dlopen = (module, file) => {
  if (!file.endsWith('win32-x64/classic-level.node')) throw new Error(`${file} is not a valid Win32 application`);
  dlopen(module, file.replace('win32-x64/classic-level', `${binaryFolder}/${binary}`));
};

function refuse(code, what) {
  throw Object.assign(new Error(`${code}: ${what}`), { code });
}

function isOpen(path) {
  const file = real.lstatSync(path, { throwIfNoEntry: false });
  return real.readdirSync('/dev/fd').some((descriptor) => {
    try {
      const open = real.fstatSync(Number(descriptor));
      return open.ino === file?.ino && open.dev === file.dev;
    } catch {
      return false;
    }
  });
}

function checkPath(path) {
  if (typeof path !== 'string') return;
  if (/^\/(dev|proc|sys|etc)\//.test(path) || /[<>:"|?*]/.test(basename(path))) refuse('ENOENT', path);
}

const checkClosed = (path) => isOpen(path) && refuse('EPERM', `${path} is open`);
const checks = {
  symlink: () => refuse('EPERM', 'symlink'),
  rename: (from, to) => [from, to].forEach(checkClosed),
  rm: checkClosed,
  unlink: checkClosed,
  truncate: checkClosed,
  ...Object.fromEntries(['open', 'mkdir', 'readFile', 'writeFile', 'readdir', 'stat'].map((name) => [name, checkPath])),
};
for (const [name, check] of Object.entries(checks)) {
  const later = fs.promises[name];
  fs.promises[name] = async (...args) => {
    check(...args);
    return later(...args);
  };
  fs[`${name}Sync`] = (...args) => {
    check(...args);
    return real[`${name}Sync`](...args);
  };
}

// Windows can sync only a handle that is open for writing, which excludes directories. As in Node.js, the failure is a
// rejection, not a synchronous throw.
const { open } = fs.promises;
fs.promises.open = async (path, flags = 'r', mode) => {
  const handle = await open(path, flags, mode);
  const sync = async () => refuse('EPERM', `fsync ${String(path)}`);
  return flags === 'r' || flags === fs.constants.O_RDONLY ? Object.assign(handle, { sync, datasync: sync }) : handle;
};
fs.fsyncSync = (descriptor) => {
  if (real.fstatSync(descriptor).isDirectory()) refuse('EPERM', 'fsync');
  real.fsyncSync(descriptor);
};

// On Windows, Node.js reports every directory as accessible to all users.
const { stat } = fs.promises;
fs.promises.stat = async (...args) => {
  const found = await stat(...args);
  return typeof found.mode === 'number' ? Object.assign(found, { mode: found.mode | 0o777 }) : found;
};

preloadInThreads(import.meta.url);
