/**
 * `#level-addon`: finds LevelDB where it is an installed package. The published packages contain it, and resolve
 * this module to scripts/package/shims/level-addon.mjs.
 */

/** Loads the native addon in this thread. */
export async function loadAddon(): Promise<void> {
  await import('level');
}

/** The URL of a module that exports `Level`, for another process. */
export function levelUrl(): string {
  return import.meta.resolve('level');
}
