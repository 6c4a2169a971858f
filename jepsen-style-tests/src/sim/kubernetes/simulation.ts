import { runOf } from '../embedded/simulation.ts';
import type { Print, SimulationRequest, SimulationResult } from '../simulation.ts';
import { runOnce } from '../world/run.ts';
import { Deployment } from './deployment.ts';
import { BEGINNINGS, SCENARIOS } from './scenarios.ts';

/** Runs embedded instances with `peers: 'kubernetes:…'` against a model of Kubernetes. */
export function simulateKubernetes(request: SimulationRequest, print?: Print): Promise<SimulationResult> {
  // Creating a cluster takes long, so most runs have time for only one scenario.
  const count = request.seed % 4 === 0 ? 2 : 1;
  return runOnce(request, print, { nodes: 3, clients: 1, noise: [] }, (parts) =>
    runOf(request, new Deployment(request.seed, parts), BEGINNINGS, SCENARIOS, count),
  );
}
