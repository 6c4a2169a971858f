import { LogStore } from '@lockd/raft/node';
import { type Chance, diskOf, newDisk, type SimulatedDisk, type SimulatedProcess } from '@lockd/raft/testing';
import { LATEST_LEVEL, type MemberRecord, type MemberStore, readDisk } from 'lockd/service';
import type { RunParts } from '../world/run.ts';
import type { Judge } from './judge.ts';

/** The data directory of an instance. It may outlive its process, and move to another address. */
export class Volume {
  readonly #parts: RunParts & { readonly judge: Judge };
  readonly #chance: Chance;
  #member: { readonly record: MemberRecord; readonly disk: SimulatedDisk } | undefined;

  constructor(parts: RunParts & { readonly judge: Judge }, chance: Chance) {
    this.#parts = parts;
    this.#chance = chance;
  }

  get record(): MemberRecord | undefined {
    return this.#member?.record;
  }

  get disk(): SimulatedDisk | undefined {
    return this.#member?.disk;
  }

  /** Each change takes time, and a process that dies meanwhile does not make it. */
  mount(process: SimulatedProcess): MemberStore {
    const { world, counters, judge } = this.#parts;
    const chance = this.#chance;
    const mounted = (disk = this.disk as SimulatedDisk) => diskOf(process, disk.mount(), world);
    const logOn = (disk?: SimulatedDisk): LogStore =>
      new LogStore(mounted(disk), process.clock, {
        newInstanceId: () => `directory-${chance.below(1_000_000_000)}`,
        latestFormat: LATEST_LEVEL,
      });
    const rename = (change: () => void): Promise<void> =>
      new Promise((resolve) => {
        process.clock.after(chance.between(1, 10), () => {
          change();
          resolve();
          world.touch();
        });
      });
    const setAside = (): void => {
      if (this.#member !== undefined) counters.add('directory set aside');
      this.#member = undefined;
    };
    return {
      path: '/simulated',
      read: async () => this.record,
      create: async (record, fill) => {
        const disk = newDisk(world, chance, () => chance.between(100, 3000));
        await fill?.(logOn(disk));
        await rename(() => {
          setAside();
          if (fill !== undefined) judge.founded(record);
          this.#member = { record, disk };
        });
      },
      openLog: () => logOn(),
      readLog: () => readDisk(mounted()),
      setAside: () => rename(setAside),
      discard: () =>
        rename(() => {
          counters.add('directory discarded');
          judge.discarded(this.record as MemberRecord);
          this.#member = undefined;
        }),
    };
  }
}
