// `npm run setup` and `npm run build`: installs and builds what has changed.
import { build, install } from './lib/setup.mjs';

process.exitCode = (await install()) || (await build());
