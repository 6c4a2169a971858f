import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { reservePorts } from '../../tools/testkit/index.ts';
import { keepFolder } from './keep-state.ts';
import { run } from './run.ts';

const INSTANCE = join(import.meta.dirname, 'keep-embedded-instance.ts');

/**
 * Archives the data directory of a killed application, with the package in `installed`. `mode` is `this-machine`, or
 * `member` for the only voter of a cluster.
 */
export function keepEmbedded(installed: string, mode: string, target: string): Promise<void> {
  const entry = pathToFileURL(join(installed, 'node_modules/lockd/dist/esm/index.js')).href;
  return keepFolder(target, async (folder) => {
    await run(process.execPath, [INSTANCE, entry, mode, String(await reservePorts(1)), folder]);
    if (!existsSync(join(folder, 'records.json'))) throw new Error(`the ${mode} instance has failed`);
  });
}
