/**
 * A preload script (`node --import`) for lockd nodes. On SIGUSR2, it forces a garbage collection and writes the memory
 * usage to BENCH_PROBE_DIR/<pid>.memory.json. It also allocates BENCH_GARBAGE_MB megabytes of objects per second. Each
 * object lives for about two seconds, so that the garbage collector has work in both generations.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const directory = process.env['BENCH_PROBE_DIR'];
const garbageMb = Number(process.env['BENCH_GARBAGE_MB'] ?? 0);
/** The `lockd cluster` parent process preloads this script too, but only its `lockd start` children should run it. */
const isNode = process.argv.includes('start');

if (directory !== undefined && isNode) {
  process.on('SIGUSR2', () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    collect();
    collect();
    const path = join(directory, `${process.pid}.memory.json`);
    writeFileSync(`${path}.new`, JSON.stringify(process.memoryUsage()));
    renameSync(`${path}.new`, path);
  });
}

if (garbageMb > 0 && isNode) {
  const INTERVAL_MS = 20;
  const LIFETIME_MS = 2000;
  const OBJECT_BYTES = 100;
  const perInterval = Math.ceil((garbageMb * 1024 * 1024 * INTERVAL_MS) / 1000 / OBJECT_BYTES);
  const generations: object[][] = [];
  setInterval(() => {
    const objects: object[] = [];
    for (let count = 0; count < perInterval; count++)
      objects.push({ count, text: `garbage ${count}`, next: objects[count - 1] });
    generations.push(objects);
    if (generations.length > LIFETIME_MS / INTERVAL_MS) generations.shift();
  }, INTERVAL_MS).unref();
}
