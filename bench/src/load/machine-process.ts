/** An application of the `crash-machines` benchmark. It answers each command of its parent with one message. */
import type { HeldLock } from '@lockd/client';
import type * as lockd from 'lockd';
import { sharedNowMs } from '../embedded/history.ts';

const [library, options] = process.argv.slice(2) as [string, string];
const { embed } = (await import(new URL('index.js', library).href)) as typeof lockd;
const locks = await embed(JSON.parse(options) as lockd.EmbedOptions);
let held: HeldLock | undefined;

export interface Commands {
  status(): Promise<lockd.InstanceStatus>;
  /** Resolves to the time of the grant. */
  acquire(name: string): Promise<number>;
  /** Resolves to the time until which the process may rely on its last lock. */
  leaseEnd(): Promise<number>;
}

const commands: Commands = {
  status: () => locks.cluster.status(),
  async acquire(name) {
    held = await locks.acquire(name, { wait: Infinity });
    return sharedNowMs();
  },
  leaseEnd: async () => sharedNowMs() + (held?.remaining ?? 0),
};

process.on('message', ([id, command, name]: [number, keyof Commands, string]) => {
  void commands[command](name).then((value) => process.send?.({ id, value }));
});
process.on('disconnect', () => process.exit());
console.log(JSON.stringify({ event: 'ready' }));
