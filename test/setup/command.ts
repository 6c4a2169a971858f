import { matchesGlob, relative } from 'node:path';
import type { TestProject } from 'vitest/node';
import { prepareCommand } from '../../scripts/package/prepare.ts';
import { withBundle } from './selection.ts';

/**
 * Bundles lockd if a file of this run needs that. All tests of the run then start the code that users get. In other
 * runs they start the sources, which saves seconds after each edit.
 */
export async function setup({ vitest }: TestProject): Promise<void> {
  const paths = vitest.state.getPaths().map((file) => relative(vitest.config.root, file));
  if (paths.some((path) => withBundle.some((pattern) => matchesGlob(path, pattern))))
    process.env['TESTED_COMMAND'] ??= await prepareCommand();
}
