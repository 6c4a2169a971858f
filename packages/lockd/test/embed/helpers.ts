import fs, { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, vi } from 'vitest';

export const including = (text: string): string => expect.stringContaining(text);

export function temporaryDirectory(): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-embed-')));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Collects the process warnings of this test, instead of printing them. */
export function processWarnings(): string[] {
  const warnings: string[] = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)));
  return warnings;
}

/** Replaces an export of a module of Node.js for this test, also where it is imported by name. */
export function replaceBuiltin<Module extends object>(module: Module, name: keyof Module, replacement: unknown): void {
  const set = (value: unknown): void => {
    Reflect.set(module, name, value);
    syncBuiltinESMExports();
  };
  const original = module[name];
  onTestFinished(() => set(original));
  set(replacement);
}

/** Returns the line of a mount table for a Docker volume at `path`. */
export function volumeAt(path: string): string {
  return `9 8 254:0 /volumes/shop/_data ${path.replaceAll(' ', '\\040')} rw - ext4 none rw\n`;
}

/** Puts this test in a container with this mount table, or with an unreadable one. With undefined, it is in none. */
export function stubContainer(mountTable: string | Error | undefined): void {
  const { existsSync, readFileSync } = fs;
  vi.stubEnv('container', mountTable === undefined ? '' : 'docker');
  for (const name of ['KUBERNETES_SERVICE_HOST', 'ECS_CONTAINER_METADATA_URI_V4']) vi.stubEnv(name, '');
  replaceBuiltin(fs, 'existsSync', (path: string) => !/\.(docker|container)env$/.test(path) && existsSync(path));
  replaceBuiltin(fs, 'readFileSync', (path: string, encoding: BufferEncoding) => {
    if (path !== '/proc/self/mountinfo') return readFileSync(path, encoding);
    if (mountTable instanceof Error) throw mountTable;
    return mountTable;
  });
}

/** Resolves to whether `work` has ended once all pending promise callbacks have run. */
export function hasEnded(work: Promise<unknown>): Promise<boolean> {
  return Promise.race([work.then(() => true), new Promise<boolean>((resolve) => setImmediate(resolve, false))]);
}
