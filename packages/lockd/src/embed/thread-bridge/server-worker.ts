/** The entry point of a server's worker thread. It imports little, because only later imports can use the cache. */
import { withCompileCache } from '../../support/compile-cache.ts';

await withCompileCache(() => import('./worker-main.ts'));
