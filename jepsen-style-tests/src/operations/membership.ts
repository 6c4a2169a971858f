import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { waitFor } from '@lockd/testkit';
import { monotonicNs, sleep } from '../clock.ts';
import type { Random } from '../random.ts';
import { LockLoad } from './lock-load.ts';
import { lockd, lockdOrThrow } from './lockd-cli.ts';
import { NodeSet } from './node-set.ts';
import { Probe } from './probe.ts';

/** The target for the longest pause in grants during a planned membership change or restart. */
const PAUSE_AIM_MS = 300;

interface StepRow {
  readonly what: string;
  readonly isGraceful: boolean;
  readonly tookMs: number;
  readonly gapMs: number;
  readonly operationMs: number;
  /**
   * Possible causes of a pause. For the nodes: the longest delay of an event loop, the longest wait for a processor (in
   * a quarter of a second) and the longest write. `clientsMs`: the longest delay of the clients' event loop.
   */
  readonly delayMs: number;
  readonly waitedMs: number;
  readonly writeMs: number;
  readonly clientsMs: number;
}

/**
 * Tests changes of members with five real nodes under load. It adds and promotes a learner, removes the leader,
 * replaces a node whose disk was wiped, and restarts all nodes one after the other. Resolves to true if nothing that
 * was acknowledged is lost.
 */
export async function runMembership(
  directory: string,
  random: Random,
  print: (line: string) => void,
): Promise<boolean> {
  const probe = new Probe(join(directory, 'probes'));
  const set = await NodeSet.found(directory, 5, random);
  const load = await LockLoad.start(set.endpoints);
  const clients = monitorEventLoopDelay({ resolution: 2 });
  clients.enable();
  const rows: StepRow[] = [];
  const problems: string[] = [];
  const step = async (what: string, isGraceful: boolean, act: () => Promise<void>): Promise<void> => {
    await sleep(1000);
    load.lap();
    clients.reset();
    const startNs = monotonicNs();
    await act();
    const tookMs = (monotonicNs() - startNs) / 1e6;
    await sleep(300);
    const lap = load.lap();
    const clientsMs = clients.max / 1e6;
    // Wait for the nodes' next measurement report, which they write four times a second.
    await sleep(300);
    const lines = probe.since(startNs);
    const row: StepRow = {
      what,
      isGraceful,
      tookMs,
      ...lap,
      delayMs: Math.max(0, ...lines.map((line) => line.longestDelayMs)),
      waitedMs: Math.max(0, ...lines.map((line) => line.waitedMs)),
      writeMs: Math.max(0, ...lines.map((line) => line.longestWriteMs)),
      clientsMs,
    };
    rows.push(row);
    print(`${what}: ${Math.round(tookMs)} ms; longest time without a grant ${Math.round(row.gapMs)} ms`);
  };
  try {
    await step('nothing (for comparison)', true, () => sleep(3000));
    const n6 = await set.define('n6');
    await step('add a learner', true, async () => {
      await lockdOrThrow('member', 'add', 'n6', '--peer', `127.0.0.1:${n6.spec.peerPort}`, ...set.flags);
    });
    await step('start it, and let it catch up', true, async () => {
      await n6.start();
      const isLearner = await waitFor(async () => (await set.statusOf('n6'))?.role === 'learner', 20_000);
      if (isLearner !== true) problems.push('n6 did not become a learner');
    });
    await step('promote it', true, async () => {
      await lockdOrThrow('member', 'promote', 'n6', '--wait', ...set.flags);
    });
    const former = await set.leader();
    await step(`remove the leader (${former})`, true, async () => {
      await lockdOrThrow('member', 'remove', former, ...set.flags);
    });
    const removed = await waitFor(async () => (await set.statusOf(former))?.role === 'removed', 10_000);
    if (removed !== true)
      problems.push(`${former} does not report that it was removed: ${JSON.stringify(await set.statusOf(former))}`);
    await set.node(former).terminate();
    set.nodes.delete(former);
    // Do not send the request to the removed node. It may close the connection before it responds, and the CLI would
    // then retry.
    const again = await lockd('member', 'remove', former, ...set.flags);
    if (again.exitCode !== 1)
      problems.push(`removing ${former} twice exited with ${again.exitCode}, not with a refusal`);

    await step('hand leadership over', true, async () => {
      await lockdOrThrow('transfer-leader', ...set.flags);
    });

    const leader = await set.leader();
    const lost = [...set.nodes.keys()].find((name) => name !== leader && name !== 'n6') as string;
    await step(`${lost} is killed, its disk wiped, and it comes back`, false, async () => {
      await set.node(lost).kill();
      rmSync(set.node(lost).spec.dataDir, { recursive: true, force: true });
      await set.node(lost).start();
      const refused = await waitFor(async () => {
        const row = await set.statusOf(lost);
        return row?.role === 'joining' && row.reason?.includes('member replace') === true;
      }, 10_000);
      if (refused !== true)
        problems.push(
          `the wiped ${lost} does not report that it must be replaced: ${JSON.stringify(await set.statusOf(lost))}`,
        );
    });
    await step(`replace ${lost}`, true, async () => {
      await lockdOrThrow('member', 'replace', lost, ...set.flags);
    });
    for (const name of set.nodes.keys()) {
      const role = name === (await set.leader()) ? ' (leads)' : '';
      await step(`restart ${name}${role}`, true, async () => {
        if (!(await set.node(name).terminate())) problems.push(`${name} did not stop within 10 s`);
        await set.node(name).start();
        if (!(await set.settled(20_000))) problems.push(`${name} did not catch up within 20 s`);
      });
    }
    await load.stop();
    problems.push(...(await load.judge(set.endpoints)));
  } catch (error) {
    problems.push(error instanceof Error ? error.message : String(error));
  } finally {
    await set.stop();
  }
  print('');
  print(`${'ms'.padEnd(52)}                 slowest     longest in any node, or in the clients`);
  print(`${'step'.padEnd(52)}  took  no grant  operation  loop  no processor  write  clients' loop`);
  const widths = [4, 8, 9, 4, 12, 5, 13];
  for (const { what, tookMs, gapMs, operationMs, delayMs, waitedMs, writeMs, clientsMs } of rows) {
    const cells = [tookMs, gapMs, operationMs, delayMs, waitedMs, writeMs, clientsMs];
    const text = cells
      .map((ms, column) =>
        Math.round(ms)
          .toString()
          .padStart(widths[column] ?? 0),
      )
      .join('  ');
    print(`${what.padEnd(52)}  ${text}`);
  }
  const longest = Math.max(...rows.filter(({ isGraceful }) => isGraceful).map(({ gapMs }) => gapMs));
  print('');
  print(`${load.ledger.grants} grants, ${load.kept.length} locks kept throughout.`);
  print(`Longest pause of a graceful step: ${Math.round(longest)} ms (aim: under ${PAUSE_AIM_MS} ms).`);
  for (const problem of problems.slice(0, 20)) print(`FAIL ${problem}`);
  if (problems.length === 0) print('ok   no acknowledged lock was lost, no token went back, no two holders');
  return problems.length === 0;
}
