import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { refuseMissingVolume } from '../../../src/embed/app-thread/missing-volume.ts';
import { type EmbedOptions, parseOptions } from '../../../src/embed/app-thread/options.ts';
import { embed } from '../../../src/embed/embed.ts';
import { stubContainer, temporaryDirectory, volumeAt } from '../helpers.ts';

const LAYER = '8 7 0:50 / / rw - overlay overlay rw\n';
const LOCAL = { peers: 'this-machine' };
const LISTED = { peers: 'a,b,c', secret: 's'.repeat(32) };

function inContainer(variables: Record<string, string>, pid = 7): string {
  const state = temporaryDirectory();
  stubContainer(LAYER);
  for (const [name, value] of Object.entries({ CI: '', NODE_ENV: '', XDG_STATE_HOME: state, ...variables }))
    vi.stubEnv(name, value);
  const own = process.pid;
  Object.defineProperty(process, 'pid', { value: pid });
  onTestFinished(() => void Object.defineProperty(process, 'pid', { value: own }));
  return state;
}

function refusalOf(options: EmbedOptions): string | undefined {
  try {
    refuseMissingVolume(parseOptions(options).settings);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

test.each([
  [{ NODE_ENV: 'production' }, 7, true],
  [{ NODE_ENV: 'production', CI: 'true' }, 7, true],
  [{ NODE_ENV: 'production', NODE_TEST_CONTEXT: 'child-v8' }, 7, true],
  [{ CI: 'true' }, 1, true],
  [{}, 1, true],
  [{ NODE_ENV: 'prod' }, 7, true],
  [{}, 7, false],
  [{ NODE_ENV: 'test' }, 1, false],
  [{ NODE_ENV: 'development' }, 1, false],
  [{ CI: 'true' }, 7, false],
])('a container without a volume, with %j, as process %i (refused: %s)', (variables, pid, isRefused) => {
  inContainer(variables, pid);
  expect(refusalOf(LOCAL) !== undefined).toBe(isRefused);
});

test('only setups that rely on their disk are refused, and `dataDir` confirms the directory', () => {
  const state = inContainer({ NODE_ENV: 'production' });
  expect(refusalOf({ ...LISTED, minVoters: 3 })).toMatch(/XDG_STATE_HOME.*remove `minVoters: 3`/);
  expect(refusalOf({ ...LISTED, autoInit: true })).not.toMatch(/minVoters/);
  expect([refusalOf(LISTED), refusalOf({ ...LOCAL, dataDir: state })]).toEqual([undefined, undefined]);
});

test('a container that may be for development is advised to set NODE_ENV, unlike one in production', () => {
  inContainer({ NODE_ENV: 'local' });
  expect(refusalOf(LOCAL)).toContain('set NODE_ENV to development or test');
  vi.stubEnv('NODE_ENV', 'production');
  expect(refusalOf(LOCAL)).not.toContain('NODE_ENV');
});

test('a link to a volume counts before the directory exists', () => {
  const state = inContainer({ NODE_ENV: 'production' });
  mkdirSync(join(state, 'volume'));
  symlinkSync(join(state, 'volume'), join(state, 'lockd'));
  stubContainer(LAYER + volumeAt(join(state, 'volume')));
  expect(refusalOf(LOCAL)).toBeUndefined();
});

test('embed rejects with the path for `dataDir`, and creates nothing', async () => {
  const state = inContainer({ NODE_ENV: 'production' });
  await expect(embed({ ...LOCAL, port: 1 })).rejects.toMatchObject({
    code: 'configuration',
    message: expect.stringContaining(`\`dataDir: ${JSON.stringify(join(state, 'lockd', 'this-machine-1'))}\``),
  });
  expect(existsSync(join(state, 'lockd'))).toBe(false);
});
