import { TYPE } from '@lockd/client/protocol';
import type { TraceEvent } from '@lockd/raft';
import { SimulatedProcess } from '@lockd/raft/testing';
import type { Internet } from 'lockd/service';
import { RawLink } from '../service/raw-link.ts';
import type { RunParts } from '../world/run.ts';
import { Violation } from '../world/violation.ts';
import type { Machine } from './machine.ts';
import type { Site } from './site.ts';

const HOST = 'reader';

/** Sends a read to a retired machine that still leads after a later leader has committed. It must not be answered. */
export class DeposedLeaders {
  readonly #context: RunParts & { readonly internet: Internet; readonly site: Site };
  readonly #process: SimulatedProcess;
  readonly #asked = new Set<Machine>();

  constructor(context: RunParts & { readonly internet: Internet; readonly site: Site }) {
    this.#context = context;
    this.#process = new SimulatedProcess(HOST, context.world, { originMs: 0, ratePpm: 0 });
  }

  onTransition({ type, state }: TraceEvent): void {
    if (type !== 'commit' || state.role !== 'leader') return;
    const { world, site } = this.#context;
    for (const machine of site.retired) {
      const status = machine.service?.driver.status();
      if (status?.role !== 'leader' || status.term >= state.term || this.#asked.has(machine)) continue;
      this.#asked.add(machine);
      world.in(0, () => {
        world.touch();
        this.#read(machine, state.term).catch((error: unknown) => world.fail(error));
      });
    }
  }

  leave(): void {
    this.#process.die();
  }

  async #read({ host, label, service }: Machine, laterTerm: number): Promise<void> {
    const { world, internet, counters } = this.#context;
    counters.add('read sent to a deposed leader');
    const link = new RawLink(world, internet, this.#process, { host: HOST, node: host });
    const reply = (await link.isWelcome()) ? await link.request(['inspect', 1, 'payroll'], 'result') : undefined;
    link.close();
    // In the later term, the node may have passed the read on to the new leader.
    if (reply?.[TYPE] === 'result' && (service?.driver.status().term ?? laterTerm) < laterTerm)
      throw new Violation('fresh reads', `${label} answers a read after the leader of term ${laterTerm} has committed`);
  }
}
