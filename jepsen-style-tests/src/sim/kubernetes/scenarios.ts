import type { Scenario } from '../embedded/fleet.ts';
import type { Pod } from '../embedded/pod.ts';
import { expectThat, Violation } from '../world/violation.ts';
import { SLOWEST_ANSWER_MS } from './api.ts';
import { type Deployment, MACHINES, SLOW_RECOVERY_MS } from './deployment.ts';
import type { PodWorker } from './kubelet.ts';

/** The ways in which a run bootstraps its initial cluster of three pods. */
export const BEGINNINGS: Readonly<Record<string, (deployment: Deployment) => Promise<void>>> = {
  async 'first install'(deployment) {
    deployment.replicas = 3;
    await expectGrantsAfterStart(deployment, 30_000);
  },

  async 'move from dns:'(deployment) {
    // The pods that use DNS discovery may or may not have the label that the new pods will select.
    deployment.apply({ peers: 'dns', label: deployment.chance.pick(['shop', 'none']) });
    deployment.replicas = 3;
    await deployment.rolledOut();
    await deployment.operator.init({});
    await keepsCluster(deployment, async () => {
      deployment.apply({ peers: 'kubernetes', label: 'shop' });
      await deployment.rolledOut();
    });
  },
};

/** The faults and changes from which the random scenario chooses. */
const STEPS: Readonly<Record<string, (deployment: Deployment, worker: PodWorker) => void>> = {
  'delete a pod': (_, worker) => worker.delete(),
  'delete the voters': (deployment) => {
    for (const pod of deployment.voters) deployment.workerOf(pod).delete();
  },
  'evict a pod': (_, worker) => worker.evict(),
  'evict two voters': (deployment) => {
    for (const pod of deployment.chance.sample(deployment.voters, 2)) deployment.workerOf(pod).evict();
  },
  crash: (_, worker) => worker.container?.crash(),
  'start or end a crash loop'(_, worker) {
    worker.isCrashLooping = !worker.isCrashLooping;
    worker.container?.crash();
  },
  stall: ({ chance }, worker) => worker.container?.stall(1000 * chance.between(100, 14_000)),
  scale(deployment) {
    deployment.replicas = deployment.chance.pick([0, 1, 2, 3, 5]);
  },
  deploy(deployment) {
    const { chance } = deployment;
    deployment.strategy = chance.pick([1, 3, 'Recreate']);
    deployment.apply({ shutdown: chance.pick(['close', 'exit', 'hang']), preStopMs: chance.pick([0, 2000]) });
  },
  'cut a machine off': (deployment, { machine }) => deployment.cutOff([machine], deployment.chance.oneIn(2)),
  'cut a machine off from the API': (deployment, { machine }) => void deployment.offline.add(machine),
  mend: (deployment) => deployment.mend(),
  'stop or start the API'({ api }) {
    api.isDown = !api.isDown;
  },
};

export const SCENARIOS: Readonly<Record<string, Scenario<Deployment>>> = {
  'random faults on Kubernetes': {
    mayLoseLocks: true,
    weight: 12,
    async run(deployment) {
      const { chance, context, world, api } = deployment;
      const kinds = chance.sample(Object.entries(STEPS), chance.between(3, 7));
      for (let steps = chance.between(5, 12); steps > 0; steps--) {
        const [name, step] = chance.pick(kinds);
        const [worker] = chance.sample(deployment.workers, 1);
        context.trace.event(world.nowUs, 'step', name, () => `at ${worker?.name}`);
        if (worker === undefined) deployment.replicas = 3;
        else step(deployment, worker);
        await deployment.pass(chance.pick([10, 700, 2500, 7000, 22_000]));
      }
      deployment.mend();
      api.isDown = false;
      // Two pods keep three voters if the third has crashed, so that cluster would not count as healed.
      if (deployment.replicas === 0 || deployment.replicas === 2) deployment.replicas = 3;
      for (const worker of deployment.workers) worker.isCrashLooping = false;
      await recover(deployment);
      if (deployment.template.shutdown !== 'exit') return;
      // These pods may exit before they have handed over, and later scenarios expect a deploy to keep the cluster.
      deployment.apply({ shutdown: 'close' });
      await recover(deployment);
    },
  },

  'full cluster: blue-green deploy and scale-in': {
    async run(deployment) {
      await keepsCluster(deployment, async () => {
        await deployment.scaleTo(deployment.chance.pick([7, 8, 11]));
        deployment.strategy = deployment.replicas;
        deployment.apply();
        await deployment.rolledOut();
        await deployment.scaleTo(3);
        await followSpreadAdvice(deployment);
      });
    },
  },

  'scale to zero and back': {
    mayLoseLocks: true,
    async run(deployment) {
      deployment.replicas = 0;
      await deployment.rolledOut();
      deployment.replicas = deployment.chance.pick([1, 3, 5]);
      await expectGrantsAfterStart(deployment, 30_000);
    },
  },

  Recreate: {
    mayLoseLocks: true,
    async run(deployment) {
      deployment.strategy = 'Recreate';
      deployment.apply();
      await expectGrantsAfterStart(deployment, 30_000);
    },
  },

  'crash loop and undo': {
    instances: 3,
    mayLoseLocks: true,
    async run(deployment) {
      const { workers, api, chance } = deployment;
      for (const worker of workers) STEPS['start or end a crash loop']?.(deployment, worker);
      await deployment.pass(chance.below(10_000));
      deployment.apply();
      await deployment.until('the old pods to end', SLOW_RECOVERY_MS, () =>
        workers.every(({ name }) => api.get(name)?.hasEnded !== false),
      );
      await expectGrantsAfterStart(deployment, 30_000);
    },
  },

  'two of three voters lose their pods': {
    instances: 3,
    mayLoseLocks: true,
    async run(deployment) {
      for (const pod of deployment.chance.sample(deployment.voters, 2)) deployment.workerOf(pod).evict();
      await expectGrantsAfterStart(deployment, 75_000);
    },
  },

  'rolling deploy of an application that exits at once': {
    instances: 3,
    async run(deployment) {
      // Exit without `close()` only if the simulated API server is reliable. Otherwise the pod may learn of its
      // deletion too late to hand over its vote before it exits.
      const shutdown = deployment.api.isReliable ? 'exit' : 'close';
      for (const _ of ['to such pods', 'away from them']) {
        deployment.apply({ shutdown, preStopMs: 3000 });
        await deployment.rolledOut();
      }
    },
    maxGapMs: 1500,
  },

  'one of three machines is cut off': {
    instances: 6,
    async run(deployment) {
      const machine = deployment.chance.pick(MACHINES);
      deployment.cutOff([machine], true);
      await deployment.pass(1000);
      await deployment.expectGrants(deployment.pods.filter(({ domain }) => domain !== machine));
      deployment.mend();
    },
  },

  'the API is down': {
    instances: 3,
    causes: ['stop'],
    maxGapMs: 300,
    async run(deployment) {
      deployment.api.isDown = true;
      await deployment.pass(deployment.chance.pick([15_000, 15_000, 15_000, 120_000]));
      deployment.api.isDown = false;
    },
  },

  'a quorum is cut off, and its pods are still listed': {
    instances: 3,
    mayLoseLocks: true,
    run: (deployment) =>
      keepsCluster(deployment, async () => {
        const { chance, api } = deployment;
        const { cutOff, other } = cutOffQuorum(deployment);
        for (const worker of chance.oneIn(2) ? cutOff : []) worker.delete();
        await allowReplacement(deployment, 35_000);
        await deployment.until('the reason to name the pods', api.isReliable ? 0 : SLOW_RECOVERY_MS, () =>
          cutOff.every(({ name }) => other.reason?.includes(name)),
        );
        deployment.mend();
        deployment.schedulable = MACHINES;
        await recover(deployment);
      }),
  },

  'a quorum is cut off, and its pods are force-deleted': {
    instances: 3,
    mayLoseLocks: true,
    async run(deployment) {
      const { judge } = deployment.context;
      const { cutOff } = cutOffQuorum(deployment);
      const { clusterId } = deployment;
      judge.confirmedUs = deployment.world.nowUs;
      for (const worker of cutOff) worker.forceDelete(SLOW_RECOVERY_MS);
      await deployment.until('a successor', SLOW_RECOVERY_MS, () => deployment.clusterId !== clusterId);
      // The old pods still cannot reach the API server, so they must learn from the new cluster that they were
      // replaced.
      deployment.context.internet.mendAll();
      await deployment.until('the old cluster to stop', 15_000, () =>
        deployment.pods.every(({ leads, volume }) => !leads || volume.record?.cluster.id !== clusterId),
      );
      for (const worker of cutOff) worker.evict();
      judge.confirmedUs = undefined;
      deployment.mend();
      deployment.schedulable = MACHINES;
      await recover(deployment);
    },
  },

  'pods are force-deleted while their kubelets hang': {
    mayLoseLocks: true,
    async run(deployment) {
      const { chance, api } = deployment;
      await deployment.scaleTo(chance.between(1, 3));
      const doomed = chance.sample(deployment.pods, chance.between(1, 3));
      const workers = doomed.map((pod) => deployment.workerOf(pod));
      await deployment.until('open watches', SLOW_RECOVERY_MS, () =>
        workers.every(({ name }) => api.isWatchedBy(name)),
      );
      for (const worker of workers) worker.forceDelete(SLOW_RECOVERY_MS);
      // Another process, which never learns of the deletion, takes the directory over.
      const replaced = doomed.filter(() => chance.oneIn(2));
      for (const pod of replaced) pod.addProcess();
      await deployment.pass(chance.pick([1000, 3000]));
      for (const { thread } of replaced) thread?.owner.close();
      await deployment.until('a grant in a new pod', SLOW_RECOVERY_MS, () =>
        deployment.pods.some((pod) => !doomed.includes(pod) && pod.grants > 0 && pod.state === 'ready'),
      );
      await deployment.pass(3000);
      for (const worker of workers) worker.evict();
      await recover(deployment);
    },
  },

  'the application needs lockd in order to start': {
    instances: 3,
    mayLoseLocks: true,
    async run(deployment) {
      const { chance, api, context } = deployment;
      deployment.strategy = 'Recreate';
      deployment.apply({ startup: chance.pick(['session', 'lock']) });
      await recover(deployment);
      await deployment.heal();
      for (const pod of chance.sample(deployment.voters, 2)) deployment.workerOf(pod).evict();
      await expectGrantsAfterStart(deployment, 75_000);
      expectThat(!api.isReliable || context.counters.all()['start failed'] === undefined, 'no start times out');
      deployment.apply({ startup: undefined });
      await recover(deployment);
    },
  },

  'the voters cannot reach each other for a while': {
    instances: 3,
    mayLoseLocks: true,
    run: (deployment) =>
      keepsCluster(deployment, async () => {
        blockPeerPorts(deployment);
        await deployment.pass(deployment.chance.between(8000, 25_000));
        deployment.context.internet.blockedPeerPorts.clear();
        await recover(deployment);
      }),
  },

  'the votes move while a list of the pods is under way': {
    instances: 3,
    mayLoseLocks: true,
    async run(deployment) {
      const { api, context } = deployment;
      const [first, ...others] = MACHINES as [string, ...string[]];
      deployment.schedulable = [first];
      deployment.apply({ shutdown: 'close' });
      await deployment.scaleTo(3);
      blockPeerPorts(deployment);
      api.delayOf = ({ process }) => {
        if (!isInitializing(deployment.pods.find((pod) => pod.thread?.process === process))) return undefined;
        api.delayOf = undefined;
        return SLOWEST_ANSWER_MS;
      };
      await deployment.until('a replacement to begin', SLOW_RECOVERY_MS, () => api.delayOf === undefined);
      context.internet.blockedPeerPorts.clear();
      deployment.schedulable = others;
      deployment.replicas = 5;
      await deployment.within(SLOWEST_ANSWER_MS, () => {
        const isSettled = context.judge.newest?.configuration.outgoing.length === 0;
        return isSettled && deployment.voters.filter(({ domain }) => domain !== first).length === 2;
      });
      await deployment.pass(200);
      deployment.cutOff([first], false);
      await allowReplacement(deployment, SLOWEST_ANSWER_MS);
      deployment.mend();
      deployment.schedulable = MACHINES;
      await recover(deployment);
    },
  },

  'the label changes': {
    instances: 3,
    causes: ['stop'],
    async run(deployment) {
      deployment.strategy = deployment.chance.pick([1, 3]);
      const { label } = deployment.template;
      deployment.apply({ label: deployment.chance.pick([`${label}-2`, `a-${label}`]), shutdown: 'close' });
      await deployment.rolledOut();
    },
  },
};

export const KUBERNETES_FAULTS: readonly string[] = [...Object.keys(BEGINNINGS), ...Object.keys(SCENARIOS)];

/** Waits until all new pods run. With a reliable API, one of them must then get a lock within `limitMs`. */
async function expectGrantsAfterStart(deployment: Deployment, limitMs: number): Promise<void> {
  const started = (): Pod[] =>
    deployment.workers.flatMap(({ isActive, isRunning, template, container }) =>
      isActive && isRunning && template === deployment.template ? (container ?? []) : [],
    );
  await deployment.until('the pods to start', SLOW_RECOVERY_MS, () => started().length === deployment.replicas);
  const grants = (): number => started().reduce((sum, pod) => sum + pod.grants, 0);
  const before = grants();
  await deployment.until(
    'grants to resume',
    deployment.api.isReliable ? limitMs : SLOW_RECOVERY_MS,
    () => grants() > before,
  );
  await recover(deployment);
}

/** Waits until the rollout has ended, and every pod gets locks. */
async function recover(deployment: Deployment): Promise<void> {
  const { context, witness } = deployment;
  await deployment.rolledOut();
  // Pods still report that they are ready for a moment after the rollout has cost the quorum.
  await deployment.pass(2000);
  await deployment.until('all pods to be in one cluster', SLOW_RECOVERY_MS, () =>
    deployment.pods.every((pod) => pod.isReadyIn(deployment.clusterId)),
  );
  await deployment.expectGrants(deployment.pods);
  // Reconnect the observer client if the pods have created an unrelated cluster, because a client switches by itself
  // only to a successor of its cluster. An unrelated one arises if all pods are lost after a change of the `peers`
  // option or the pod label.
  const families = new Set(context.judge.clusters.map(({ record }) => record.family));
  if (families.size > 1) witness.reconnect();
  deployment.strategy = 1;
}

/** Deletes the pods that the leader's warning names, until each of three pods has a machine of its own. */
async function followSpreadAdvice(deployment: Deployment): Promise<void> {
  const named = (): PodWorker | undefined => {
    const warnings = deployment.pods.find(({ leads }) => leads)?.controller?.report().warnings ?? [];
    return deployment.workers.find(({ name }) => warnings.some((text) => text.includes(`delete pod ${name} `)));
  };
  for (let deleted = 0; new Set(deployment.voters.map(({ domain }) => domain)).size < MACHINES.length; deleted++) {
    expectThat(deleted < 2, 'deleting the pods that the warning names spreads the voters');
    await deployment.until('a warning to name a pod to delete', SLOW_RECOVERY_MS, () => named() !== undefined);
    named()?.delete();
    deployment.context.counters.add('voter moved on advice');
    await deployment.scaleTo(3);
  }
}

/** Gives the pods `beginMs` to start replacing the cluster, then waits until no pod is initializing a new one. */
async function allowReplacement(deployment: Deployment, beginMs: number): Promise<void> {
  await deployment.pass(beginMs);
  await deployment.within(SLOW_RECOVERY_MS, () => !deployment.pods.some(isInitializing));
}

function isInitializing(pod: Pod | undefined): boolean {
  return pod?.controller?.report().pod?.isInitializing === true;
}

async function keepsCluster(deployment: Deployment, during: () => Promise<void>): Promise<void> {
  const { clusterId } = deployment;
  await during();
  if (deployment.clusterId !== clusterId)
    throw new Violation('the cluster is kept', `${deployment.clusterId} has replaced ${clusterId} without need`);
}

/**
 * Picks a voter that is the only one on its machine, and partitions all other machines from it and from the API server.
 * New pods are scheduled on that voter's machine.
 */
function cutOffQuorum(deployment: Deployment): { cutOff: PodWorker[]; other: Pod } {
  const { voters, chance } = deployment;
  const other = chance.pick(voters.filter((pod) => voters.every((each) => each === pod || each.domain !== pod.domain)));
  const machines = MACHINES.filter((machine) => machine !== other.domain);
  deployment.cutOff(machines, true);
  deployment.schedulable = [other.domain as string];
  return { cutOff: voters.filter((pod) => pod !== other).map((pod) => deployment.workerOf(pod)), other };
}

function blockPeerPorts({ pods, context: { internet } }: Deployment): void {
  for (const { host } of pods) {
    internet.blockedPeerPorts.add(host);
    for (const other of pods) if (other.host !== host) internet.reset(host, other.host);
  }
}
