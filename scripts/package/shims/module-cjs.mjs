// `import.meta.url` in the CommonJS bundle. It points into the `esm` folder, because worker threads and child processes
// always run ES modules.
import { pathToFileURL } from 'node:url';

export const moduleUrl = new URL('../esm/all.cjs', pathToFileURL(__filename)).href;
