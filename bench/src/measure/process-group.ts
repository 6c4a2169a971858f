import { cpuBetween, type ProcessUsage, readProcessUsage } from './process-cpu.ts';

/** A process whose CPU and memory usage is measured, with its role and name for the report. */
export interface AccountedProcess {
  readonly role: 'leader' | 'follower' | 'server' | 'client';
  readonly name: string;
  readonly pid: number;
}

export interface ProcessCost {
  readonly role: AccountedProcess['role'];
  readonly name: string;
  /** CPU seconds used during the measurement. `undefined` if the process has exited. */
  readonly cpuSeconds: number | undefined;
  /** Resident memory in bytes at the end of the measurement. */
  readonly rssBytes: number | undefined;
}

/** Measures the CPU time that each of several processes uses between `begin()` and `end()`. */
export class CpuAccount {
  readonly #processes: readonly AccountedProcess[];
  #before: readonly (ProcessUsage | undefined)[] = [];
  #after: readonly (ProcessUsage | undefined)[] = [];

  constructor(processes: readonly AccountedProcess[]) {
    this.#processes = processes;
  }

  begin(): void {
    this.#before = this.#read();
  }

  end(): void {
    this.#after = this.#read();
  }

  costs(): readonly ProcessCost[] {
    return this.#processes.map(({ role, name }, index) => ({
      role,
      name,
      cpuSeconds: cpuBetween(this.#before[index], this.#after[index]),
      rssBytes: this.#after[index]?.rssBytes,
    }));
  }

  #read(): readonly (ProcessUsage | undefined)[] {
    return this.#processes.map(({ pid }) => readProcessUsage(pid));
  }
}
