import { readFileSync } from 'node:fs';
import { freePorts, until } from '@lockd/testkit';
import { expect, test } from 'vitest';
import { canIdentifyDialers } from '../src/cluster/dialer.ts';
import { withRealCluster } from './support/real-cluster.ts';

test.runIf(canIdentifyDialers())(
  'a restarted node that gets no response through its proxy does not bypass it',
  async () => {
    await withRealCluster(async ({ cluster }) => {
      const { network } = cluster;
      const node = cluster.node('n1');
      const log = (): string => readFileSync(node.spec.logFile, 'utf8');
      await node.kill();
      const before = log().length;
      // A closed port stands for that proxy. The probes of n2 still arrive, and make n1 dial the address that n2 advertises.
      const [closed] = await freePorts(1);
      Object.assign(node.spec, {
        args: node.spec.args.map((arg) => arg.replace(/n2=[^,]+/, `n2=127.0.0.1:${closed}`)),
      });
      await node.start();
      await until('a link to n2', () => /connected to a peer.*n2/.test(log().slice(before)));
      // A probe passes through a proxy too, so a count of cut connections would prove nothing.
      const linked = log().length;
      network.set('n1', 'n2', { mode: 'reset' });
      await expect.poll(() => log().slice(linked)).toMatch(/the link to a peer ended.*n2/);
    });
  },
);
