import { CLUSTER_RESTORED, LONG_LEASES, OPERATOR_MISTAKE } from './service/named-runs.ts';
import type { Simulate } from './simulation.ts';

/**
 * Runs the simulation that the request names. It is imported on demand, because loading all takes longer than many
 * runs.
 */
export const simulate: Simulate = async (request, print) => {
  if (request.world === 'embedded') {
    const { simulateEmbedded } = await import('./embedded/simulation.ts');
    return simulateEmbedded(request, print);
  }
  if (request.world === 'kubernetes') {
    const { simulateKubernetes } = await import('./kubernetes/simulation.ts');
    return simulateKubernetes(request, print);
  }
  if (request.world === 'lives') {
    const { simulateLives } = await import('./lives/simulation.ts');
    return simulateLives(request, print);
  }
  if (request.world !== 'service') {
    const { simulateRaft } = await import('./raft/simulation.ts');
    return simulateRaft(request, print);
  }
  if (request.faults?.includes(CLUSTER_RESTORED)) {
    const { simulateRestores } = await import('./service/restores/simulation.ts');
    return simulateRestores(request, print);
  }
  if (request.faults?.includes(OPERATOR_MISTAKE)) {
    const { simulateMistakes } = await import('./service/restores/mistake-simulation.ts');
    return simulateMistakes(request, print);
  }
  if (request.faults?.includes(LONG_LEASES)) {
    const { simulateLongLeases } = await import('./service/long-leases.ts');
    return simulateLongLeases(request, print);
  }
  const { simulateService } = await import('./service/simulation.ts');
  return simulateService(request, print);
};
