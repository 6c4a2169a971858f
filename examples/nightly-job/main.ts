// Three machines schedule the same nightly job, and it runs once a night. If the machine that runs it dies in the
// middle, or is paused for too long, another one runs it again.
//
//   node examples/nightly-job/main.ts

import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cluster, startCluster } from '@lockd/example-support/cluster';
import { chapter, check, play, type Started, startProcess, tell } from '@lockd/example-support/processes';
import type { JobEvent, MachineOptions } from './machine.ts';

const MACHINES = ['web-1', 'web-2', 'web-3'];
const NIGHTS = 3;
/** A job duration that leaves time to interrupt the job, even on a busy machine. */
const LONG_JOB_MS = 4000;
const folder = mkdtempSync(join(tmpdir(), 'lockd-nightly-'));
const script = join(import.meta.dirname, 'machine.ts');

/** Runs the machines until `onEvent` returns true. Then shuts them down, and resolves with all their events. */
async function runMachines(
  options: Omit<MachineOptions, 'name'>,
  onEvent: (event: JobEvent, child: ChildProcess) => boolean,
): Promise<JobEvent[]> {
  let isStopping = false;
  const machines: Started<JobEvent>[] = MACHINES.map((name) =>
    startProcess<JobEvent>(script, { name, ...options }, (event, child) => {
      if (event.event === 'started') tell(`${event.night}: ${name} runs the job (token ${event.token})`);
      if (isStopping || !onEvent(event, child)) return;
      isStopping = true;
      for (const machine of machines) machine.child.kill('SIGTERM');
    }),
  );
  return (await Promise.all(machines.map(({ ended }) => ended))).flat();
}

/** A job that is due in five seconds, and then every minute, so that a repeat ends before the next tick. */
function longJob(job: string) {
  return { job, pattern: `${(new Date().getSeconds() + 5) % 60} * * * * *`, jobMs: LONG_JOB_MS };
}

function finishersOf(events: JobEvent[], night: string | undefined): string[] {
  return events.filter((event) => event.event === 'finished' && event.night === night).map(({ name }) => name);
}

async function onceANight(endpoints: string[]) {
  chapter(`1. ${MACHINES.length} machines, ${NIGHTS} nights`);
  const nights = new Set<string>();
  const events = await runMachines(
    { endpoints, job: 'report', pattern: '*/4 * * * * *', jobMs: 200 },
    ({ event, night }) => event === 'finished' && nights.add(night).size === NIGHTS,
  );
  for (const night of nights) check(`${night}: the job ran once`, finishersOf(events, night).length === 1);
}

async function crashInTheMiddle(endpoints: string[]) {
  chapter('2. The machine that runs it dies in the middle');
  let killed: JobEvent | undefined;
  const events = await runMachines({ endpoints, ...longJob('backup') }, (event, child) => {
    if (killed === undefined) {
      killed = event;
      child.kill('SIGKILL');
      tell(`kill -9 ${event.name}: the job is not complete, and the machine that repeats it will warn`);
    }
    return event.event === 'finished';
  });
  const finishers = finishersOf(events, killed?.night);
  check('another machine ran it to the end, once', finishers.length === 1 && finishers[0] !== killed?.name);
}

async function standingStillInTheMiddle(endpoints: string[]) {
  chapter('3. The machine that runs it stands still for longer than its session lives');
  let frozen: (JobEvent & { child: ChildProcess }) | undefined;
  const events = await runMachines({ endpoints, ...longJob('cleanup') }, (event, child) => {
    if (frozen === undefined) {
      frozen = { ...event, child };
      child.kill('SIGSTOP');
      tell(`${event.name} is paused, and will warn of its lost lock when it resumes`);
    }
    if (event.event === 'finished') frozen.child.kill('SIGCONT');
    if (event.event === 'interrupted') tell(`${event.name} resumes, and its signal aborts: ${event.reason}`);
    return event.event === 'interrupted';
  });
  const finishers = finishersOf(events, frozen?.night);
  check('another machine ran it to the end, once', finishers.length === 1 && finishers[0] !== frozen?.name);
}

let cluster: Cluster | undefined;
await play(
  async () => {
    cluster = await startCluster(join(folder, 'cluster'));
    const endpoints = cluster.nodes.map((node) => node.client);
    await onceANight(endpoints);
    await crashInTheMiddle(endpoints);
    await standingStillInTheMiddle(endpoints);
  },
  async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  },
);
