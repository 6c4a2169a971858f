/** The entry point of the `lockd` command. It imports little, because only later imports can use the cache. */
import { withCompileCache } from '../support/compile-cache.ts';

await withCompileCache(() => import('./process.ts'));
