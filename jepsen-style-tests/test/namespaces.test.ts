import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WAIT_MS, waitFor } from '@lockd/testkit';
import { expect, test } from 'vitest';
import { sleep } from '../src/clock.ts';
import { Namespaces, namespaceProblem } from '../src/cluster/namespaces.ts';
import type { FaultContext } from '../src/nemesis/fault.ts';
import { PACKET_FAULTS } from '../src/nemesis/packet-faults.ts';
import { Random } from '../src/random.ts';

const ECHO = `require('node:net').createServer((s) => { s.on('error', () => {}); s.pipe(s); }).listen(9000, process.argv[1])`;

test('packet-level faults report why they cannot be injected if network namespaces are unavailable', () => {
  for (const fault of PACKET_FAULTS) {
    expect(fault.unavailable?.({ packets: 'network namespaces need root' } as FaultContext)).toContain('need root');
  }
});

// Register these tests only where they can run. CI counts a skipped test as failed, and may forbid network namespaces.
// oxlint-disable-next-line vitest/no-conditional-tests -- see above
if (namespaceProblem() === undefined) {
  test('the harness treats network namespaces as unavailable if it can create one but `ip netns exec` fails', () => {
    const folder = mkdtempSync(join(tmpdir(), 'lockd-ip-'));
    const path = process.env['PATH'];
    try {
      // This fake `ip` command fails on `netns exec`, as in a container that is not allowed to mount a namespace's
      // files.
      const script = `#!/bin/sh\ncase "$*" in "netns exec"*) exit 1 ;; esac\nPATH='${path}' exec ip "$@"\n`;
      writeFileSync(join(folder, 'ip'), script, { mode: 0o755 });
      process.env['PATH'] = `${folder}:${path}`;
      expect(namespaceProblem()).toContain('not allowed here');
    } finally {
      process.env['PATH'] = path;
      rmSync(folder, { recursive: true });
    }
  });

  test('the packet-drop fault blocks a node’s traffic in one direction, and TCP delivers the data once the fault ends', async () => {
    const networks = new Namespaces(['n1', 'n2'], new Random(process.pid));
    const host = networks.host('n1');
    if (host === undefined) throw new Error('n1 has no network');
    const [command = '', ...prefix] = host.prefix;
    const child = spawn(command, [...prefix, process.execPath, '-e', ECHO, host.address], { stdio: 'ignore' });
    try {
      const socket = await waitFor(async () => {
        const attempt = connect(9000, host.address);
        const isOpen = await once(attempt, 'connect').then(
          () => true,
          () => false,
        );
        return isOpen ? attempt : undefined;
      }, WAIT_MS);
      if (socket === undefined) throw new Error('the node could not be reached');
      let received = '';
      socket.on('data', (chunk: Buffer) => (received += chunk.toString()));
      socket.on('error', () => {});
      const hears = (text: string): Promise<true | undefined> => waitFor(() => received === text, 10_000, 10);
      socket.write('a');
      expect(await hears('a')).toBe(true);
      for (const direction of ['to', 'from'] as const) {
        const before = received;
        networks.drop('n1', direction);
        const passed = networks.passed('n1', direction);
        socket.write('b');
        expect(await waitFor(() => networks.dropped('n1', direction) > 0, 10_000, 10)).toBe(true);
        await sleep(100);
        expect(received).toBe(before);
        expect(networks.passed('n1', direction)).toBe(passed);
        networks.heal('n1');
        expect(await hears(`${before}b`)).toBe(true);
      }
      expect(networks.nameOf(host.address)).toBe('n1');
      expect(networks.nameOf(host.gateway)).toBeUndefined();
      socket.destroy();
    } finally {
      child.kill('SIGKILL');
      networks.close();
    }
  });
}
