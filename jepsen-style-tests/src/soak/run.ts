/**
 * Each process calls `embed()` with `onCrash: 'release'`, and uses locks, a semaphore, an election, `once`, two short
 * schedules, a hand-written loop of `once` items that outlasts every drain, and a schedule that runs a batch of 45
 * items with `each`. That batch takes about 14 s and outlasts its interval on purpose, so one is nearly always running.
 * The faults include deploys, an orderly stop of all, a wiped disk, and full thread pools, which must cost no session.
 * The checks in this folder stream the processes' shared `journal.ndjson`, so memory does not limit a run.
 *
 * These checks fail for overlapping locks, for a job, tick or item that is lost or repeated without a report, for a
 * message that no fault explains, and for a slow recovery. In runs of two hours or more, they also fail if an
 * undisturbed process grows by 5% in the second half.
 *
 * Unless `--faults` omits it, the first fault is `restart-batch`. It stops the process that runs the batch with
 * SIGTERM, and waits for the next batch. The run is then inconclusive unless the journal shows a batch that was
 * continued after an orderly stop.
 *
 * The session TTL is the SDK's default. `--ttl 5000` fits more faults into a run, but needs spare CPU time: a takeover
 * that lasts two thirds of the TTL loses sessions, which fails a deploy. The output notes a high load.
 */
import { writeFile } from 'node:fs/promises';
import { availableParallelism, loadavg } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '@lockd/testkit';
import type { Verdict } from '../checker/verdict.ts';
import { monotonicNs, sleep } from '../clock.ts';
import type { JepsenOptions } from '../jepsen/options.ts';
import { PLANTED_IN_NODES } from '../jepsen/planted-bugs.ts';
import { commandOf, directoryOf } from '../jepsen/run.ts';
import type { FaultContext, FaultRecord } from '../nemesis/fault.ts';
import { chooseFaults, runNemesis } from '../nemesis/nemesis.ts';
import type { ReportInput } from '../report/report.ts';
import { causesOf, RESTART_BATCH, SETUP_FAULTS, type Setup } from './faults.ts';
import { checkMemory, memoryNotes } from './memory-check.ts';
import { Site } from './site.ts';

/**
 * From this length on, a second cluster runs without faults, because restarts hide the growth of memory. Such a run
 * needs a quiet machine: it fails if a failover takes too long.
 */
const LONG_SECONDS = 300;
/** Memory levels off within the first hour, so only a run of two can judge its growth. */
const MEMORY_FROM_SECONDS = 7200;
/** With `--faults all`, one more kind of fault must have worked for each such period. */
const SECONDS_PER_KIND = 60;
const OVERTIME_MS = 600_000;
/** Half of an election timeout. */
const STALL_MS = 250;

export interface SoakResult extends ReportInput {
  readonly directory: string;
  readonly summary: readonly string[];
}

type Print = (line: string) => void;

/** Runs applications that embed lockd under faults. When the promise settles, all started processes have ended. */
export async function runSoak(options: JepsenOptions, setup: Setup, print: Print): Promise<SoakResult> {
  const directory = directoryOf(options);
  const startNs = monotonicNs();
  const progress: Print = (line) => print(`${((monotonicNs() - startNs) / 1e9).toFixed(0).padStart(4)} s  ${line}`);
  const site = await Site.create(options, directory);
  const isLong = options.seconds >= LONG_SECONDS && options.faults.join() !== 'none';
  const undisturbed = isLong ? await Site.create(options, join(directory, 'undisturbed')) : undefined;
  const sites = undisturbed === undefined ? [site] : [site, undisturbed];
  const ended = new AbortController();
  const watching = watchMachine(sites, directory, ended.signal);
  let injected: Injected;
  try {
    for (const each of sites) await each.start();
    progress(`${options.nodes} applications run`);
    injected = await injectFaults(site, options, setup, progress);
    await undisturbed?.recover('the run');
  } finally {
    await Promise.all(sites.map((each) => each.stop()));
    ended.abort();
    await watching;
  }
  const endNs = monotonicNs();

  const { grants, ticks, batches, lines, messages, ...own } = await site.judge(startNs, options.ttlMs);
  const other = await undisturbed?.judge(startNs, options.ttlMs);
  const verdicts = [
    ...own.verdicts,
    ...(other?.verdicts ?? []).map((verdict) => ({ ...verdict, check: `undisturbed: ${verdict.check}` })),
    ...(options.seconds >= MEMORY_FROM_SECONDS ? [checkMemory((other ?? own).samples)] : []),
  ];
  // A run may have no message to explain.
  const isLacking = ({ check, outcome }: Verdict): boolean =>
    outcome === 'undecided' || (isLong && outcome === 'nothing' && !check.endsWith('messages explained'));
  const needsHandover = injected.faults.some(({ kind }) => kind === RESTART_BATCH.kind);
  const missing = [
    ...injected.missing,
    ...(needsHandover && batches.handedOver === 0 ? ['no batch was continued after an orderly stop'] : []),
    ...verdicts.filter(isLacking).map(({ check, summary }) => `${check}: ${summary}`),
  ];
  const resources = [
    { title: 'Resources', samples: own.samples },
    ...(other === undefined ? [] : [{ title: 'Resources of the undisturbed cluster', samples: other.samples }]),
  ];
  const totals = [
    [grants, 'grants'],
    [ticks.finished, 'ticks finished'],
    [ticks.restarted, 'ticks restarted'],
    [ticks.failed, 'ticks failed'],
    [ticks.skipped, 'ticks reported as skipped'],
    [ticks.silent, 'ticks dropped in gaps of less than a minute'],
    [batches.finished, 'batches finished'],
    [batches.handedOver, 'batches continued after an orderly stop'],
    [batches.repeatedItems, 'items repeated'],
  ] as const;
  return {
    ...injected,
    options,
    command: commandOf(options),
    directory,
    verdicts,
    missing,
    collector: { lines, operationCount: grants, errors: messages },
    applications: { totals, resources },
    events: site.cluster.events,
    startNs,
    endNs,
    summary: [
      totals.map((total) => total.join(' ')).join(', '),
      ...resources.flatMap(({ title, samples }) => [`${title}:`, ...memoryNotes(samples).map((note) => `  ${note}`)]),
    ],
    exitCode: verdicts.some(({ outcome }) => outcome === 'fail') ? 1 : missing.length > 0 ? 2 : 0,
  };
}

type Injected = Pick<ReportInput, 'faults' | 'skipped' | 'missing'>;

async function injectFaults(site: Site, options: JepsenOptions, setup: Setup, print: Print): Promise<Injected> {
  const ending = new AbortController();
  const { signal } = ending;
  const context: FaultContext = {
    cluster: site.cluster,
    ttlMs: options.ttlMs,
    signal,
    // There are no separate clients.
    victims: () => [],
    holderAtWork: () => Promise.resolve(undefined),
    writesByOthers: () => 0,
    isAtWork: () => false,
    hasFakeClocks: false,
    packets: 'applications run on loopback',
    smallVolume: undefined,
  };
  const chosen = chooseFaults(options.faults, true, SETUP_FAULTS[setup]);
  const skipped = chosen.flatMap((fault) => {
    const why = fault.unavailable?.(context);
    return why === undefined ? [] : [{ kind: fault.kind, why }];
  });
  for (const { kind, why } of skipped) print(`${kind} is skipped: ${why}`);
  const faults = chosen.filter(({ kind }) => !skipped.some((skip) => skip.kind === kind));
  const records: FaultRecord[] = [];
  const untried = new Set(faults.map(({ kind }) => kind));
  const needed = options.faults.includes('all') ? Math.ceil(options.seconds / SECONDS_PER_KIND) : Infinity;
  const isEnough = (): boolean => untried.size === 0 || faults.length - untried.size >= needed;
  const nemesis = runNemesis({
    context,
    faults,
    opening: [RESTART_BATCH.kind],
    seed: options.seed,
    // Otherwise the aftermath of an outage would explain what goes wrong in a deploy.
    prepare: (fault) => sleep(causesOf(fault).includes('outage') ? 0 : options.ttlMs, signal),
    onBegin: (fault) => site.journal({ type: 'fault', causes: causesOf(fault) }),
    onFault: (record) => {
      records.push(record);
      if (record.worked) untried.delete(record.kind);
      const { kind, target, worked, evidence } = record;
      print(`${kind} on ${target}${worked ? '' : ' did not work'}: ${evidence}${loadNote()}`);
      if (record.hasStalled === true && options.seconds >= LONG_SECONDS)
        site.trouble(`the cluster stalled during ${kind} on ${target}: ${evidence}`);
    },
    recover: async ({ kind }) => {
      if (!(await site.recover(kind))) ending.abort();
    },
    onOver: () => {},
    onTrouble: (text) => site.trouble(text),
  }).catch((error: unknown) => site.trouble(String(error)));
  await sleep(options.seconds * 1000, signal);
  await waitFor(isEnough, OVERTIME_MS, 100, signal);
  // It takes a varying time until the journal proves a planted bug, and a side effect may fail another check first.
  const planted = PLANTED_IN_NODES.find(({ name }) => name === options.planted);
  const hasFailed = async (): Promise<boolean> =>
    (await site.judge(0, options.ttlMs)).verdicts.some(
      ({ check, outcome }) => check === planted?.check && outcome === 'fail',
    );
  if (planted !== undefined) await waitFor(hasFailed, OVERTIME_MS, 2000, signal);
  ending.abort();
  await nemesis;
  if (faults.length === 0 && options.planted === undefined) await site.recover('the run');
  return { faults: records, skipped, missing: isEnough() ? [] : [`no effective ${[...untried].join(', ')}`] };
}

/** A high load can stretch a takeover beyond the TTL. It explains no message, or a busy machine would pass every run. */
function loadNote(): string {
  const [load = 0] = loadavg();
  const cores = availableParallelism();
  return load > 2 * cores ? ` (load ${load.toFixed(0)} on ${cores} cores)` : '';
}

/** Records when the machine itself or its disk stalls, which is a fault that nobody injected. */
async function watchMachine(sites: readonly Site[], directory: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const sinceNs = monotonicNs();
    await sleep(STALL_MS / 2, signal);
    await writeFile(join(directory, 'disk-probe'), 'x', { flush: true });
    const isStalled = monotonicNs() - sinceNs > 1.5 * STALL_MS * 1e6;
    if (isStalled) for (const { journal } of sites) journal({ type: 'overload', sinceNs });
  }
}
