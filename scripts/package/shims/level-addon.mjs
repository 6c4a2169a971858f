// `#level-addon` in a published package: see packages/raft/src/log/level-addon.ts. `?copy` gives it a loader of its
// own, because one that is shared with classic-level would become a file of its own.
import { prebuilds } from '#prebuilds?copy';
import { loadBinding } from './level-binding.mjs?copy';

/** Loads only the addon. Unlike an import, a call that has failed can be repeated. */
export async function loadAddon() {
  loadBinding(prebuilds);
}

export function levelUrl() {
  // Without the variable, an application's bundler would copy the file as an asset, without the chunks that it imports.
  const here = import.meta.url;
  return new URL('./level.js', here).href;
}
