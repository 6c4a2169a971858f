import { rmSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { Random } from '../random.ts';
import { type Claim, type Contents, readContents, violationOf } from './contents.ts';
import { eventsIn } from './trace.ts';
import { type Model, TracedDisk } from './traced-disk.ts';

export interface Replay {
  /** The output of strace. */
  readonly trace: string;
  /** The traced directory, in which each folder is the disk of one machine. */
  readonly root: string;
  /** The file to which the traced processes have appended their claims, one JSON line in each write. */
  readonly claimsFile: string;
  /** An empty directory for the outcomes. */
  readonly scratch: string;
  readonly models: readonly Model[];
  readonly seed: number;
}

export interface Outcome {
  /** The successful calls that concern a disk, as in `rename n1/a n1/b`. */
  readonly calls: readonly string[];
  readonly claims: number;
  readonly directories: number;
  /** The first violation, at which the replay has ended. */
  readonly violation?: { readonly text: string; readonly save: (directory: string) => void };
}

/**
 * Lets the power of all machines fail after each call, and checks the claims that were made by then. Rejects if the
 * trace does not explain the real directories.
 */
export async function replay({ trace, root, claimsFile, scratch, models, seed }: Replay): Promise<Outcome> {
  const disks = new Map<string, TracedDisk>();
  const claims = new Map<string, Claim>();
  const running = new Map<string, (result: number) => void>();
  const outcome = { calls: [] as string[], claims: 0, directories: 0 };
  const latest = new Map<string, { readonly version: number; readonly contents: Contents }>();

  const build = (directory: string, machine: string, disk: TracedDisk, model: Model): void => {
    rmSync(join(directory, machine), { recursive: true, force: true });
    disk.build(join(directory, machine), model, Random.split(seed, `${machine} ${disk.versions[model]}`));
  };
  const check = async (model: Model): Promise<string | undefined> => {
    const all: Contents[] = [];
    for (const [machine, disk] of disks) {
      let known = latest.get(`${machine} ${model}`);
      if (known?.version !== disk.versions[model]) {
        build(scratch, machine, disk, model);
        outcome.directories++;
        known = { version: disk.versions[model], contents: await readContents(scratch, machine) };
        latest.set(`${machine} ${model}`, known);
      }
      all.push(known.contents);
    }
    return [...claims.values()].map((claim) => violationOf(claim, all)).find((text) => text !== undefined);
  };

  let step = '';
  for (const event of eventsIn(trace)) {
    const finish = running.get(event.thread);
    running.delete(event.thread);
    if (event.type === 'success') {
      if (finish === undefined) continue;
      finish(event.result);
    } else {
      const { effect, paths, bytes } = event.call;
      const [path = ''] = paths;
      const [machine = ''] = relative(root, path).split(sep);
      if (effect === 'mkdir' && dirname(path) === root) {
        if (!disks.has(machine)) disks.set(machine, new TracedDisk(path));
        continue;
      }
      const disk = disks.get(machine);
      if (disk !== undefined) {
        const text = [effect, ...paths.map((each) => relative(root, each))].join(' ');
        const end = disk.begin(event.call);
        step = `during ${text}`;
        running.set(event.thread, (result) => {
          end?.(result);
          outcome.calls.push(text);
          step = `after ${text}`;
        });
      } else if (effect === 'write' && path === claimsFile) {
        const claim = JSON.parse(bytes.toString()) as Claim;
        claims.set(claim.name, claim);
        outcome.claims++;
        step = 'when it is claimed';
      } else continue;
    }
    for (const model of models) {
      const problem = await check(model).catch(({ message }: Error) => `no start is possible: ${message}`);
      if (problem === undefined) continue;
      const save = (directory: string): void =>
        disks.forEach((disk, machine) => build(directory, machine, disk, model));
      return { ...outcome, violation: { text: `model ${model}, ${step}: ${problem}`, save } };
    }
  }
  const differences = [...disks.values()].flatMap((disk) => disk.differences());
  if (differences.length > 0) throw new Error(`the trace does not explain ${differences.join(', ')}`);
  return outcome;
}
