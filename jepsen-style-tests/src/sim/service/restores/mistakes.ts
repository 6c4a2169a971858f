import type { Chance, SimulatedDisk } from '@lockd/raft/testing';
import { addressesOf } from 'lockd/service';
import { Violation } from '../../world/violation.ts';
import type { Machine } from './machine.ts';
import type { Site } from './site.ts';

/** Simulates one operator mistake on a healthy cluster. Afterwards, `Site.repair` applies the documented remedies. */
type Mistake = (site: Site, machines: readonly [Machine, Machine, Machine], chance: Chance) => Promise<void>;

/** Two clusters that can reach each other must detect each other within this time. */
const MEET_SECONDS = 5;

/**
 * The operator mistakes to simulate during disaster recovery, by name. Each function receives the machines in random
 * order.
 */
export const MISTAKES: Readonly<Record<string, Mistake>> = {
  'recover on every machine': async (site, machines, chance) => {
    await site.destroy();
    const isSuccessor = chance.oneIn(2);
    for (const machine of chance.sample(machines, machines.length)) await site.recover(machine, { isSuccessor });
    const spreadUs = chance.pick([1, 5_000, 100_000, 3_000_000]);
    for (const machine of machines) site.start(machine, chance.below(spreadUs));
    await site.pass(3 + MEET_SECONDS);
    const winner = await site.onlyLeader();
    // One recovered cluster has won, and the nodes of the others are quarantined. They must stay so after a restart,
    // even while the winner is down.
    winner.takeOut(chance.oneIn(2));
    for (const machine of machines) if (machine !== winner) await site.restartQuarantined(machine);
    site.start(winner);
  },

  'recover twice': async (site, [first, second, third], chance) => {
    await site.destroy();
    await site.recover(first, { isSuccessor: true });
    site.start(first);
    if (chance.oneIn(2)) site.start(third);
    await site.pass(4);
    await site.mustRefuseRecovery();
    await site.recover(second, { isSuccessor: true, isForced: true });
    site.start(second);
    await site.staysHealthy(MEET_SECONDS);
    await site.restartQuarantined(second);
  },

  'recover on the wrong machine': async (site, [meant, wrong, third]) => {
    await site.destroy();
    await site.recover(wrong, { isSuccessor: true, founder: meant });
    for (const machine of [wrong, third]) site.start(machine);
    await site.pass(2);
    await site.recover(meant, { isSuccessor: true, isForced: true });
    site.start(meant);
    await site.pass(MEET_SECONDS);
  },

  'recover before the old nodes are stopped': async (site, [machine]) => {
    await site.backUp();
    machine.takeOut(false);
    await site.pass(3);
    await site.mustRefuseRecovery();
    await site.recover(machine, { isSuccessor: true, isForced: true });
    site.start(machine);
    await site.staysHealthy(MEET_SECONDS);
    await site.restartQuarantined(machine);
  },

  'empty nodes started before recover': async (site, [founder, ...others]) => {
    await site.destroy();
    for (const machine of others) site.start(machine);
    await site.pass(7);
    await site.recover(founder, { isSuccessor: true });
    site.start(founder);
  },

  'recover on both sides of a partition': async (site, machines, chance) => {
    const [alone, ...others] = machines;
    await site.destroy();
    const mend = site.isolate(alone);
    for (const machine of chance.sample([alone, others[0]], 2))
      await site.recover(machine, { isSuccessor: !chance.oneIn(4) });
    await site.history.within('the other cluster is unreachable', async () => {
      for (const machine of machines) site.start(machine);
      await site.pass(5);
      if (chance.oneIn(2)) site.promote();
      await site.pass(2);
      mend();
      await site.pass(MEET_SECONDS);
    });
    await site.onlyLeader();
  },

  'old disk put back': async (site, [founder, victim, third], chance) => {
    const old: SimulatedDisk = victim.disk;
    await site.destroy();
    await site.recover(founder, { isSuccessor: chance.oneIn(2) });
    for (const machine of [founder, third]) site.start(machine);
    // In half of the runs, leave one node stopped. Starting a node on the lost cluster's disk is most dangerous while
    // the new cluster has few members.
    if (chance.oneIn(2)) site.start(victim);
    await site.pass(3);
    const host = chance.oneIn(2) ? victim : site.spare;
    host.takeOut(false);
    host.replaceDisk(old);
    host.settings = { ...victim.settings, name: victim.id };
    site.start(host);
    await site.staysHealthy(MEET_SECONDS);
  },

  'drill with the settings of production': async (site, [named], chance) => {
    const { spare } = site;
    await site.backUp();
    await site.recover(spare, { isSuccessor: chance.oneIn(2), isForced: true, founder: named });
    spare.settings = { ...named.settings, name: named.id };
    const mend = chance.oneIn(2) ? site.isolate(spare) : undefined;
    site.start(spare);
    await site.staysHealthy(3);
    mend?.();
    await site.staysHealthy(MEET_SECONDS);
  },

  'only initial member restarted with an empty disk': async (site, [founder, ...others], chance) => {
    await site.destroy();
    const list = addressesOf([founder.id]);
    founder.settings = { initialCluster: list, join: undefined };
    for (const machine of others) machine.settings = { initialCluster: new Map(), join: list };
    site.start(founder);
    await site.repair();
    if (!others.every(({ running }) => running?.service.status().warnings?.some((text) => text.includes('--join'))))
      throw new Violation('warnings', `not every member warns that ${founder.id} would bootstrap again`);
    founder.takeOut(chance.oneIn(2));
    founder.replaceDisk();
    await site.history.within('the real cluster has not reached the empty node yet', async () => {
      site.start(founder, chance.below(1_000_000));
      await site.pass(2 + MEET_SECONDS);
    });
    await site.restartQuarantined(founder);
    founder.settings = { initialCluster: new Map(), join: addressesOf(others.map(({ id }) => id)) };
  },
};
