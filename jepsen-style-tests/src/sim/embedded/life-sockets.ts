import type { SimulatedProcess } from '@lockd/raft/testing';
import type { LifeSystem } from 'lockd/service';

/** The folder `life` of a data directory, with the kernel's view of its sockets. */
export class LifeSockets {
  /** By name. A copied socket has no process. */
  readonly #files = new Map<string, SimulatedProcess | undefined>();
  /** Stands for the boot ID, device and inode. */
  #place = 'first';
  #copies = 0;

  get count(): number {
    return this.#files.size;
  }

  /** Returns the life of a process that now listens on a socket. */
  open(name: string, process: SimulatedProcess): string {
    this.#files.set(name, process);
    return `${name} ${this.#place}`;
  }

  remove(name: string): void {
    this.#files.delete(name);
  }

  reboot(): void {
    this.#place += '+';
  }

  copyFrom(original: LifeSockets): void {
    this.#place = `${original.#place}/${++original.#copies}`;
    for (const name of original.#files.keys()) this.#files.set(name, undefined);
  }

  /** `nextTurn` resolves in a later turn of the probing thread. */
  system(nextTurn: () => Promise<void>): LifeSystem {
    return {
      endedCode: 'ECONNREFUSED',
      placeOf: (name) => (this.#files.has(name) ? this.#place : undefined),
      contact: async (name) => {
        await nextTurn();
        const code = this.#errorOf(name);
        if (code !== undefined) throw Object.assign(new Error(code), { code });
      },
      list: () => [...this.#files.keys()],
      remove: (name) => this.remove(name),
    };
  }

  #errorOf(name: string): string | undefined {
    const process = this.#files.get(name);
    if (process?.isAlive !== true) return this.#files.has(name) ? 'ECONNREFUSED' : 'ENOENT';
    // The accept queue of a frozen process is full.
    return process.isStalled ? 'EAGAIN' : undefined;
  }
}
