import { expect, onTestFinished, test } from 'vitest';
import { why } from '../../../src/cli/commands/why.ts';
import { TestCluster } from '../../../src/testing/test-cluster.ts';
import { simulatedCli } from '../../support/simulated-cli.ts';

test('lockd why says that the latest failure was made up after its rerun has succeeded', async () => {
  const cli = simulatedCli();
  const { cluster } = await TestCluster.open(undefined, cli.tap);
  onTestFinished(() => cluster.close());
  const client = await cluster.connect();
  const run = cli.attach(cluster, client);
  let runs = 0;
  client.schedule('bill', '* * * * *', { timeZone: 'UTC', onError: () => {} }, () => {
    if (runs++ === 0) throw new Error('down');
  });
  await cluster.advance('150s');
  expect(await run(why, 'bill')).toMatch(/^The latest failure, .*, and is unfinished\.$/m);
  await cluster.advanceUntil(client.rerunSchedule('bill', { wait: '1m' }));
  expect(await run(why, 'bill')).toMatch(/^The latest failure, .*, and was made up later\.$/m);
});
