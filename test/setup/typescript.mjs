import module from 'node:module';
import { load } from './typescript-hooks.mjs';

// Vitest runs this before each test file, but a process needs the hooks only once.
if (!globalThis.importsTypeScript) {
  // Node 26 deprecates `register`, and Node 20 has no `registerHooks`.
  if (module.registerHooks) module.registerHooks({ load });
  else module.register('./typescript-hooks.mjs', import.meta.url);
}
globalThis.importsTypeScript = true;
