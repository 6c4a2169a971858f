import { registerHooks } from 'node:module';
import { load } from './typescript-hooks.mjs';

// Vitest runs this before each test file, but a process needs the hooks only once.
if (!globalThis.importsTypeScript) registerHooks({ load });
globalThis.importsTypeScript = true;
