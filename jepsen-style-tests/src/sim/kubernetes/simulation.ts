/**
 * The world `kubernetes` runs `peers: 'kubernetes:SELECTOR'` with the checks of the world `embedded`. It models a
 * Deployment on three machines that deletes pods in a ReplicaSet's order, kubelets that report late, and an API with
 * outages, errors, slow responses and expiring watches. The HTTP client is not simulated: other tests run it against a
 * real API server.
 *
 * The scenarios are in `scenarios.ts`. A cluster must never commit an entry after it was replaced, and a new cluster
 * must not grant a lock while a client holds one from an earlier cluster. The one exception is the scenario that
 * force-deletes pods which are cut off from the API.
 */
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
