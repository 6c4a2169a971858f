// Imported first, because other modules would fail to load with a bare ReferenceError.
import { hasSetImmediate, NEEDS_NODE_ENVIRONMENT } from '../support/fake-timers.ts';

if (!hasSetImmediate(globalThis) || typeof TextEncoder === 'undefined') throw new Error(NEEDS_NODE_ENVIRONMENT);
