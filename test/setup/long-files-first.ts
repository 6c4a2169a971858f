import { BaseSequencer, type TestSpecification } from 'vitest/node';

/**
 * Path prefixes of the longest test files, in starting order. Files that test real processes start first, so that the
 * CPU-heavy simulations do not starve them.
 */
const LONG: readonly string[] = [
  'jepsen-style-tests/test/real-run.slow.test.ts',
  'packages/lockd/test/embed/kubernetes/api-server.slow.test.ts',
  'packages/lockd/test/embed/deploy.slow.test.ts',
  'packages/lockd/test/redis/libraries.slow.test.ts',
  'packages/client/test/fencing/libraries.slow.test.ts',
  'test/distribution/frameworks.test.ts',
  'test/distribution/installs.test.mjs',
  'test/distribution/reproducible.test.mjs',
  'test/distribution/three-machines.test.mjs',
  'test/distribution/busy-process.test.mjs',
  'test/distribution/replaced-package.test.mjs',
  'jepsen-style-tests/test/acceptance/copies.slow.test.ts',
  'jepsen-style-tests/test/acceptance/disaster.slow.test.ts',
  'packages/lockd/test/cli/processes.slow.test.ts',
  'jepsen-style-tests/test/sim/embedded.slow.test.ts',
  'jepsen-style-tests/test/sim/planted.slow.test.ts',
  'packages/raft/',
  'jepsen-style-tests/test/acceptance/',
  'jepsen-style-tests/test/sim/',
  'packages/lockd/test/cluster/stored-data.test.ts',
  'packages/lockd/test/embed/app-thread/default-directory.test.ts',
  'packages/lockd/test/embed/thread-bridge/',
  'packages/lockd/test/cli/',
  'packages/lockd/test/peers/links.test.ts',
];

/**
 * Starts slow files first, so that none runs alone at the end while other cores are idle. Vitest does this itself only
 * with timings from an earlier run, which a fresh clone lacks.
 */
export class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      const place = LONG.findIndex((path) => moduleId.startsWith(`${this.ctx.config.root}/${path}`));
      return place < 0 ? LONG.length : place;
    };
    // Isolated files run last, because each of them ends the worker process that the other files share.
    const isIsolated = ({ project }: TestSpecification): number => (project.config.isolate ? 1 : 0);
    const sorted = await super.sort(files);
    return sorted.toSorted((a, b) => isIsolated(a) - isIsolated(b) || rank(a) - rank(b));
  }
}
