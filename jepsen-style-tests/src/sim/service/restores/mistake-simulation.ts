import { Chance } from '@lockd/raft/testing';
import { clientUrlOf } from 'lockd/service';
import type { Print, SimulationRequest, SimulationResult } from '../../simulation.ts';
import { activeNoise, limited } from '../../world/noise.ts';
import { type Run, type RunParts, runOnce } from '../../world/run.ts';
import { OPERATOR_MISTAKE } from '../named-runs.ts';
import { drawServiceProfile, SERVICE_NOISE, type ServiceProfile } from '../profile.ts';
import { HolderClient } from './holder-client.ts';
import type { Machine } from './machine.ts';
import { MISTAKES } from './mistakes.ts';
import { MEMBERS, Site } from './site.ts';

const MISTAKES_PER_RUN = 3;

/**
 * Simulates three machines whose operator makes recovery mistakes, and repairs each by the documented remedy. One
 * client knows all endpoints. Each of the other clients knows one, as behind a load balancer.
 */
export function simulateMistakes(request: SimulationRequest, print?: Print): Promise<SimulationResult> {
  const { seed } = request;
  const drawn = drawServiceProfile(seed, [], MEMBERS.length);
  const usual = { ...drawn, clients: MEMBERS.length + 1, spares: 0, isMixed: false, isUpgrade: false, smallBounds: [] };
  const profile = limited(usual, SERVICE_NOISE, request);
  const noise = activeNoise(profile, SERVICE_NOISE);
  return runOnce(request, print, { ...profile, noise }, (parts) => runOf(seed, parts, profile));
}

function runOf(seed: number, parts: RunParts, profile: ServiceProfile): Run {
  const { world, trace, counters } = parts;
  const chance = Chance.of(seed, 'mistakes');
  const site = new Site(parts, profile, chance.split('site'));
  const { internet, history, machines } = site;
  const all = MEMBERS.map(clientUrlOf);
  const clients = [all, ...all.map((endpoint) => [endpoint])].map(
    (endpoints, position) =>
      new HolderClient(`c${position + 1}`, {
        seed,
        world,
        counters,
        internet,
        history,
        endpoints,
        ttlMs: profile.ttlMs,
      }),
  );
  return {
    injectedFaults: [],
    async chaos() {
      for (const machine of machines) site.start(machine, chance.below(200_000));
      for (const client of clients) client.start();
      for (const [name, mistake] of chance.sample(Object.entries(MISTAKES), MISTAKES_PER_RUN)) {
        await site.repair();
        trace.event(world.nowUs, 'operator', name, undefined, 0);
        await mistake(site, chance.sample(machines, machines.length) as [Machine, Machine, Machine], chance);
        counters.add(`fault: ${OPERATOR_MISTAKE}`);
        counters.add(`mistake: ${name}`);
      }
    },
    conclude: () => site.repair(),
    abandon() {
      for (const client of clients) client.finish();
      site.leave();
    },
  };
}
