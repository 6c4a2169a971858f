import type { LockClient } from '@lockd/client';
import type { SimulatedProcess } from '@lockd/raft/testing';
import { createCrashProbe } from '../../src/crashes/life.ts';
import { SimulatedMachine } from '../leases/simulated-machine.ts';

export const TTL_MS = 6000;

export interface App {
  readonly name: string;
  readonly process: SimulatedProcess;
  readonly client: LockClient;
}

/** The file of a life socket. `fault` is an error code of every connect, a copy during the connect, or no answer. */
interface SocketFile {
  readonly process: SimulatedProcess;
  isCopy?: boolean;
  fault?: 'EAGAIN' | 'EACCES' | 'EMFILE' | 'copying' | 'hang' | undefined;
}

/** A machine whose kernel has life sockets, for the real probe. */
export class CrashingMachine extends SimulatedMachine {
  readonly files: Map<string, SocketFile> = new Map();
  readonly unprovable: string[] = [];
  readonly dead: Set<SimulatedProcess> = new Set();
  #apps = 0;

  constructor(seed: number, createProbe: typeof createCrashProbe = createCrashProbe) {
    super(seed);
    const { files } = this;
    this.crashProbeOf = (host) =>
      createProbe(
        {
          endedCode: 'ECONNREFUSED',
          placeOf: (name) => files.get(name) && `${this.boots} ${files.get(name)?.isCopy ?? false}`,
          contact: (name) => this.#contact(host, name),
          list: () => [...files.keys()],
          remove: (name) => void files.delete(name),
        },
        ({ message }) => this.unprovable.push(message),
      );
  }

  async startApp(hasOption = true, process: SimulatedProcess = this.startProcess()): Promise<App> {
    const name = `app-${++this.#apps}`;
    if (hasOption) this.files.set(name, { process });
    const life = hasOption ? `${name} ${this.boots} false` : undefined;
    return { name, process, client: await this.finish(this.connect(process, TTL_MS, undefined, life)) };
  }

  override kill(process: SimulatedProcess): void {
    this.dead.add(process);
    super.kill(process);
  }

  async #contact(host: SimulatedProcess, name: string): Promise<void> {
    await new Promise<void>((resolve) =>
      host.clock.after(this.files.get(name)?.fault === 'hang' ? 30_000 : 1, resolve),
    );
    const file = this.files.get(name);
    if (file?.fault === 'copying') file.isCopy = true;
    const isRefused = file !== undefined && (file.isCopy === true || this.dead.has(file.process));
    const code = file === undefined ? 'ENOENT' : file.fault?.startsWith('E') ? file.fault : isRefused && 'ECONNREFUSED';
    if (code) throw Object.assign(new Error(code), { code });
  }
}
