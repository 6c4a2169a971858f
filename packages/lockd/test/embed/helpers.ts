import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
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

/** Resolves to whether `work` has ended once all pending promise callbacks have run. */
export function hasEnded(work: Promise<unknown>): Promise<boolean> {
  return Promise.race([work.then(() => true), new Promise<boolean>((resolve) => setImmediate(resolve, false))]);
}
