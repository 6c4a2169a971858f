/** Detects a container, and how a directory is mounted in it. */
import { existsSync, readFileSync } from 'node:fs';

/** Files that Docker and Podman create. */
const CONTAINER_FILES = ['/.dockerenv', '/run/.containerenv'];
/** A machine of Fly.io is a VM, but its root file system is erased like a container's. */
const CONTAINER_VARIABLES = ['container', 'KUBERNETES_SERVICE_HOST', 'ECS_CONTAINER_METADATA_URI_V4', 'FLY_MACHINE_ID'];

/** File systems on which all containers of a machine see the same file locks and sockets. */
const LOCAL_FILE_SYSTEMS = new Set(['ext2', 'ext3', 'ext4', 'xfs', 'btrfs', 'zfs', 'f2fs']);
const MEMORY_FILE_SYSTEMS = new Set(['tmpfs', 'ramfs']);
const ANONYMOUS_VOLUME = /\/[\da-f]{64}\/_data$|\/kubernetes\.io~empty-dir\//;
/** Captures the root, the mount point and the type in a line of `mountinfo`. See proc(5). */
const MOUNT_LINE = /^\S+ \S+ \S+ ([^ ]+) ([^ ]+) .*? - (\S+)/gm;

export type Mount =
  | { readonly type: 'unknown' | 'container-layer' | 'memory' | 'anonymous-volume' | 'local-volume' }
  /** Its file locks may not reach other containers. */
  | { readonly type: 'unsafe-file-system'; readonly fileSystem: string };

/** Whether the data on this mount ends with its container, or at the latest with a deploy. */
export function isEphemeral(mount: Mount | undefined): boolean {
  return mount?.type === 'container-layer' || mount?.type === 'memory' || mount?.type === 'anonymous-volume';
}

export function isInContainer(): boolean {
  return (
    process.pid === 1 ||
    CONTAINER_VARIABLES.some((name) => process.env[name]) ||
    CONTAINER_FILES.some((file) => existsSync(file))
  );
}

/** Returns the mount that contains a real path, or undefined outside a container. */
export function containerMountOf(path: string): Mount | undefined {
  if (!isInContainer()) return undefined;
  try {
    return mountIn(readFileSync('/proc/self/mountinfo', 'utf8'), path);
  } catch {
    return { type: 'unknown' };
  }
}

function mountIn(table: string, path: string): Mount {
  const mount = [...table.matchAll(MOUNT_LINE)]
    .map(([, root = '', point = '', fileSystem = '']) => ({ root, point: unescaped(point), fileSystem }))
    .filter(({ point }) => point === '/' || `${path}/`.startsWith(`${point}/`))
    // The sort is stable, so the last of several mounts at one point wins.
    .sort((one, other) => one.point.length - other.point.length)
    .at(-1);
  if (mount === undefined) return { type: 'unknown' };
  const { root, point, fileSystem } = mount;
  if (point === '/') return { type: 'container-layer' };
  if (MEMORY_FILE_SYSTEMS.has(fileSystem)) return { type: 'memory' };
  if (ANONYMOUS_VOLUME.test(root)) return { type: 'anonymous-volume' };
  return LOCAL_FILE_SYSTEMS.has(fileSystem) ? { type: 'local-volume' } : { type: 'unsafe-file-system', fileSystem };
}

function unescaped(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
