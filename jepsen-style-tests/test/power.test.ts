import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { replay } from '../src/power/replay.ts';
import { eventsIn } from '../src/power/trace.ts';
import { type Model, TracedDisk } from '../src/power/traced-disk.ts';
import { Random } from '../src/random.ts';

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-power-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Prints paths and strings in hex, as `strace -xx` does. Backticks stand for its quotes. */
const traceOf = (...lines: string[]): string =>
  lines.join('\n').replace(/`([^`]*)`|<(\/[^>]*)>/g, (_, string?: string, path?: string) => {
    const hex = Buffer.from(string ?? path ?? '')
      .toString('hex')
      .replace(/../g, '\\x$&');
    return string === undefined ? `<${hex}>` : `"${hex}"`;
  });

/** Returns the outcomes of a power failure after these calls, as `name=content`. */
function outcomes(model: Model, ...lines: string[]): string[] {
  const disk = new TracedDisk('/m');
  const running = new Map<string, ((result: number) => void) | undefined>();
  for (const event of eventsIn(traceOf(...lines))) {
    if (event.type === 'begin') running.set(event.thread, disk.begin(event.call));
    else running.get(event.thread)?.(event.result);
  }
  const directory = temporaryDirectory();
  const found = Array.from({ length: 50 }, (_, seed) => {
    const target = join(directory, String(seed));
    disk.build(target, model, new Random(seed));
    return readdirSync(target)
      .map((name) => `${name}=${readFileSync(join(target, name), 'utf8')}`)
      .join();
  });
  return [...new Set(found)].sort();
}

const CREATE = '1 openat(AT_FDCWD</m>, `a`, O_WRONLY|O_CREAT, 0600) = 3</m/a>';
const WRITE = '1 write(3</m/a>, `x`, 1) = 1';
const SYNC = '1 fsync(3</m/a>)    = 0';
const RENAME = '1 rename(`/m/a`, `/m/b`) = 0';

describe.skipIf(process.platform === 'win32')('the replay of a trace', () => {
  test('keeps a rename only once its directory is synced', () => {
    expect(outcomes('synced', CREATE, WRITE, SYNC, RENAME)).toEqual(['a=x']);
    expect(outcomes('journal', CREATE, WRITE, SYNC, RENAME)).toEqual(['a=x', 'b=x']);
    expect(outcomes('journal', CREATE, WRITE, SYNC, RENAME, '1 fsync(4</m>) = 0')).toEqual(['b=x']);
  });

  test('may lose the name, the length or the content of an unsynced file', () => {
    expect(outcomes('synced', CREATE, WRITE)).toEqual(['']);
    expect(outcomes('journal', CREATE, WRITE)).toEqual(['', 'a=', 'a=\0', 'a=x']);
  });

  test('counts neither a failed or unfinished sync, nor a write during a sync', () => {
    const begin = '2 fsync(3</m/a> <unfinished ...>';
    expect(outcomes('synced', CREATE, WRITE, '1 fsync(3</m/a>) = -1 EIO (Input/output error)')).toEqual(['']);
    expect(outcomes('synced', CREATE, WRITE, begin)).toEqual(['']);
    expect(outcomes('synced', CREATE, WRITE, begin, WRITE, '2 <... fsync resumed>) = 0')).toEqual(['a=x']);
  });

  test('reports a broken claim, and a file that the trace does not explain', async () => {
    const [root, scratch] = [temporaryDirectory(), temporaryDirectory()];
    const run = (...lines: string[]) => {
      const trace = traceOf(`1 mkdir(\`${root}/m1\`, 0777) = 0`, ...lines);
      return replay({ trace, root, scratch, claimsFile: '/claims', models: ['synced'], seed: 1 });
    };
    const { violation } = await run('1 write(5</claims>, `{"name":"jobs","places":["m1/data"]}`, 36) = 36');
    expect(violation?.text).toContain('jobs: expected');
    mkdirSync(join(root, 'm1'));
    writeFileSync(join(root, 'm1', 'untraced'), '');
    await expect(run()).rejects.toThrow('untraced');
  });
});
