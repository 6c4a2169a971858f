import { join } from 'node:path';
import { reservePorts, runCli, until } from '@lockd/testkit';
import { type Application, bundleLibrary, DEADLINE_MS, type Gap, withApplication } from '../embedded/application.ts';
import { Fleet, type Instance, type Role } from '../embedded/fleet.ts';
import { hasPm2, Pm2 } from '../embedded/pm2.ts';
import { pause } from '../processes/children.ts';
import { formatCount, formatNumber } from '../report/format.ts';
import { ABSENT, type Findings, type Table } from '../report/report.ts';
import type { LockdStatus } from '../systems/lockd-system.ts';
import type { Context } from './context.ts';

export interface EmbeddedGapsOptions {
  /** Whether to run only one deploy of each kind. */
  readonly short?: boolean;
  /** Runs only the measurements whose name contains one of these strings. */
  readonly only?: readonly string[];
}

const DEPLOYS = 20;

interface Measured extends Gap {
  /** The time from killing an instance until the cluster has three running voters again. */
  readonly threeVotersMs?: number;
}

interface Event {
  readonly name: string;
  readonly targetMs: number;
  readonly needsPm2?: true;
  readonly run: (application: Application) => Promise<Measured>;
}

type Row = Pick<Event, 'name' | 'targetMs'> & Measured;

/**
 * Measures gaps between grants while embedded instances are deployed, scaled and killed under load. Rejects if a
 * guarantee is violated. A long gap is only reported.
 */
export async function runEmbeddedGaps(context: Context, { short, only }: EmbeddedGapsOptions): Promise<Findings> {
  const isChosen = (name: string): boolean => only?.some((text) => name.includes(text)) ?? true;
  const chosen = eventsOf(short === true ? 1 : DEPLOYS).filter(({ name }) => isChosen(name));
  const events = hasPm2() ? chosen : chosen.filter(({ needsPm2 }) => needsPm2 !== true);
  const notes = events.length < chosen.length ? ['PM2 left out: `pm2` is not on the PATH (npm install -g pm2)'] : [];
  const library = await bundleLibrary();
  const rows: Row[] = [];
  for (const { name, targetMs, run } of events) {
    const measured = await withApplication(context.scratch, library, run);
    context.log(`${name}: ${formatCount(measured.longestMs)} ms without a grant`);
    rows.push({ name, targetMs, ...measured });
  }
  const tables = rows.length === 0 ? [] : [gapTable(rows)];
  return { title: 'Embedded instances', systems: [], tables, charts: [], notes, data: { gaps: rows } };
}

function eventsOf(deploys: number): readonly Event[] {
  const deploy = (hasSurge: boolean): Event => ({
    name: `rolling deploy ${hasSurge ? 'with' : 'without'} surge, ${deploys} in a row`,
    targetMs: 300,
    run: onFleet(3, async (fleet) => {
      for (let replaced = 0; replaced < 3 * deploys; replaced++) {
        if (hasSurge) await fleet.add(1);
        await fleet.stop(fleet.instances.slice(0, 1));
        if (!hasSurge) await fleet.add(1);
      }
    }),
  });
  const kill = (role: Role): Event => ({
    name: `kill -9 among four: ${role}`,
    targetMs: 1500,
    async run(application) {
      let threeVotersMs = 0;
      const gap = await onFleet(4, async (fleet) => {
        const [victim] = await fleet.withRole(role);
        await fleet.kill(victim as Instance);
        const killedMs = performance.now();
        await fleet.threeVoters();
        threeVotersMs = performance.now() - killedMs;
      })(application);
      return { ...gap, threeVotersMs };
    },
  });
  return [
    deploy(true),
    deploy(false),
    {
      name: `rolling restart with minVoters: 3, ${deploys} in a row`,
      targetMs: 300,
      run: onFleet(
        3,
        async (fleet) => {
          for (let restarted = 0; restarted < 3 * deploys; restarted++)
            await fleet.restart(fleet.instances[0] as Instance);
        },
        3,
      ),
    },
    {
      name: 'scale 3 → 12 → 3, stopping all voters',
      targetMs: 500,
      run: onFleet(3, async (fleet) => {
        await fleet.add(9);
        const voters = await fleet.withRole('leader', 'follower');
        // Stop the newest instances, as Kubernetes does when it scales down.
        const others = fleet.instances.filter((instance) => !voters.includes(instance)).slice(3);
        await fleet.stop([...voters, ...others]);
        await fleet.threeVoters();
      }),
    },
    {
      name: 'scale 3 → 1 → 3',
      targetMs: 500,
      run: onFleet(3, async (fleet) => {
        const [staying] = await fleet.withRole('follower');
        await fleet.stop(fleet.instances.filter((instance) => instance !== staying));
        await fleet.add(2);
        await fleet.threeVoters();
      }),
    },
    ...(['leader', 'follower', 'learner'] as const).map(kill),
    underPm2('reload of 3 processes', (pm2) => pm2.reload()),
    underPm2('scale 3 → 6 → 2', (pm2) => pm2.scale(6).then(() => pm2.scale(2))),
    underPm2('kill -9 of the host process', (_, killHost) => killHost()),
  ];
}

function onFleet(instances: number, event: (fleet: Fleet) => Promise<void>, minVoters?: number): Event['run'] {
  return async (application) => {
    const fleet = new Fleet(application, true, minVoters);
    try {
      await fleet.create(instances);
      return await application.measure(fleet.startClient(true), () => event(fleet));
    } finally {
      await fleet.close();
    }
  };
}

/**
 * Defines a measurement in which PM2 runs the application. `event` must end the process that hosts the lockd node. One
 * more process runs outside PM2 to hold a lock throughout, and may take over the node.
 */
function underPm2(name: string, event: (pm2: Pm2, killHost: () => Promise<void>) => Promise<void>): Event {
  async function run(application: Application): Promise<Gap> {
    const port = await reservePorts(1);
    const dataDir = join(application.directory, 'data');
    const settings = { isEmbedded: true, isLoaded: true, port, dataDir };
    const pm2 = new Pm2();
    try {
      // Start one process first, so that it hosts the node. PM2 stops that process first when it scales down.
      await pm2.start(1, application.environmentOf({ ...settings, isWitness: false }));
      await pm2.scale(3);
      const host = await hostOf(port, dataDir);
      const witness = application.start({ ...settings, isWitness: true });
      return await application.measure(witness, async () => {
        await event(pm2, () => application.kill(host));
        // Wait before running `lockd status`, which would take CPU time from the process that takes over the node.
        await pause(1500);
        if ((await hostOf(port, dataDir)) === host) throw new Error(`${name} has not ended the host process`);
      });
    } finally {
      pm2.close();
    }
  }
  return { name: `PM2: ${name}`, targetMs: 1500, needsPm2: true, run };
}

/** Returns the PID of the process that currently hosts the lockd node, in the `peers: 'this-machine'` mode. */
async function hostOf(port: number, dataDir: string): Promise<number> {
  const args = ['status', '--peers', 'this-machine', '--port', String(port), '--data-dir', dataDir, '-o', 'json'];
  // `lockd status` fails while another process is taking over the node, so it is retried.
  const look = async (): Promise<number | undefined> => {
    const { code, stdout } = await runCli(args, process.env, { timeoutMs: DEADLINE_MS });
    return code === 0 ? (JSON.parse(stdout) as LockdStatus).nodes[0]?.pid : undefined;
  };
  return await until('lockd status', look, DEADLINE_MS, 500);
}

function gapTable(rows: readonly Row[]): Table {
  const missed = rows.filter(({ longestMs, targetMs }) => longestMs > targetMs).map(({ name }) => name);
  return {
    title: 'Longest gap in grants',
    columns: ['event', 'longest gap ms', 'target ms', 'three voters after s', 'grants'],
    rows: rows.map(({ name, longestMs, targetMs, threeVotersMs, grants }) => [
      name,
      formatCount(longestMs),
      formatCount(targetMs),
      threeVotersMs === undefined ? ABSENT : formatNumber(threeVotersMs / 1000, 2),
      formatCount(grants),
    ]),
    notes: [
      'Every process takes a lock of its own and one that all compete for, each with a pause of 20 ms between cycles. The gap is the longest time between two grants of any one name, so one stalled process is enough. A process stops using the shared name before it is killed.',
      `The target is the longest gap that lockd aims for. It is no guarantee, and a miss does not fail the run. Missed: ${missed.join('; ') || 'none'}.`,
      'One more client held a lock throughout each event, and kept it. No two holders overlapped, and every fencing token was higher than the one before.',
      "Every instance starts with a new address and an empty data directory, except in the rolling restart, which keeps both. A deploy replaces three, and waits for `cluster.settled()` and `close()`. Under PM2, `peers` is `'this-machine'`.",
      'All processes share this machine, so those that start compete with the voters for its cores. They load the bundle that users install.',
    ],
  };
}
