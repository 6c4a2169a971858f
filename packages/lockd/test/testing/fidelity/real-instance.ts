/** One instance of a scene in its own process. It starts at a line on stdin, which may have the time of the tick. */
import { once } from 'node:events';
import { writeSync } from 'node:fs';
import type { EmbedOptions, embed } from '../../../src/index.ts';
import { optionsOf, runInstance } from './scenes.ts';

export interface Arguments {
  /** The URL of the built package. */
  readonly lockd: string;
  readonly machine: EmbedOptions;
  readonly name: string;
  readonly number: number;
}

/** Synchronous, so that SIGKILL loses no line. */
function print(event: string, value: unknown = true): void {
  writeSync(1, `${JSON.stringify({ event, value })}\n`);
}

const { lockd, machine, name, number } = JSON.parse(process.argv[2] as string) as Arguments;
const built = (await import(lockd)) as { readonly embed: typeof embed };
const open = () => built.embed({ ...machine, ...optionsOf(name, number) });
const locks = await open();
print('ready');
const [line] = await once(process.stdin, 'data');
const tickAtMs = Number(String(line)) || Date.now() + 3000;
print('tick', tickAtMs);
// The event `warning` comes later, and so would miss a crash.
process.emitWarning = (warning) => print('warning', String(warning));
await runInstance(name, number, {
  locks,
  open,
  tickAtMs,
  log: (text) => print('log', text),
  crash: () => new Promise(() => process.kill(process.pid, 'SIGKILL')),
});
process.exit();
