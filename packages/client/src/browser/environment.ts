import type { EnvironmentSettings } from '../client/target.ts';

/** Returns no settings, because a browser has no environment variables. */
export function settingsOfEnvironment(): EnvironmentSettings {
  return {};
}
