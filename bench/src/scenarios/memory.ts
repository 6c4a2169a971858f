/** Measures the resident memory of idle processes that use lockd, beside a process that only runs Node.js. */
import { join } from 'node:path';
import { reservePorts } from '@lockd/testkit';
import { bundleLibrary, withApplication } from '../embedded/application.ts';
import { Fleet, type Role } from '../embedded/fleet.ts';
import { readProcessUsage } from '../measure/process-cpu.ts';
import { median } from '../measure/statistics.ts';
import { type Child, pause, startChild } from '../processes/children.ts';
import { formatCount } from '../report/format.ts';
import type { Findings } from '../report/report.ts';
import type { Context } from './context.ts';
import { withCleanups } from './paired.ts';

export interface MemoryOptions {
  /** The seconds between the start of the last process and the measurement. */
  readonly rest: number;
}

const BARE = 'Node.js alone';

export async function runMemory({ scratch }: Context, { rest }: MemoryOptions): Promise<Findings> {
  const mebibytes = await withApplication(scratch, await bundleLibrary(), (application) =>
    withCleanups(async (cleanups) => {
      const ready = (child: Child): Promise<Child> => application.ready(child).then(() => child);
      const fleet = new Fleet(application, false);
      cleanups.push(() => fleet.close());
      // Ten instances are members, so the eleventh runs no node.
      await fleet.create(10);
      await fleet.add(1);
      const sdk = await ready(fleet.startClient(false));
      const place = { port: await reservePorts(1), dataDir: scratch.make('this-machine') };
      const onThisMachine = { ...place, isEmbedded: true, isLoaded: false, isWitness: false };
      const host = await ready(application.start(onThisMachine));
      const guest = await ready(application.start(onThisMachine));
      const logFile = join(application.directory, 'bare.log');
      const bare = startChild(process.execPath, ['--eval', 'setInterval(() => {}, 3_600_000)'], { logFile });
      cleanups.push(async () => void (await bare.stop()));
      await pause(rest * 1000);
      const withRole = async (role: Role): Promise<Child[]> => (await fleet.withRole(role)).map(({ child }) => child);
      return {
        [BARE]: residentMebibytes([bare]),
        'connect()': residentMebibytes([sdk]),
        "'this-machine', a guest": residentMebibytes([guest]),
        "'this-machine', the host": residentMebibytes([host]),
        'an instance without a node': residentMebibytes(await withRole('no node')),
        'a learner': residentMebibytes(await withRole('learner')),
        'a follower': residentMebibytes(await withRole('follower')),
        'the leader of ten': residentMebibytes(await withRole('leader')),
      };
    }),
  );
  const table = {
    title: 'Resident memory',
    columns: ['process', 'MiB', `MiB more than ${BARE}`],
    rows: Object.entries(mebibytes).map(([name, own]) => [name, formatCount(own), formatCount(own - mebibytes[BARE])]),
    notes: [
      `Whole processes with one session each, measured after ${rest} s of rest. They load the bundle that users install. The host runs the node of its machine, and a guest connects to it. The last four rows are from one fleet of eleven instances.`,
    ],
  };
  return { title: 'Memory of an idle process', systems: [], tables: [table], charts: [], notes: [], data: mebibytes };
}

function residentMebibytes(children: readonly Child[]): number {
  return Math.round(median(children.map(({ pid }) => readProcessUsage(pid)?.rssBytes ?? Number.NaN)) / 2 ** 20);
}
