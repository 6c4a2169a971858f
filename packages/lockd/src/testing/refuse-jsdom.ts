// Imported first, because other modules would fail to load with a bare ReferenceError.
import { hasSetImmediate, NEEDS_NODE_ENVIRONMENT } from '../support/clock.ts';

if (!hasSetImmediate() || typeof TextEncoder === 'undefined') throw new Error(NEEDS_NODE_ENVIRONMENT);
