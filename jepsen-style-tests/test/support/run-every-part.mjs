// A preload script (`node --import`). It replaces each `hasWork` condition in a lockd node's main loop with `true`, so
// that every component runs in every turn.
import { register } from 'node:module';
import { isMainThread } from 'node:worker_threads';

const MODULES = ['/lockd/dist/node/turn.js', '/lockd/dist/requests/requests.js', '/raft/dist/node/turn-loop.js'];
/**
 * Matches `part.hasWork` and `part.hasWork(arguments)` in the condition of an `if` or a `while`. Elsewhere it decides
 * whether an idle node takes a turn at all, which does change the trace.
 */
const CONDITION = /(?<=\b(?:if|while) \(.*)[\w.#]+\.hasWork\b(?:\([^()]*\))?/g;

// Node loads this file again in its thread for module hooks.
if (isMainThread) register(import.meta.url);

export async function load(url, context, nextLoad) {
  const loaded = await nextLoad(url, context);
  const module = MODULES.find((path) => url.endsWith(path));
  if (module === undefined) return loaded;
  const original = Buffer.from(loaded.source).toString();
  const source = original.replace(CONDITION, 'true');
  if (source === original) return loaded;
  // The test expects this log line, so it fails if a module is moved or `hasWork` is renamed.
  return { ...loaded, source: `console.log('no part is skipped in ${module}');${source}` };
}
