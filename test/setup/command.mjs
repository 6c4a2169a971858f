import { join, relative, sep } from 'node:path';
import { root } from '../../scripts/lib/root.mjs';

/** The tests in these folders use neither the `lockd` command nor the bundled package beside it. */
const WITHOUT_COMMAND = ['packages/client/', 'packages/raft/', 'packages/lockd/test/with-clients/'];

/** @param {string} file The absolute path of a test file. */
function mayUseCommand(file) {
  const path = relative(root, file).replaceAll(sep, '/');
  return !WITHOUT_COMMAND.some((folder) => path.startsWith(folder));
}

/**
 * Bundles the `lockd` command, so that tests run the same bundle that users get. That takes seconds after each edit, so
 * it is skipped if no file of this run can need it.
 */
export async function setup({ vitest }) {
  if (process.env['TESTED_COMMAND'] !== undefined) return;
  // Watch mode sets up only once, and can run other files later.
  if (vitest.config.watch || vitest.state.getPaths().some(mayUseCommand)) {
    const { prepareCommand } = await import('../../scripts/package/prepare.mjs');
    process.env['TESTED_COMMAND'] = await prepareCommand();
  } else {
    // A test that starts the command after all must fail, and not run a stale build.
    process.env['TESTED_COMMAND'] = join(root, 'not bundled, see test', 'setup', 'command.mjs');
  }
}
