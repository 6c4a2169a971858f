import type { SimulationRequest } from '../simulation.ts';

/**
 * Sources of background noise, such as message loss and clock drift, by name. Each function returns a profile's values
 * without that noise.
 */
export type NoiseSources<Profile> = Readonly<Record<string, (profile: Profile) => Partial<Profile>>>;

/**
 * Returns a run's parameters with the noise sources `parts` disabled. Unknown names are ignored, because they may
 * belong to another simulation.
 */
export function withoutNoise<Profile>(
  profile: Profile,
  sources: NoiseSources<Profile>,
  parts: readonly string[],
): Profile {
  return parts.reduce((quieter, part) => ({ ...quieter, ...sources[part]?.(quieter) }), profile);
}

/** The sources of noise that are active in this profile. */
export function activeNoise<Profile>(profile: Profile, sources: NoiseSources<Profile>): string[] {
  return Object.keys(sources).filter(
    (part) => JSON.stringify(withoutNoise(profile, sources, [part])) !== JSON.stringify(profile),
  );
}

/** Returns a run's parameters with the request's limits on noise, clients and faults applied. */
export function limited<Profile extends { readonly clients: number; readonly faults: ReadonlySet<string> }>(
  profile: Profile,
  sources: NoiseSources<Profile>,
  { limits = {}, faults }: SimulationRequest,
): Profile {
  const { clients = profile.clients } = limits;
  return {
    ...withoutNoise(profile, sources, limits.calm ?? []),
    clients: Math.min(clients, profile.clients),
    faults: faults === undefined ? profile.faults : new Set(faults),
  };
}
