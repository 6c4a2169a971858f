import { prepareCommand } from '../../scripts/package/prepare.mjs';

/** Bundles the `lockd` command, so that tests run the same bundle that users get. */
export async function setup() {
  process.env['TESTED_COMMAND'] ??= await prepareCommand();
}
