import { ManualClock } from '@lockd/raft/testing';
import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { HostElection } from '../../../src/embed/app-thread/host-election.ts';
import type { StartMarker } from '../../../src/embed/app-thread/start-marker.ts';
import { sleep } from '../../../src/support/clock.ts';
import { awaitSilence, startHeartbeat } from '../../../src/this-machine/heartbeat.ts';
import { MemoryHeartbeat } from '../../this-machine/memory-heartbeat.ts';

/** What the containers of one volume share. Without `isLocal`, that includes neither the file lock nor the socket. */
class Volume {
  readonly clock = new ManualClock();
  readonly heartbeat = new MemoryHeartbeat();
  /** The containers that have the log open. */
  readonly hosts = new Set<Container>();
  readonly isLocal: boolean;
  mostHosts = 0;
  starts = 0;
  #touchedMs: number | undefined;

  readonly marker: StartMarker = {
    create: () => {
      const isFirst = this.#touchedMs === undefined;
      this.#touchedMs ??= this.clock.nowMs();
      return isFirst;
    },
    read: () => (this.#touchedMs === undefined ? undefined : { version: `${this.#touchedMs}`, timeoutMs: 2000 }),
    touch: () => {
      if (this.#touchedMs !== undefined) this.#touchedMs = this.clock.nowMs();
    },
    remove: () => {
      this.#touchedMs = undefined;
    },
  };

  constructor(isLocal: boolean) {
    this.isLocal = isLocal;
  }
}

/** Runs the real election and heartbeat, and searches again whenever it has no host, as a client does. */
class Container {
  readonly #volume: Volume;
  readonly #election: HostElection<true>;
  #endHeartbeat: (() => void) | undefined;
  #resumesMs = 0;
  isSearching = true;

  readonly #clock = {
    nowMs: () => this.#volume.clock.nowMs(),
    wallMs: () => this.#volume.clock.nowMs(),
    after: (delayMs: number, callback: () => void) => {
      const { clock } = this.#volume;
      const fire = (): void => {
        if (clock.nowMs() >= this.#resumesMs) callback();
        else cancel = clock.after(this.#resumesMs - clock.nowMs(), fire);
      };
      let cancel = clock.after(delayMs, fire);
      return () => cancel();
    },
  };

  constructor(volume: Volume, startMs: number) {
    this.#volume = volume;
    this.#election = new HostElection({ marker: volume.marker, clock: this.#clock, start: () => this.#start(startMs) });
    void this.#run();
  }

  /** Does nothing during a stall, or directly after one, so that stalls do not add up. */
  stall(forMs: number): void {
    if (this.#clock.nowMs() >= this.#resumesMs + 1000) this.#resumesMs = this.#clock.nowMs() + forMs;
  }

  end(how: 'kill' | 'close'): void {
    this.#resumesMs = Number.POSITIVE_INFINITY;
    if (this.#volume.hosts.delete(this) && how === 'close') this.#endHeartbeat?.();
  }

  async #run(): Promise<never> {
    const { isLocal, hosts } = this.#volume;
    const probe = async () => isLocal && [...hosts].some((host) => host.#election.server);
    for (;;) {
      this.isSearching = true;
      await this.#election.findOrHost(probe).catch(() => {});
      this.isSearching = false;
      await sleep(this.#clock, 700);
    }
  }

  async #start(startMs: number): Promise<true> {
    const volume = this.#volume;
    const [file, clock] = [volume.heartbeat, this.#clock];
    const silence = volume.isLocal ? undefined : await awaitSilence(file, clock);
    const id = String(++volume.starts).padStart(6, '0');
    await sleep(clock, startMs);
    const onLost = (): void => {
      volume.hosts.delete(this);
      this.#election.resign();
    };
    if (silence !== undefined) this.#endHeartbeat = await startHeartbeat({ ...silence, file, clock, id, onLost });
    else if (volume.hosts.size > 0) throw new Error('locked');
    volume.mostHosts = Math.max(volume.mostHosts, volume.hosts.add(this).size);
    await sleep(clock, startMs);
    if (!volume.hosts.has(this)) throw new Error('the thread has ended');
    return true;
  }
}

const startTime = fc.integer({ min: 1, max: 3000 });
const faults = (maxStallMs: number) =>
  fc.array(
    fc.record({
      afterMs: fc.nat(6000),
      type: fc.constantFrom('kill', 'close', 'stall'),
      /** A position beyond the containers selects the host. */
      target: fc.nat(7),
      stallMs: fc.nat(maxStallMs),
      startMs: startTime,
    }),
  );

test.each([
  ['the directory lock, and long stalls', true, 15_000],
  ['the directory lock, and short stalls', true, 1300],
  ['only the heartbeat, and stalls that it covers', false, 2400],
  ['only the heartbeat, and long stalls', false, 15_000],
])('containers that are killed and stalled elect one host, with %s', async (_, isLocal, maxStallMs) => {
  const startTimes = fc.array(startTime, { minLength: 2, maxLength: 5 });
  await fc.assert(
    fc.property(startTimes, faults(maxStallMs), async (times, steps) => {
      const volume = new Volume(isLocal);
      const containers = times.map((startMs) => new Container(volume, startMs));
      for (const { afterMs, type, target, stallMs, startMs } of steps) {
        await volume.clock.advance(afterMs);
        const victim = containers[target] ?? [...volume.hosts][0];
        if (type === 'stall') victim?.stall(stallMs);
        else if (victim !== undefined) {
          victim.end(type);
          containers[containers.indexOf(victim)] = new Container(volume, startMs);
        }
      }
      await volume.clock.advance(maxStallMs + 20_000);
      expect(volume.hosts.size).toBe(1);
      if (isLocal) expect(containers.filter(({ isSearching }) => isSearching)).toEqual([]);
      // A heartbeat cannot distinguish a long stall from death.
      if (isLocal || maxStallMs < 2500) expect(volume.mostHosts).toBe(1);
      // However slow a start is, only the end of a container causes another.
      const ends = steps.filter(({ type }) => type !== 'stall').length;
      if (maxStallMs < 1500) expect(volume.starts).toBeLessThanOrEqual(1 + ends);
    }),
    { numRuns: sampleSize(100) },
  );
});
