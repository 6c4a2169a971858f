import { Application, bundleLibrary } from '../embedded/application.ts';
import { Fleet, type Instance } from '../embedded/fleet.ts';
import type { LockSystem } from './system.ts';

/** Three embedded instances as a lock service, so that the load and the statistics are those of standalone nodes. */
export const instancesSystem: LockSystem = {
  name: 'embedded',
  description:
    '3 processes that call embed(), with mutual TLS; acquire and release through the SDK, from another process',
  unavailable: () => undefined,
  async start(scratch) {
    const application = new Application(scratch.make('embedded'), await bundleLibrary());
    const fleet = new Fleet(application, false);
    await fleet.create(3);
    return {
      name: 'embedded',
      version: (await fleet.client.status()).version ?? '',
      driver: {
        type: 'lockd',
        endpoints: fleet.instances.map(({ address }) => `wss://${address}`),
        clientOptions: { secret: fleet.secret },
      },
      async processes() {
        const [leader] = await fleet.withRole('leader');
        return fleet.instances.map(({ address, child }) => ({
          name: address,
          pid: child.pid,
          role: address === leader?.address ? 'leader' : 'follower',
        }));
      },
      restart: (name) => fleet.restart(fleet.instances.find(({ address }) => address === name) as Instance),
      stop: () => fleet.close().then(() => application.killAll()),
    };
  },
};
