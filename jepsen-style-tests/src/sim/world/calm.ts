import type { SimulationRequest } from '../simulation.ts';

/**
 * Sources of background noise, such as message loss and clock drift, by name. Each function returns a profile's values
 * without that noise.
 */
export type CalmParts<Profile> = Readonly<Record<string, (profile: Profile) => Partial<Profile>>>;

/**
 * Returns the profile without these sources of noise. Unknown names are ignored, because they may belong to another
 * world.
 */
export function calmed<Profile>(profile: Profile, calm: CalmParts<Profile>, parts: readonly string[]): Profile {
  return parts.reduce((calmer, part) => ({ ...calmer, ...calm[part]?.(calmer) }), profile);
}

/** The sources of noise that are active in this profile. */
export function restlessParts<Profile>(profile: Profile, calm: CalmParts<Profile>): string[] {
  return Object.keys(calm).filter((part) => JSON.stringify(calmed(profile, calm, [part])) !== JSON.stringify(profile));
}

/** Returns the profile with the request's limits applied. */
export function limited<Profile extends { readonly clients: number; readonly faults: ReadonlySet<string> }>(
  profile: Profile,
  calm: CalmParts<Profile>,
  { limits = {}, faults }: SimulationRequest,
): Profile {
  const { clients = profile.clients } = limits;
  return {
    ...calmed(profile, calm, limits.calm ?? []),
    clients: Math.min(clients, profile.clients),
    faults: faults === undefined ? profile.faults : new Set(faults),
  };
}
