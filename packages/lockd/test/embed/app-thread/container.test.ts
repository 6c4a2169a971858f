import fs from 'node:fs';
import { expect, test, vi } from 'vitest';
import { containerMountOf } from '../../../src/embed/app-thread/container.ts';
import { unwritableRemedy } from '../../../src/embed/app-thread/directory.ts';
import { replicaWarnings } from '../../../src/embed/app-thread/this-machine/local-checks.ts';
import { including, replaceBuiltin, stubContainer } from '../helpers.ts';

const NAMED = '/var/lib/docker/volumes/shop_state/_data';
const mount = (point: string, type: string, root = NAMED) =>
  `9 8 254:0 ${root} ${point} rw master:1 - ${type} none rw\n`;
const LAYER = '8 7 0:50 / / ro,relatime - overlay overlay rw\n';
const warningsOf = (dataDir: string, isDataDirGiven = true) =>
  replicaWarnings({ dataDir, isDataDirGiven }, containerMountOf(dataDir));

test.each([
  ['', 'LOCKD_NO_VOLUME', 'is not on a volume'],
  [mount('/state/my', 'ext4'), 'LOCKD_NO_VOLUME', 'is not on a volume'],
  [mount('/state', 'tmpfs', '/'), 'LOCKD_NO_VOLUME', 'tmpfs'],
  [mount('/state', 'ext4', `/volumes/${'0f'.repeat(32)}/_data`), 'LOCKD_NO_VOLUME', 'anonymous'],
  [mount('/state', 'xfs', '/pods/1/volumes/kubernetes.io~empty-dir/state'), 'LOCKD_NO_VOLUME', 'anonymous'],
  [mount('/state', 'ext4'), 'LOCKD_LOCAL_VOLUME', 'second server'],
  [mount('/state/my\\040locks', 'zfs') + mount('/state', 'nfs4'), 'LOCKD_LOCAL_VOLUME', 'second server'],
  [mount('/state', 'ext4') + mount('/state', 'nfs4'), 'LOCKD_UNSAFE_FILE_SYSTEM', 'nfs4'],
  [mount('/state', 'fuse.bindfs'), 'LOCKD_UNSAFE_FILE_SYSTEM', 'one container only'],
])('in a container with the mounts %j, the warning is %s', (mounts, code, text) => {
  stubContainer(LAYER + mounts);
  expect(warningsOf('/state/my locks')).toMatchObject([{ code, message: including(text) }]);
});

test.each(['nonsense', new Error('denied')])('an unusable mount table (%s) causes a general warning', (table) => {
  stubContainer(table);
  expect(warningsOf('/state')).toMatchObject([{ code: 'LOCKD_UNKNOWN_MOUNT' }]);
});

test('the advice names only the setting that selects the directory', () => {
  stubContainer(LAYER);
  expect(warningsOf('/state', true)[0]?.message).toContain('set `dataDir` to');
  expect(warningsOf('/state', false)[0]?.message).toContain('set XDG_STATE_HOME to');
});

test('on Dokku with a volume, the warning states which containers share the locks', () => {
  stubContainer(LAYER + mount('/state', 'ext4'));
  vi.stubEnv('DYNO', 'web.1');
  expect(warningsOf('/state')[0]?.message).toContain('Dokku, and only containers that mount this volume');
});

test('outside a container, there is no warning', () => {
  stubContainer(undefined);
  expect(warningsOf('/state')).toEqual([]);
});

test.each([
  ['DYNO', 'ext4', []],
  ['DYNO', 'tmpfs', ['LOCKD_NO_VOLUME']],
  ['FLY_MACHINE_ID', 'ext4', []],
  ['FLY_MACHINE_ID', 'tmpfs', []],
  ['ECS_CONTAINER_METADATA_URI_V4', 'nfs4', ['LOCKD_UNSAFE_FILE_SYSTEM']],
])('the platform with %s keeps its warning on %s, and adds %j', (variable, type, more) => {
  stubContainer(LAYER + mount('/state', type));
  vi.stubEnv(variable, '1');
  expect(warningsOf('/state').map(({ code }) => code)).toEqual(['LOCKD_PLATFORM', ...more]);
});

test.runIf(process.platform === 'linux').each([
  ['/state/a', 'EACCES', 0, 0o755, /^\/state belongs to root.*: mkdir -p \/state\/a && chown -R 7:8 \/state\/a$/],
  ['/state/a', 'EACCES', 0, 0o700, /chown -R 7:8 \/state\/a && chown 7:8 \/state$/],
  ['/state/a/b', 'EACCES', 0, 0o700, /chown 7:8 \/state \/state\/a$/],
  ['/state/a', 'EACCES', 5, 0o700, /Run all containers as user 5$/],
  ['/state/a', 'EACCES', 7, 0o500, /^check the permissions/],
  ['/state/a', 'EROFS', 7, 0o700, /^its volume is read-only/],
  ['/other', 'EACCES', 0, 0o755, /^mount a named volume/],
])('the advice for %s after %s, with the owner %i, stays on the volume', (dataDir, code, uid, mode, advice) => {
  stubContainer(LAYER + mount('/state', 'ext4'));
  vi.spyOn(process, 'geteuid').mockReturnValue(7);
  vi.spyOn(process, 'getegid').mockReturnValue(8);
  replaceBuiltin(fs, 'existsSync', (path: string) => ['/', '/state'].includes(path));
  replaceBuiltin(fs, 'realpathSync', String);
  replaceBuiltin(fs, 'statSync', () => ({ uid, mode }));
  replaceBuiltin(fs, 'accessSync', () => {
    throw Object.assign(new Error(code), { code });
  });
  expect(unwritableRemedy(dataDir)).toMatch(advice);
});
