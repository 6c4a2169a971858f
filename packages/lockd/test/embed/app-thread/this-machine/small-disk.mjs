// A preload that reports the number of MiB in the file FREE_MIB_FILE as the free space of every device.
import fs from 'node:fs';
import { preloadInThreads } from '../../preload-in-threads.mjs';

fs.promises.statfs = async () => ({ bsize: 2 ** 20, bavail: Number(fs.readFileSync(process.env.FREE_MIB_FILE)) });
preloadInThreads(import.meta.url);
