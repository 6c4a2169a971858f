import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@lockd/client';
import { until } from '@lockd/testkit';
import { RawClient } from '@lockd/testkit/raw-client';
import { afterEach, describe, expect, test } from 'vitest';
import type { EmbeddedNode } from '../../../src/index.ts';
import { Application, builtPackage, configurations } from '../../support/embedded.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

/** Starts an application that is killed at the end of the test. */
function start(...given: ConstructorParameters<typeof Application>): Application {
  const application = new Application(...given);
  cleanups.push(() => application.kill());
  return application;
}

describe('an application with an embedded node (built package)', { timeout: 240_000 }, () => {
  test('an application that blocks its event loop for longer than its session TTL loses that lock, but its embedded leader keeps serving', async () => {
    // The leader must not change, so use an election timeout that is longer than any stall of a busy test machine.
    const { members, remove } = await configurations(3, { electionTimeoutMs: 3500 });
    cleanups.push(remove);
    const [own, ...others] = members as [(typeof members)[0], ...typeof members];
    const application = start(own);
    const { createNode } = await builtPackage();
    const nodes = await Promise.all(others.map((member) => createNode(member)));
    cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
    expect(await application.next()).toBe('ready');
    const [node] = nodes as [EmbeddedNode];

    const operator = await RawClient.connect(node.clientUrl);
    cleanups.push(() => operator.close());
    await until('the application to have the leader', async () => {
      operator.send(['admin', 1, 'transfer-leader', { name: own.name }]);
      await operator.next('result');
      return (await node.status()).leader === own.name;
    });
    const { term } = await node.status();

    const client = await connect({ transport: node.localTransport() });
    cleanups.push(() => client.close());
    application.tell('block');
    expect(await application.next()).toBe('blocked');
    let isBlocked = true;
    const truth = application.next().finally(() => {
      isBlocked = false;
    });
    let cycles = 0;
    while (isBlocked) {
      await client.withLock('of another', () => undefined);
      cycles++;
      await pause(100);
    }
    expect(await truth).toEqual([
      { held: false, aborted: true },
      { held: true, aborted: false },
    ]);
    expect(cycles).toBeGreaterThan(2);
    expect(await node.status()).toMatchObject({ leader: own.name, term });
    // The cluster agrees with the application: `brief` is free, and `patient` is still held.
    await client.withLock('brief', () => undefined);
    expect(await client.tryLock('patient')).toBeUndefined();
  });

  test.each([
    ['that has closed its client and stopped its node', 'stop', 0],
    ['that has closed its client without stopping its node', 'end', 0],
    ['that exits in the middle of writes', 'exit', 7],
  ])(
    'an application with an embedded node exits promptly, and leaves the node’s log intact (an application %s)',
    async (_, command, code) => {
      const { members, remove } = await configurations(1);
      cleanups.push(remove);
      const [member] = members as [(typeof members)[0]];
      const application = start(member);
      await application.next();
      application.tell(command);
      expect(await application.exitCode).toBe(code);

      const { createNode } = await builtPackage();
      const node = await createNode(member);
      cleanups.push(() => node.stop());
      await until('the node to lead again', async () => (await node.status()).role === 'leader');
    },
  );
});
