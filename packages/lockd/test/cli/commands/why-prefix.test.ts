import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@lockd/client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HotNames } from '../../../src/diagnostics/hot-names.ts';
import { directory } from '../../diagnostics/activity-fixture.ts';
import { accessText, tokenOf } from '../../security/access-fixture.ts';
import { TestNodes } from '../../support/nodes.ts';
import { runMain } from '../../support/run-main.ts';

test('lockd why suggests the prefixed names of an unused name, as far as the credential may see them', async () => {
  const accessFile = join(directory(), 'access.json');
  writeFileSync(accessFile, accessText({ billing: { see: 'billing/' } }));
  const cluster = await TestNodes.start(1, { accessFile, clientToken: 'root' });
  onTestFinished(() => cluster.stop());
  const { clientUrl } = await cluster.leader();
  await using client = await connect({ endpoints: [clientUrl], credentials: 'root' });
  const why = (name: string, credentials = 'root') =>
    runMain('why', name, '--endpoints', clientUrl, '--credentials', credentials);

  await client.withLock('billing/released', () => {});
  expect((await why('released')).stdout).toContain('Did you mean billing/released?');
  expect((await why('unknown')).stdout).toBe('unknown is free.\n');

  // Keep the following locks out of `top`, as if they had been granted long ago.
  const granted = vi.spyOn(HotNames.prototype, 'granted').mockReturnValue();
  onTestFinished(() => granted.mockRestore());
  // These fill the first page of the search.
  await client.acquireAll(Array.from({ length: 1000 }, (_, at) => `a/report:${at}`));
  await client.acquireAll(['billing/report', 'hidden\n/report', 'misreport']);
  expect((await why('report')).stdout).toContain(String.raw`Did you mean billing/report or "hidden\n/report"?`);
  for (const name of ['report', 'unknown'])
    expect(await why(name, tokenOf('billing'))).toEqual({
      code: 69,
      stdout: '',
      stderr: expect.stringContaining(`Did you mean billing/${name}?`),
    });

  client.schedule('billing/invoices', '0 3 1 1 *', { timeZone: 'UTC' }, () => {});
  await expect.poll(async () => (await why('invoices')).stdout).toContain('mean billing/invoices?');

  await client.acquire('report');
  expect((await why('report')).stdout).not.toContain('Did you mean');
  await client.close({ force: true });
});
