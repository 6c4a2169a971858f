import { LogStore } from '@lockd/raft/node';
import { Chance, diskOf, newDisk, SimulatedProcess } from '@lockd/raft/testing';
import { LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import type { ServiceConfiguration, ServiceEnvironment } from '../../src/node/environment.ts';
import type { NodeService } from '../../src/node/node-service.ts';
import { silentLogger } from '../../src/support/log.ts';
import { Internet } from '../../src/testing/internet.ts';
import { addressesOf, openNode, startNode } from '../../src/testing/simulated-node.ts';
import { VirtualTime } from '../../src/testing/virtual-time.ts';

export type SimulatedHosts = ReturnType<typeof simulatedHosts>;
export type HostedNode = Awaited<ReturnType<SimulatedHosts['start']>>;

/** Whole nodes in virtual time. Any host can start any disk under any name, by default as the sole founder n1. */
export function simulatedHosts(seed: string) {
  const time = new VirtualTime();
  const chance = Chance.of(1, seed);
  const shape = { minDelayUs: 1000, maxDelayUs: 1000, retransmitPerMille: 0, extraDelayUs: 0 };
  const internet = new Internet(time, chance, shape, { add: () => {} });

  async function start(
    host: string,
    disk = newDisk(time, chance, () => 0, host),
    settings: Partial<ServiceConfiguration> = {},
    environment: Partial<ServiceEnvironment> = {},
  ) {
    const process = new SimulatedProcess(host, time, { originMs: 0, ratePpm: 0 });
    const party = { host, process, usesPromises: false };
    const newId = (): string => `${chance.below(1_000_000_000)}`;
    const storage = new LogStore(diskOf(process, disk.mount(), time), process.clock, {
      newInstanceId: newId,
      latestFormat: LATEST_LEVEL,
    });
    const opening = openNode(
      internet,
      party,
      { name: 'n1', initialCluster: addressesOf(['n1']), ...settings },
      {
        log: silentLogger,
        random: chance.below,
        storage,
        newClusterId: newId,
        pid: 0,
        onFatal: (reason) => time.fail(new Error(reason)),
        ...environment,
      },
      Date.UTC(2027, 0) + Math.floor(time.nowUs / 1000),
    );
    time.touch();
    await time.pass(10);
    const service: NodeService = await opening;
    startNode(internet, party, service);
    const kill = (): void => {
      process.die();
      internet.ended(process, 'closed');
      disk.kill();
    };
    return { service, driver: service.driver, disk, party, kill };
  }

  return { time, chance, internet, start };
}
