import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { compiledProgram } from '../processes/javascript.ts';
import { APPLICATION_PROGRAM, DEADLINE_MS } from './application.ts';

const NAME = 'application';

/** Whether `pm2` is on the PATH. The check does not run `pm2`, because that would start its daemon. */
export function hasPm2(): boolean {
  return spawnSync('sh', ['-c', 'command -v pm2']).status === 0;
}

/** A PM2 daemon that runs only the application, with the settings of `deploy/ecosystem.config.cjs`. */
export class Pm2 {
  /** PM2's home directory. It is directly in the temporary directory, because Unix socket paths must be short. */
  readonly #home = mkdtempSync(join(tmpdir(), 'pm2-'));
  /** The last two variables turn off PM2's check for updates. */
  readonly #env = { ...process.env, PM2_HOME: this.#home, PM2_DISCRETE_MODE: '1', PM2_DISABLE_VERSION_CHECK: '1' };

  constructor() {
    process.on('exit', this.close);
  }

  async start(instances: number, env: Readonly<Record<string, string>>): Promise<void> {
    const file = join(this.#home, 'ecosystem.json');
    const timeouts = { wait_ready: true, listen_timeout: DEADLINE_MS, kill_timeout: DEADLINE_MS };
    const script = compiledProgram(APPLICATION_PROGRAM);
    const application = { name: NAME, script, exec_mode: 'cluster', instances, env, ...timeouts };
    writeFileSync(file, JSON.stringify({ apps: [application] }));
    await this.#run('start', file);
  }

  reload(): Promise<void> {
    return this.#run('reload', NAME);
  }

  scale(instances: number): Promise<void> {
    return this.#run('scale', NAME, String(instances));
  }

  /** Stops the daemon and the application. Synchronous, because it also runs when this process exits. */
  readonly close = (): void => {
    process.off('exit', this.close);
    spawnSync('pm2', ['kill'], { env: this.#env, stdio: 'ignore' });
    rmSync(this.#home, { recursive: true, force: true });
  };

  async #run(...args: readonly string[]): Promise<void> {
    await promisify(execFile)('pm2', args, { env: this.#env });
  }
}
