import { spawnSync } from 'node:child_process';
import fs, { mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { createCrashProbe, lifeSystem, openLife } from '../../src/crashes/life.ts';
import { replaceBuiltin, temporaryDirectory } from '../embed/helpers.ts';

/** Without `warnings`, a warning fails the test. */
const probeIn = (dataDir: string, warnings?: string[]) =>
  createCrashProbe(lifeSystem(dataDir), ({ message }) => warnings?.push(message) ?? expect.fail(message));

describe.runIf(process.platform === 'linux')('a life socket', () => {
  test.each([1, 120])('proves nothing while open or after close() (directory of %i characters)', async (length) => {
    const dataDir = join(temporaryDirectory(), 'x'.repeat(length));
    const [probe, files] = [probeIn(dataDir), () => readdirSync(join(dataDir, 'life')).length];
    mkdirSync(dataDir);
    const life = await openLife(dataDir);
    await probe.sweep(() => []);
    expect([await probe.hasEnded(life.text), files()]).toEqual([false, 1]);
    life.close();
    life.close();
    expect([await probe.hasEnded(life.text), files()]).toEqual([false, 0]);
  });

  test('causes no warning if it closes with the probe in its accept queue', async () => {
    const dataDir = temporaryDirectory();
    const life = await openLife(dataDir);
    const probing = probeIn(dataDir).hasEnded(life.text);
    life.close();
    expect(await probing).toBe(false);
  });

  test('proves nothing through a copy, or through a file that was away during close()', async () => {
    const dataDir = temporaryDirectory();
    const life = await openLife(dataDir);
    const [path, away] = [join(dataDir, 'life', life.text.slice(0, 16)), join(dataDir, 'away')];
    renameSync(path, away);
    life.close();
    writeFileSync(path, '');
    const warnings: string[] = [];
    expect(await probeIn(dataDir, warnings).hasEnded(life.text)).toBe(false);
    expect(warnings).toEqual([expect.stringContaining('its socket was replaced')]);
    renameSync(away, path);
    expect(await probeIn(dataDir).hasEnded(life.text)).toBe(false);
    life.close();
  });

  test('of an ended process is a proof within its boot, and is swept once no session needs it', async () => {
    const dataDir = temporaryDirectory();
    const [probe, folder, name] = [probeIn(dataDir, []), join(dataDir, 'life'), '0123456789abcdef'];
    mkdirSync(folder);
    spawnSync(process.execPath, ['-e', `net.createServer().listen('./${name}', process.exit)`], { cwd: folder });
    const life = `${name} ${lifeSystem(dataDir).placeOf(name)}`;
    await probe.sweep(() => [life]);
    const lives = [life, life.replace(' ', ' other-boot'), `../life/${life}`, ''];
    expect(await Promise.all(lives.map((each) => probe.hasEnded(each)))).toEqual([true, false, false, false]);
    await probe.sweep(() => []);
    expect(readdirSync(folder)).toEqual([]);
  });

  test('is hidden from the sweep and the witness until it listens, or is an hour old', async () => {
    const dataDir = temporaryDirectory();
    const life = await openLife(dataDir);
    const [name, folder] = [life.text.slice(0, 16), join(dataDir, 'life')];
    const [starting, abandoned] = [`${name.slice(0, 8)}00000000`, '0123456789abcdef'];
    // Like a socket between `bind` and `listen`, these refuse connections, and have the mode that `bind` gave them.
    for (const each of [starting, abandoned])
      spawnSync(process.execPath, ['-e', `net.createServer().listen('./${each}', process.exit)`], { cwd: folder });
    expect(lifeSystem(dataDir).list().toSorted()).toEqual([abandoned, name]);
    await probeIn(dataDir).sweep(() => []);
    expect(readdirSync(folder).toSorted()).toEqual([starting, name]);
    life.close();
  });

  test('is refused on NFS', async () => {
    replaceBuiltin(fs, 'statfsSync', () => ({ type: 0x6969 }));
    await expect(openLife(temporaryDirectory())).rejects.toThrow('none of these file systems');
  });
});

test.each(['darwin', 'win32'] as const)(
  'on %s, the proof is a free process ID, and only for one machine',
  async (platform) => {
    const { pid } = spawnSync(process.execPath, ['-v']);
    const dataDir = temporaryDirectory();
    vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
    await expect(openLife(dataDir, false)).rejects.toThrow('on several machines, the proof needs Linux');
    const { text } = await openLife(dataDir);
    const ended = text.replace(/\d+/, String(pid));
    const lives = [ended, text, `${ended}2`, `-${ended}`];
    expect(await Promise.all(lives.map((each) => probeIn(dataDir, []).hasEnded(each)))).toEqual([
      true,
      false,
      false,
      false,
    ]);
  },
);
