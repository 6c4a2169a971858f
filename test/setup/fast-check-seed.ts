import * as fc from 'fast-check';

// Every property test uses the seed that vitest.config.ts has chosen and printed.
fc.configureGlobal({ ...fc.readConfigureGlobal(), seed: Number(process.env['FC_SEED']) });
