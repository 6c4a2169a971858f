import { register } from 'node:module';

// Vitest runs this before each test file, but a process needs the hooks only once.
if (!globalThis.importsTypeScript) register('./typescript-hooks.mjs', import.meta.url);
globalThis.importsTypeScript = true;
