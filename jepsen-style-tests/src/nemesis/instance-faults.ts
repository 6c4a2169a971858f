import { waitFor } from '@lockd/testkit';
import { monotonicNs, sleep } from '../clock.ts';
import type { Random } from '../random.ts';
import { type Fault, type FaultContext, LEADER_WITHIN_MS, NOBODY_LEADS } from './fault.ts';

/** How long the cluster may take to replace a failed voter. Detecting the failure alone takes 5 s. */
const HEALED_WITHIN_MS = 20_000;

const deploy: Fault = {
  kind: 'deploy',
  track: 'server',
  only: 'embedded',
  what: 'one more instance starts, and every other one is replaced in turn by one with an empty disk',
  async run({ cluster }: FaultContext, random: Random) {
    const before = cluster.voters();
    const areVotersRunning = (): boolean =>
      cluster.everyone.filter((name) => cluster.voters().includes(cluster.status(name)?.name ?? '')).length >= 3;
    await cluster.startSpare();
    for (const name of random.shuffle(cluster.names)) {
      await cluster.node(name).terminate();
      cluster.wipe(name);
      await cluster.node(name).start();
      // On an overloaded machine the handover can time out, and a second wiped voter would then end the cluster.
      await waitFor(areVotersRunning, cluster.node(name).spec.graceMs ?? HEALED_WITHIN_MS);
    }
    await cluster.stopSpare();
    const isHealthy = await cluster.waitForHealth(HEALED_WITHIN_MS);
    const kept = cluster.voters().filter((name) => before.includes(name));
    return {
      target: 'all',
      worked: isHealthy && kept.length === 0,
      evidence: `${before.length - kept.length} of ${before.length} voters were replaced`,
    };
  },
};

const killAndWipe: Fault = {
  kind: 'kill-and-wipe',
  track: 'server',
  only: 'embedded',
  what: 'kill -9 of a voter, whose address goes to an instance with an empty disk',
  async run({ cluster, signal }: FaultContext, random: Random) {
    if ((await cluster.waitForLeader(LEADER_WITHIN_MS)) === undefined) return NOBODY_LEADS;
    const member = random.pick(cluster.voters());
    const target = cluster.names.find((name) => cluster.status(name)?.name === member);
    if (target === undefined) return { target: member, worked: false, evidence: 'it was not running' };
    const startNs = monotonicNs();
    await cluster.node(target).kill();
    cluster.wipe(target);
    await sleep(random.between(100, 1200), signal);
    await cluster.node(target).start();
    const isReplaced = (): boolean => cluster.voters().length === 3 && !cluster.voters().includes(member);
    const worked = (await waitFor(isReplaced, HEALED_WITHIN_MS)) === true;
    const tookMs = ((monotonicNs() - startNs) / 1e6).toFixed(0);
    return { target, worked, evidence: worked ? `its vote had moved after ${tookMs} ms` : 'its vote did not move' };
  },
};

export const INSTANCE_FAULTS: readonly Fault[] = [deploy, killAndWipe];
