import type { Scenario } from './fleet.ts';

/** Scenarios that wait for ticks. Most others are over before the next one is due. */
export const TICK_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'a deploy between ticks': {
    instances: 3,
    causes: ['stop'],
    async run(fleet) {
      await fleet.expectWork();
      for (const old of fleet.chance.sample(fleet.pods, 3)) {
        await fleet.settled(fleet.start());
        await fleet.pass(fleet.chance.below(6000));
        await fleet.terminate([old]);
      }
      await fleet.expectWork();
    },
  },

  'all instances are down for over a minute': {
    instances: 3,
    causes: ['stop', 'outage'],
    mayLoseLocks: true,
    async run(fleet) {
      const { pods } = fleet;
      await fleet.expectWork();
      await fleet.terminate(pods);
      await fleet.pass(fleet.chance.between(80_000, 100_000));
      for (const { volume } of pods) fleet.start({ volume });
      fleet.witness.reconnect();
      await fleet.heal();
      await fleet.expectWork();
    },
  },
};
