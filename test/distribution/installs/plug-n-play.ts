// Checks lockd under Yarn 4's default, Plug'n'Play: the project has no node_modules, and a preload replaces parts of
// `node:fs`.
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execute } from '../../../scripts/lib/run.ts';
import { reservePorts, Subprocess, waitFor } from '../../../tools/testkit/index.ts';
import { COMMON, MODULE } from './programs.ts';

const STOP_MS = 60_000;

/** A program whose job ends only after SIGTERM has arrived, so the job completes only if `close` waits for it. */
const JOB = `import { embed } from 'lockd';
  const locks = await embed({ peers: 'this-machine', port: Number(process.env.PORT), dataDir: process.cwd() + '/embedded' });
  const signaled = new Promise((resolve) => process.once('SIGTERM', resolve));
  void signaled.then(() => locks.close({ drain: '30s' }));
  const { ran } = await locks.once('report', { key: 'today', keep: '1d', wait: 0 }, async () => {
    console.log('started');
    await signaled;
    await new Promise((resolve) => setTimeout(resolve, 500));
  });
  console.log(ran ? 'ran' : 'skipped');
  await locks.close();`;

/** Returns the checks for a project in which Yarn has installed lockd. `yarn` is the path of Yarn's executable. */
export function plugNPlayChecks(yarn: string, project: string): Record<string, () => Promise<void>> {
  const run = (args: string[], env?: object) => execute(process.execPath, [yarn, ...args], project, env);

  /** Runs `body` when the program has printed `ready`, and then sends SIGTERM to Yarn. Resolves to the output. */
  async function whileRunning(args: string[], env: object, ready: string, body: () => unknown): Promise<string> {
    const started = new Subprocess(process.execPath, [yarn, ...args], {
      cwd: project,
      env: { ...process.env, ...env },
    });
    const output = () => started.stdout + started.stderr;
    try {
      await waitFor(() => output().includes(ready) || !started.isRunning, Infinity);
      if (started.isRunning) await body();
    } finally {
      await started.stop(STOP_MS);
    }
    const code = await started.ended(Infinity);
    if (code !== 0 || !output().includes(ready))
      throw new Error(`yarn ${args.join(' ')} ended with ${code ?? started.child.signalCode}:\n${output()}`);
    return output();
  }

  return {
    async 'the command and the SDK'() {
      if (!existsSync(join(project, '.pnp.cjs'))) throw new Error("Yarn did not use Plug'n'Play");
      const port = await reservePorts(6);
      const endpoints = [0, 1, 2].map((at) => `ws://127.0.0.1:${port + at}`).join();
      const env = { ENDPOINTS: endpoints, LOCKD_ENDPOINTS: endpoints, LOCKD_CREDENTIALS: 'secret' };
      const flags = ['--client-token', 'secret', '--output', 'json'];
      const cluster = ['--data-dir', 'data', '--client-port', `${port}`, '--peer-port', `${port + 3}`];
      await whileRunning(['lockd', 'cluster', ...cluster, ...flags], {}, '"ready"', async () => {
        for (const [file, text] of Object.entries({ 'a.mjs': MODULE, 'a.cjs': COMMON })) {
          writeFileSync(join(project, file), text);
          await run(['node', file], env);
        }
        await run(['lockd', 'status'], env);
        // The child of `lockd run` must inherit Yarn's preload, without which it could not find any package.
        await run(['lockd', 'run', 'nightly', '--', process.execPath, 'a.cjs'], env);
        await run(['lockd', 'backup', 'backup'], env);
      });
      await run(['lockd', 'verify', '--data-dir', 'data/n1']);

      const peer = `127.0.0.1:${port + 3}`;
      const node = ['--name', 'n1', '--data-dir', 'single', '--initial-cluster', `n1=${peer}`];
      const addresses = ['--listen-client', `127.0.0.1:${port}`, '--listen-peer', peer];
      await whileRunning(['lockd', 'start', ...node, ...addresses, ...flags], {}, '"ready"', () =>
        run(['lockd', 'run', '--endpoints', `127.0.0.1:${port}`, 'nightly', '--', 'true'], env),
      );
    },

    async 'embed, stopped during a job'() {
      writeFileSync(join(project, 'job.mjs'), JOB);
      const env = { PORT: `${await reservePorts(1)}` };
      const first = await whileRunning(['node', 'job.mjs'], env, 'started', () => {});
      if (!/^ran$/m.test(first)) throw new Error(`the job did not finish:\n${first}`);
      // Create the `opening` file, which a node leaves behind if it is killed during startup. That makes the next start
      // test the database in a child process, which must work under Yarn too.
      writeFileSync(join(project, 'embedded', 'raft', 'opening'), '');
      const second = await run(['node', 'job.mjs'], env);
      if (!/^skipped$/m.test(second)) throw new Error(`the job was not recorded:\n${second}`);
    },
  };
}
