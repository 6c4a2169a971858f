// Three instances of a billing backend get through a bad night. This file is their operator.
//
//   node examples/billing/main.ts

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Cluster, lockd, startCluster } from '@lockd/example-support/cluster';
import { chapter, check, play, type Started, startProcess, tell } from '@lockd/example-support/processes';
import { CUSTOMERS, startWorld, TENANTS } from './world.ts';

const INSTANCES = 3;
const script = join(import.meta.dirname, 'backend.ts');
const folder = mkdtempSync(join(tmpdir(), 'lockd-billing-'));
const world = await startWorld(INSTANCES);

/** Some fields in the output of `lockd why`. */
interface Why {
  readonly sentences: readonly string[];
  readonly unfinished: { readonly ticks: readonly { readonly items: readonly { readonly ids: string[] }[] }[] };
}

async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  for (let attempt = 0; !(await condition()); attempt++) {
    if (attempt === 200) throw new Error(`gave up waiting for ${what}`);
    await sleep(500);
  }
}

function sharesOf(instances: readonly Started<unknown>[]): number[] {
  const owners = [...world.owners.values()];
  return instances.map(({ child }) => owners.filter(({ pid }) => pid === child.pid).length);
}

let cluster: Cluster | undefined;
await play(
  async () => {
    cluster = await startCluster(join(folder, 'cluster'));
    const endpoints = cluster.nodes.map((node) => node.client).join();
    const command = (...args: string[]) => lockd(...args, '--endpoints', endpoints);
    const env = { LOCKD_ENDPOINTS: endpoints, API_URL: world.url };
    const instances = Array.from({ length: INSTANCES }, () => startProcess(script, {}, undefined, env));

    chapter('1. The nightly run meets an outage, a request to pause, and a declined card');
    await until('the charges', () => world.charged.length >= CUSTOMERS.length - 1);
    tell(`${world.failedRequests} requests have failed, and ${world.charged.length} customers are charged`);

    chapter('2. lockd why invoices');
    const ask = async () => (await command('why', 'invoices')) as Why;
    await until('the end of the run', async () => (await ask()).unfinished.ticks.length > 0);
    const why = await ask();
    for (const sentence of why.sentences) tell(sentence);
    const failed = why.unfinished.ticks[0]!.items.flatMap(({ ids }) => ids);
    check('only the customer with the declined card is left', failed.join() === [...world.declined].join());

    chapter('3. The customer has a new card: lockd schedules rerun invoices --wait');
    world.declined.clear();
    const { outcome } = (await command('schedules', 'rerun', 'invoices', '--wait')) as { outcome: string };
    check(`the rerun has ${outcome}`, outcome === 'succeeded');
    const isExact = world.charged.length === CUSTOMERS.length && CUSTOMERS.every((id) => world.charged.includes(id));
    check('each customer was charged exactly once', isExact);

    chapter('4. The instances share the tenants, also when one of them stops');
    await until('equal shares', () => sharesOf(instances).every((share) => share === TENANTS.length / INSTANCES));
    tell(`the shares are ${sharesOf(instances).join(', ')}`);
    const [stopped, ...others] = instances;
    stopped!.child.kill('SIGTERM');
    await until('new owners', () => sharesOf(others).reduce((sum, share) => sum + share) === TENANTS.length);
    tell(`now they are ${sharesOf(others).join(' and ')}`);
    for (const { child } of others) child.kill('SIGTERM');
    await Promise.all(instances.map(({ ended }) => ended));
  },
  async () => {
    await cluster?.stop();
    world.stop();
    rmSync(folder, { recursive: true, force: true });
  },
);
