import { chmodSync, chownSync, constants, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ManualClock } from '@lockd/raft/testing';
import { expect, test, vi } from 'vitest';
import { isDirectoryLocked } from '../../src/embed/app-thread/host-election.ts';
import { awaitSilence, heartbeatFile, startHeartbeat } from '../../src/this-machine/heartbeat.ts';
import { temporaryDirectory } from '../embed/helpers.ts';
import { MemoryHeartbeat } from './memory-heartbeat.ts';

function directory(text?: string) {
  const [clock, file] = [new ManualClock(), Object.assign(new MemoryHeartbeat(), { text })];
  const events: string[] = [];
  async function claim(id: string) {
    const note = (event: string) => void events.push(`${id} ${event} at ${clock.nowMs()}`);
    try {
      const silence = await awaitSilence(file, clock);
      const end = await startHeartbeat({
        ...silence,
        file,
        clock,
        id,
        onLost: () => note('stops'),
        onWriteFailure: () => note('warns'),
      });
      note('hosts');
      return end;
    } catch (error) {
      return note(isDirectoryLocked(error) ? 'is locked out' : 'fails');
    }
  }
  return { clock, file, events, claim };
}

test('a beating host keeps a candidate out, and a stopped one delays none', async () => {
  const { clock, events, claim } = directory();
  const end = await claim('a');
  void claim('b');
  await clock.advance(5000);
  end?.();
  await claim('c');
  expect(events).toEqual(['a hosts at 0', 'b is locked out at 500', 'c hosts at 5000']);
});

test.each([
  [undefined, 'a hosts at 4000'],
  ['b 0', 'a is locked out at 4000'],
])('after 3 s of silence, a candidate hosts if its ID remains for 1 s (overwritten with %s)', async (rival, event) => {
  const { clock, file, events, claim } = directory('dead 7');
  void claim('a');
  await clock.advance(3999);
  file.text = rival ?? file.text;
  await clock.advance(5000);
  expect(events).toEqual([event]);
});

test.each(['b 0', undefined])('a host that finds the heartbeat %s stops, and leaves it alone', async (text) => {
  const { clock, file, events, claim } = directory();
  const end = await claim('a');
  file.text = text;
  await clock.advance(5000);
  end?.();
  expect([events, file.text]).toEqual([['a hosts at 0', 'a stops at 500'], text]);
});

test.each([undefined, '', 'dead 7'])(
  'failed writes over the heartbeat %j cause one warning, and do not stop a host',
  async (text) => {
    const { clock, file, events, claim } = directory(text);
    file.isWritable = false;
    void claim('a');
    await clock.advance(10_000);
    file.isWritable = true;
    await clock.advance(1000);
    expect([events, file.text]).toEqual([
      [expect.stringContaining('a warns'), expect.stringContaining('a hosts')],
      expect.stringMatching(/^a /),
    ]);
  },
);

test.runIf(process.platform === 'linux')("under root, the file is private, and given to the directory's owner", () => {
  const dataDir = temporaryDirectory();
  const path = join(dataDir, 'heartbeat');
  writeFileSync(path, '');
  chmodSync(path, 0o666);
  // Only root can give a file away.
  if (process.geteuid?.() === 0) chownSync(dataDir, 1234, 5678);
  vi.spyOn(process, 'geteuid').mockReturnValue(0);
  heartbeatFile(dataDir).write('a', 'overwrite');
  const { uid, gid } = statSync(dataDir);
  expect(statSync(path)).toMatchObject({ uid, gid, mode: constants.S_IFREG | 0o600 });
});

test.runIf(process.platform === 'linux')('the file is not written through a link', () => {
  const dataDir = temporaryDirectory();
  symlinkSync('elsewhere', join(dataDir, 'heartbeat'));
  expect(() => heartbeatFile(dataDir).write('a', 'overwrite')).toThrow('ELOOP');
});

test('only one candidate creates the real file', () => {
  const file = heartbeatFile(temporaryDirectory());
  file.write('a', 'create');
  expect(() => file.write('b', 'create')).toThrow('EEXIST');
  file.write('c', 'overwrite');
  expect(file.read()).toBe('c');
  file.remove();
  expect(file.read()).toBeUndefined();
});
