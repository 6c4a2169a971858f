// The primary of node:cluster, without any code for lockd. It replaces workers that exit.
import cluster from 'node:cluster';
import { fileURLToPath } from 'node:url';

cluster.setupPrimary({ exec: fileURLToPath(new URL('loaded-worker.mjs', import.meta.url)) });
for (let count = 0; count < 3; count++) cluster.fork();
cluster.on('exit', () => cluster.fork());
