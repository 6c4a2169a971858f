import type { InitializeHook, LoadHook } from 'node:module';
import { applyEdits } from './edit.ts';
import type { PlantedBug } from './planted-bug.ts';

type Planted = Pick<PlantedBug, 'edits'>;

let planted: Planted | undefined;

/** Receives the bug to inject. Node calls this in the thread that runs module hooks. */
export const initialize: InitializeHook<{ readonly bug: Planted }> = ({ bug }) => {
  planted = bug;
};

export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context);
  const edits = planted?.edits.filter(({ module }) => url.endsWith(`/${module}.js`)) ?? [];
  if (edits.length === 0 || loaded.source === undefined) return loaded;
  return { ...loaded, source: applyEdits(Buffer.from(loaded.source as Uint8Array).toString(), edits) };
};
