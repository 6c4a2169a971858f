import { closeSync, existsSync, openSync, readdirSync, renameSync } from 'node:fs';
import { runCli, until } from '@lockd/testkit';
import { embed } from 'lockd';
import { lockd, lockdOrThrow } from '../cluster/lockd-cli.ts';
import type { NodeProcess } from '../cluster/node-process.ts';
import type { StatusRow } from '../damage/node-set.ts';
import type { Group, Stage } from './stage.ts';

interface Scene {
  /** Calls that the trace must have. Without them, the scene has missed its subject. */
  readonly calls: readonly RegExp[];
  play(stage: Stage): Promise<void>;
}

const NO_PAUSE = ['--pause', '0'];
/** Enough for five snapshots. */
const MAX_BALLAST_ROUNDS = 30;
const THREE = ['m1', 'm2', 'm3'];
type Three = readonly [NodeProcess, NodeProcess, NodeProcess];

export const SCENES: Readonly<Record<string, Scene>> = {
  'first-start': {
    calls: [/^remove m1\/data\/raft\/snapshot-/],
    async play(stage) {
      const group = await stage.standalone(['m1'], '--snapshot-min-bytes', '1024');
      for (const end of [kill, stop]) {
        await startAll(group);
        await runAndClose(stage, group, ['m1/data'], { jobs: 15 });
        await end(group.nodes[0]);
      }
    },
  },

  restarts: {
    calls: [/^rename m1\/data\/raft\/snapshot-spare /, /^write-at m1\/data\/raft\/snapshot-/],
    async play(stage) {
      const [[port], dataDir] = [await stage.ports(1), stage.path('m1/data')];
      // The third and the fourth start overwrite an earlier snapshot.
      for (let start = 0; start < 4; start++) {
        await using locks = await embed({ peers: 'this-machine', port, dataDir });
        await stage.run(locks, 2, ['m1/data']);
      }
    },
  },

  compaction: {
    calls: [/^rename .*snapshot-/, /^remove m1\/data\/raft\/log\/\d+\.ldb/],
    async play(stage) {
      const [port] = await stage.ports(1);
      // 'this-machine' keeps no entries before its snapshot, which it makes after 4 MiB.
      await using locks = await embed({ peers: 'this-machine', port, dataDir: stage.path('m1/data') });
      const metadata = { ballast: 'x'.repeat(4000) };
      // The compaction after the first snapshot only creates a table. A later one deletes it.
      const tables = new Set<string>();
      const hasDeletedTable = (): boolean => {
        const present = readdirSync(stage.path('m1/data/raft/log')).filter((name) => name.endsWith('.ldb'));
        for (const name of present) tables.add(name);
        return tables.size > present.length;
      };
      for (let round = 0; round < MAX_BALLAST_ROUNDS && !hasDeletedTable(); round++) {
        const ballast = Array.from({ length: 200 }, (_, at) => locks.withLock(`${at}`, { metadata }, () => undefined));
        await Promise.all([...ballast, stage.run(locks, 2, ['m1/data'])]);
      }
    },
  },

  installation: {
    calls: [/^rename m3\/data\/raft\/snapshot-/],
    async play(stage) {
      const group = await stage.standalone(THREE);
      const [m1, m2, m3] = group.nodes as Three;
      await startAll(group);
      await using locks = await group.connect();
      await kill(m2);
      await stage.run(locks, 2, ['m1/data', 'm3/data'], 2);
      await m2.start();
      await kill(m3);
      const places = THREE.map((machine) => `${machine}/data`);
      await stage.run(locks, 2, places, 2);
      // A backup makes a snapshot, and a restarted node has no entries before its snapshot.
      await lockdOrThrow(
        'backup',
        stage.path('m1/locks.backup'),
        '--endpoints',
        `ws://127.0.0.1:${m1.spec.clientPort}`,
      );
      await Promise.all([kill(m1), kill(m2)]);
      await Promise.all([m1.start(), m3.start()]);
      await stage.run(locks, 2, ['m1/data', 'm3/data'], 2);
      await locks.close();
      await Promise.all([kill(m1), kill(m3)]);
    },
  },

  backup: {
    calls: [/^rename .* m2\/locks\.backup/],
    async play(stage) {
      // The second backup replaces the first.
      const { nodes, flags } = await withBackup(stage);
      await lockdOrThrow('backup', stage.path('m2/locks.backup'), ...flags);
      stage.claim('backup', ['m2/locks.backup']);
      const stdout = openSync(stage.path('m3/stdout.backup'), 'w');
      const { code, stderr } = await runCli(['backup', '-', ...flags], {}, { stdio: ['ignore', stdout, 'pipe'] });
      if (code !== 0) throw new Error(stderr);
      stage.claim('backup to stdout', ['m3/stdout.backup']);
      closeSync(stdout);
      await stop(nodes[0]);
    },
  },

  recover: {
    calls: [/^rename .* m1\/data\/raft$/, /^rename .* m3\/data\/raft$/],
    async play(stage) {
      const old = await withBackup(stage);
      await kill(old.nodes[0]);
      const flags = (machine: string, members: string): string[] => [
        ...['--name', machine, '--data-dir', stage.path(`${machine}/data`), '--initial-cluster', members],
      ];
      await recover(stage, 'm2/locks.backup', 'm3/data', 2, flags('m3', (await stage.standalone(['m3'])).members));
      await recover(stage, moveAway(stage), 'm1/data', stage.jobs, flags('m1', old.members));
      await startAll(old);
      await runAndClose(stage, old, ['m1/data']);
      await stop(old.nodes[0]);
    },
  },

  'recover-this-machine': {
    calls: [/^rename .* m1\/data\/cluster-id$/],
    async play(stage) {
      const [[port], dataDir] = [await stage.ports(1), stage.path('m1/data')];
      const runJobs = async (): Promise<void> => {
        await using locks = await embed({ peers: 'this-machine', port, dataDir });
        await stage.run(locks, 2, ['m1/data']);
      };
      await runJobs();
      const clusterId = await recover(stage, moveAway(stage), 'm1/data', stage.jobs, ['--data-dir', dataDir]);
      stage.claim('identity', ['m1/data/identity'], { clusterId, jobs: 0 });
      await runJobs();
    },
  },

  'init-from': {
    calls: [/^rename m3\/data\/member\.next m3\/data\/member$/],
    async play(stage) {
      await stop((await withBackup(stage)).nodes[0]);
      const group = await stage.embedded(['m3']);
      await startAll(group);
      stage.jobs = 2;
      stage.claim('restore', ['m3/data/member'], { mayBeMissing: true });
      const clusterId = await init(group, '--from', stage.path('m2/locks.backup'), ...NO_PAUSE);
      stage.claim('restore', ['m3/data/member'], { clusterId });
      await runAndClose(stage, group, ['m3/data/member']);
      await kill(group.nodes[0]);
    },
  },

  'init-replaces': {
    calls: [/^rename m1\/data\/member m1\/data\/member\.previous$/, /^rename m3\/data\/member /],
    async play(stage) {
      const group = await stage.embedded(THREE);
      const [m1, m2, m3] = group.nodes as Three;
      await startAll(group);
      const old = await init(group);
      await untilStatus(group, 'three voters', (roles) => roles.filter((role) => role === 'follower').length === 2);
      await kill(m3);
      await runAndClose(stage, group, ['m1/data/member', 'm2/data/member'], { machines: 2 });
      await kill(m2);
      const clusterId = await replace(group, old);
      stage.claim('replacement', ['m1/data/member'], { clusterId });
      stage.claim('replaced log', ['m1/data/member.previous'], { clusterId: old });
      // An instance that returns gives up its log of the old cluster.
      await m3.start();
      await untilStatus(group, 'm3 to join', (roles) => roles.includes('learner'));
      await runAndClose(stage, group, ['m1/data/member']);
      await Promise.all([kill(m1), kill(m3)]);
    },
  },

  leave: {
    calls: [/^rename m1\/data\/member m1\/data\/member\.left$/, /^rename m1\/data\/member\.left /],
    async play(stage) {
      const group = await stage.embedded(['m1', 'm2']);
      const [m1, m2] = group.nodes as Three;
      await m1.start();
      const clusterId = await init(group, '--force');
      stage.claim('knowledge of the cluster', ['m1/data'], { clusterId, jobs: 0 });
      await runAndClose(stage, group, ['m1/data/member', 'm2/data/member']);
      stage.claim('last log', ['m1/data/member', 'm1/data/member.left']);
      await m2.start();
      await untilStatus(group, 'm2 to join', (roles) => roles.includes('learner'));
      await stop(m1);
      stage.claim('departure', ['m1/data/member.left']);
      await runAndClose(stage, group, ['m2/data/member']);
      await kill(m2);
      // The only voter is lost, so the cluster is recovered from the log of the instance that has left.
      stage.jobs = 2;
      await m1.start();
      for (const name of ['departure', 'knowledge of the cluster']) stage.claim(name, []);
      stage.claim('replacement', ['m1/data/member'], { clusterId: await replace(group, clusterId) });
      await until('member.left to be deleted', () => !existsSync(stage.path('m1/data/member.left')));
      await kill(m1);
    },
  },
};

/** Stops the process first, because the trace would lack the result of a call that the kill interrupts. */
async function kill(node: NodeProcess): Promise<void> {
  await node.pause();
  await node.kill();
}

async function stop(node: NodeProcess): Promise<void> {
  if (!(await node.terminate())) throw new Error(`${node.spec.name} did not stop`);
}

async function startAll({ nodes }: Group): Promise<void> {
  await Promise.all(nodes.map((node) => node.start()));
}

async function runAndClose(
  stage: Stage,
  group: Group,
  places: readonly string[],
  { jobs = 2, machines = 1 } = {},
): Promise<void> {
  await using locks = await group.connect();
  await stage.run(locks, jobs, places, machines);
}

/** Starts a node on m1, and runs two jobs before and two after a backup to `m2/locks.backup`. */
async function withBackup(stage: Stage): ReturnType<Stage['standalone']> {
  const group = await stage.standalone(['m1']);
  await startAll(group);
  await runAndClose(stage, group, ['m1/data']);
  stage.claim('backup', ['m2/locks.backup'], { mayBeMissing: true });
  await lockdOrThrow('backup', stage.path('m2/locks.backup'), ...group.flags);
  stage.claim('backup', ['m2/locks.backup']);
  await runAndClose(stage, group, ['m1/data']);
  return group;
}

/** Renames the data directory of m1, as an operator does before a recovery. */
function moveAway(stage: Stage): string {
  stage.claim('acknowledged jobs', ['m1/data', 'm1/data.old']);
  stage.claim('source', ['m1/data.old'], { mayBeMissing: true });
  renameSync(stage.path('m1/data'), stage.path('m1/data.old'));
  return 'm1/data.old';
}

/** Runs `lockd recover`, and resolves to the ID of the new cluster. */
async function recover(stage: Stage, source: string, to: string, jobs: number, flags: string[]): Promise<string> {
  stage.claim(`recovery into ${to}`, [to], { jobs, mayBeMissing: true });
  const clusterId = String((await lockdOrThrow('recover', stage.path(source), ...flags, ...NO_PAUSE))['clusterId']);
  stage.claim(`recovery into ${to}`, [to], { jobs, clusterId });
  return clusterId;
}

/** Runs `lockd init`, and resolves to the ID of the new cluster. */
async function init({ flags }: Group, ...more: readonly string[]): Promise<string> {
  return String((await lockdOrThrow('init', ...flags, ...more))['clusterId']);
}

async function replace(group: Group, clusterId: string): Promise<string> {
  await untilStatus(group, 'the leader to step down', (roles) => !roles.includes('leader'));
  return init(group, '--replaces', clusterId, '--force', ...NO_PAUSE);
}

async function untilStatus({ flags }: Group, what: string, isMet: (roles: unknown[]) => boolean): Promise<void> {
  await until(what, async () => {
    const { lines } = await lockd('status', ...flags);
    const nodes = lines[0]?.['nodes'] as readonly StatusRow[] | undefined;
    return nodes !== undefined && isMet(nodes.map(({ role }) => role));
  });
}
