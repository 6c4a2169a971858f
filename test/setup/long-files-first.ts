import { BaseSequencer, type TestSpecification } from 'vitest/node';

/**
 * Files that run for long, by beginnings of their paths. The first one judges real processes and needs its share of CPU
 * time, so those that mostly wait begin beside it, and those that simulate come later.
 */
const LONG: readonly string[] = [
  'jepsen-style-tests/test/real-run.test.ts',
  'jepsen-style-tests/test/acceptance/copies.slow.test.ts',
  'jepsen-style-tests/test/acceptance/disaster.slow.test.ts',
  'packages/lockd/test/cli/processes.test.ts',
  'jepsen-style-tests/test/sim/planted.slow.test.ts',
  'jepsen-style-tests/test/acceptance/',
  'jepsen-style-tests/test/sim/',
  'packages/lockd/test/embedded/',
  'packages/lockd/test/cli/',
  'packages/raft/test/damage/',
  'packages/lockd/test/peers/links.test.ts',
  'packages/raft/test/driver/',
];

/**
 * Long files begin first, so that none runs alone at the end while other cores rest. Vitest itself knows how long a
 * file takes only where it has run before, so not in a fresh clone.
 */
export class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      const place = LONG.findIndex((path) => moduleId.startsWith(`${this.ctx.config.root}/${path}`));
      return place < 0 ? LONG.length : place;
    };
    // A process that several files share ends when the next file needs its own, so those come last.
    const isIsolated = ({ project }: TestSpecification): number => (project.config.isolate ? 1 : 0);
    const sorted = await super.sort(files);
    return sorted.toSorted((a, b) => rank(a) - rank(b) || isIsolated(a) - isIsolated(b));
  }
}
