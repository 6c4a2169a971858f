import { Subprocess, until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { entryPoint } from '../support/embedded.ts';

/** Starts a program that its standard input keeps alive. It can await `inputEnded`. */
async function start(code: string): Promise<Subprocess> {
  const source = `
    import { once } from 'node:events';
    import { exitOnSignals } from '${entryPoint('shutdown')}';
    const inputEnded = once(process.stdin.resume(), 'end');
    ${code}
    console.log('ready');`;
  const program = new Subprocess(process.execPath, ['--input-type=module', '--eval', source], { stdio: 'pipe' });
  onTestFinished(() => void program.child.kill('SIGKILL'));
  await until('the start', () => program.stdout.includes('ready'));
  return program;
}

describe.skipIf(process.platform === 'win32')('exitOnSignals', () => {
  test.each(['SIGTERM', 'SIGINT'] as const)(
    'runs one shutdown to its end after %s, despite more signals',
    async (name) => {
      const program = await start(`
      exitOnSignals(async () => {
        console.log('closing');
        await inputEnded;
        console.log('closed');
      }, { deadline: '1h' });
      setInterval(() => {}, 1000);
      process.on('SIGHUP', () => console.log('alive'));`);
      program.child.kill(name);
      await until('the shutdown', () => program.stdout.includes('closing'));
      for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) program.child.kill(signal);
      await until('the last signal', () => program.stdout.includes('alive'));
      program.child.stdin?.end();
      await program.ended();
      expect([program.child.exitCode, program.stdout, program.stderr]).toEqual([
        0,
        'ready\nclosing\nalive\nclosed\n',
        '',
      ]);
    },
  );

  test.each([
    ['hangs', '() => new Promise(() => {})', /has not ended within 1000 ms.*`deadline`/],
    ['rejects', "async () => { throw new Error('pool') }", /has failed: .*pool/],
    ['throws', "() => { throw new Error('pool') }", /has failed: .*pool/],
    ['returns no promise', '() => {}', /must return a promise.*has not ended within/s],
  ])('ends the process with 1 if the shutdown %s', async (_, shutDown, message) => {
    const program = await start(`exitOnSignals(${shutDown}, { deadline: '1s' });`);
    program.child.kill('SIGTERM');
    await program.ended();
    expect([program.child.exitCode, program.stderr]).toEqual([1, expect.stringMatching(message)]);
  });

  test.each([
    ['does not await close()', 'async () => void close()', 0],
    ['fails beside close()', "() => Promise.all([close(), Promise.reject(new Error('pool'))])", 1],
  ])('lets a running job finish if the shutdown %s', async (_, shutDown, exitCode) => {
    const program = await start(`
      import { testCluster } from '${entryPoint('testing')}';
      const cluster = await testCluster();
      const locks = await cluster.connect();
      const { promise: hasBegun, resolve: begin } = Promise.withResolvers();
      const close = () => (begin(), locks.close({ drain: '1h' }));
      await new Promise((started) => locks.once('mail', { key: 'a', keep: '1h' }, async () => {
        started();
        await hasBegun;
        // This outlasts the pause before the exit, whose timer starts in the same turn.
        await new Promise((resolve) => setTimeout(resolve, 300));
        console.log('sent');
      }));
      exitOnSignals(${shutDown});`);
    program.child.kill('SIGTERM');
    await program.ended();
    expect([program.child.exitCode, program.stdout]).toEqual([exitCode, 'ready\nsent\n']);
  });

  test('refuses a second call, a count of seconds, and other mistakes', async () => {
    const { stdout } = await start(`
      const close = async () => {};
      for (const args of [[close()], [close, '9s'], [close, { timeout: 1 }], [close, { deadline: 30 }], [close], [close]])
        try { exitOnSignals(...args); } catch (error) { console.log(error.message); }`);
    expect(stdout.split('\n').slice(0, 5)).toEqual(
      [
        /needs a function/,
        /must be an object/,
        /no option `timeout`/,
        /`deadline` must be from 1000/,
        /already called/,
      ].map((pattern) => expect.stringMatching(pattern)),
    );
  });
});
