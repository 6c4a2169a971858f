import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { reservePorts } from '@lockd/testkit';
import { Level } from 'level';
import { expect, onTestFinished, test } from 'vitest';
import { bundleLibrary } from '../src/embedded/application.ts';
import { BASELINE, runScript, withReleasedLibrary } from '../src/embedded/script.ts';
import { createScratch } from '../src/processes/scratch.ts';
import { measureOneMachine } from '../src/scenarios/one-machine-cost.ts';

/** Leaves a log that nothing has trimmed, with a record for each entry, as a data directory of format 3 can have it. */
function writeLongLog(place: { dataDir: string; port: number }): Promise<number> {
  return withReleasedLibrary((library) => {
    const folder = fileURLToPath(library);
    for (const file of readdirSync(folder).map((name) => join(folder, name))) {
      const patched = readFileSync(file, 'utf8')
        .replace(/options\.maxBlockBytes\s*\?\?\s*DEFAULT_MAX_BLOCK_BYTES/, '1')
        .replace(/singleNode\s*&&\s*SINGLE_NODE_LOG/, '{}');
      writeFileSync(file, patched);
    }
    return runScript({ ...place, library, calls: 5000, isAbrupt: true });
  });
}

test("short scripts trim the log of 'this-machine', with or without close(), and the last release still opens it", async () => {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const place = { dataDir: scratch.make('data'), port: await reservePorts(1) };
  const log = join(place.dataDir, 'raft', 'log');
  const records = async (): Promise<number> => {
    const level = new Level(log);
    const keys = await level.keys().all();
    await level.close();
    return keys.length;
  };
  const library = await bundleLibrary();
  await writeLongLog(place);
  expect(await records()).toBeGreaterThan(10_000);

  await runScript({ ...place, library, isAbrupt: true });
  expect(await records()).toBeLessThan(300);
  expect(readdirSync(log).reduce((sum, name) => sum + statSync(join(log, name)).size, 0)).toBeLessThan(100_000);

  await runScript({ ...place, library, calls: 6000 });
  expect(await records()).toBeLessThan(10);
  expect(await withReleasedLibrary((released) => runScript({ ...place, library: released }))).toBeGreaterThan(0);
}, 120_000);

test("the cost of 'this-machine' is measured for the last release and for this checkout", async () => {
  const scratch = createScratch(undefined, false);
  onTestFinished(() => scratch.remove());
  const current = await bundleLibrary();
  const { pairs } = await withReleasedLibrary((released) =>
    measureOneMachine(
      { scratch, log: () => {} },
      { node: process.execPath, baseline: BASELINE, libraries: [released, current] },
      { passes: 1, rounds: 1, warmUpCalls: 1, heldLocks: 100 },
    ),
  );
  expect(Object.keys(pairs)).toHaveLength(15);
  expect(Math.min(...Object.values(pairs).flat(2))).toBeGreaterThan(0);
}, 120_000);
