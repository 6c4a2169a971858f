import type { PlantedBug } from '../planted-bug.ts';

const KEEPER = 'lockd/dist/cluster/level-keeper';

/** Bugs in clusters whose members run different lockd versions. */
export const LEVELS_BUGS: readonly PlantedBug[] = [
  {
    name: 'level-beyond-a-member',
    what: 'a leader raises the cluster level although one member cannot read what follows',
    edits: [
      {
        module: KEEPER,
        find: 'this.blocker() === undefined && this.#isTime() &&',
        replace: 'this.#isTime() &&',
      },
      {
        module: KEEPER,
        find: 'return Math.min(...this.#members().map(({ version }) => version?.level ?? LATEST_LEVEL));',
        replace: 'return LATEST_LEVEL;',
      },
      { module: KEEPER, find: 'return Math.max(table.level, driver.formatInUse());', replace: 'return table.level;' },
    ],
    shownBy: { world: 'service', seed: 35, faults: ['node restarted'] },
  },
];
