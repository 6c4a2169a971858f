import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { type Call, recordingSink } from './recording-sink.ts';
import { ScriptWriter } from './scripts.ts';

/** Tracks deadlines from the lock table's events, as a leader does. `ScriptWriter` uses them to generate expiries. */
export class LeaderBooks {
  readonly table: LockTable;
  readonly sink = recordingSink();
  readonly #leases = new Map<string, number>();
  readonly #completions = new Map<string, number>();
  #keyed: { kind: 'lease' | 'wait'; lock: number; generation: number }[] = [];
  reserves: { key: string; generation: number; handle: number }[] = [];

  constructor(table: LockTable) {
    this.table = table;
  }

  note(calls: readonly Call[]): void {
    for (const [name, ...args] of calls) {
      if (name === 'keyedExtended')
        this.#keyed.push({ kind: 'lease', lock: args[0] as number, generation: args[4] as number });
      if (name !== 'deadlineStarted') continue;
      const [kind, session, handle, key, , generation] = args as [string, number, number, string, number, number];
      if (kind === 'lease') this.#leases.set(`${session}/${handle}`, generation);
      if (handle === 0 && (kind === 'lease' || kind === 'wait')) this.#keyed.push({ kind, lock: session, generation });
      if (kind === 'once') this.#completions.set(key, generation);
      if (kind === 'reserve') this.reserves.push({ key, generation, handle });
    }
    this.#keyed = this.#keyed.filter(({ kind, lock, generation }) =>
      this.table.deadlineStands(kind, lock, 0, '', generation),
    );
    this.reserves = this.reserves.filter(({ key, generation }) =>
      this.table.deadlineStands('reserve', 0, 0, key, generation),
    );
  }

  writer(): ScriptWriter {
    const { table } = this;
    return new ScriptWriter({
      get level() {
        return table.level;
      },
      attachmentOf: (session) => this.table.attachmentOf(session),
      epochOf: (session) => this.table.epochOf(session),
      generationOf: (session, handle) => this.#leases.get(`${session}/${handle}`) ?? 0,
      completionGenerationOf: (key) => this.#completions.get(key) ?? 0,
      keyedDeadlines: (kind) => this.#keyed.filter((deadline) => deadline.kind === kind),
      reservations: () => this.reserves.map(({ generation }) => generation),
    });
  }
}
