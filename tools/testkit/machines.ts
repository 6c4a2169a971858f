// Machines on a private network, each in a network namespace. Creating them needs no root.

import { type SpawnOptions, spawnSync } from 'node:child_process';
import { Subprocess } from './processes.ts';
import { until } from './until.ts';

const IS_ROOT = process.getuid?.() === 0;
const UNSHARE = [...(IS_ROOT ? [] : ['--map-root-user']), '--net', '--mount', 'sh', '-ec'];
const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` };

/** Machine N gets the address 10.0.0.N. The network's own namespace has 10.0.0.100. */
const setUp = (count: number): string => `
  mount -t tmpfs none /run
  ip link set lo up
  ip link add name switch type bridge
  ip addr add 10.0.0.100/24 dev switch
  ip link set switch up
  for n in $(seq ${count}); do
    ip netns add m$n
    ip link add name port$n type veth peer name eth0 netns m$n
    ip link set port$n master switch up
    ip -n m$n link set lo up
    ip -n m$n link set eth0 up
    ip -n m$n addr add 10.0.0.$n/24 dev eth0
  done`;

/** Starts a command on machine N, or with 0 outside the machines, where the link of machine N is `portN`. */
export type RunOnMachine = (
  machine: number,
  command: readonly string[],
  options: SpawnOptions & { readonly cwd: string },
) => Subprocess;

/** Returns why this system cannot have `machines`, or undefined. */
export function whyNoMachines(): string | undefined {
  if (process.env['CI_REQUIRE_ALL'] === '1' || spawnSync('unshare', [...UNSHARE, setUp(1)], { env }).status === 0)
    return undefined;
  return 'needs unshare, ip, and the right to create namespaces';
}

/** Creates machines with the addresses 10.0.0.N, each in a network namespace. The cleanups end them. */
export async function machines(
  { onTestFinished }: { readonly onTestFinished: (cleanup: () => Promise<unknown>) => void },
  count: number,
): Promise<RunOnMachine> {
  const network = new Subprocess('unshare', [...UNSHARE, `${setUp(count)}\necho up\nexec cat`], { env });
  onTestFinished(() => network.stop());
  await until('the network', () => network.stdout !== '' || !network.isRunning);
  if (!network.isRunning) throw new Error(network.stderr);
  const enter = ['-t', `${network.pid}`, '--net', '--mount', ...(IS_ROOT ? [] : ['--user', '--preserve-credentials'])];
  return (machine, command, options) => {
    const inMachine = machine === 0 ? [] : ['ip', 'netns', 'exec', `m${machine}`];
    const inFolder = ['sh', '-c', 'cd "$0" && exec "$@"', options.cwd];
    const started = new Subprocess('nsenter', [...enter, ...inMachine, ...inFolder, ...command], {
      ...options,
      env: { ...env, ...options.env },
    });
    onTestFinished(() => started.stop(0));
    return started;
  };
}
