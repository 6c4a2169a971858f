import { connect } from '@lockd/client';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { realClock } from '../../src/support/clock.ts';
import { failInvoices } from '../support/failed-items.ts';
import { TestNodes } from '../support/nodes.ts';
import { runMain } from '../support/run-main.ts';
import { commandIn, HOSTILE_PREFIX, LACKS_BASH, pastedArguments } from '../support/shell.ts';

describe.skipIf(LACKS_BASH)('the commands that the CLI prints, pasted into Bash', () => {
  let cluster: TestNodes;
  let endpoints: string[];
  beforeAll(async () => {
    cluster = await TestNodes.start(1, {}, { clock: realClock });
    endpoints = [(await cluster.leader()).clientUrl];
  });
  afterAll(() => cluster.stop());

  async function lockd(...args: string[]): Promise<string> {
    const at = args.includes('--') ? args.indexOf('--') : args.length;
    const { stdout, stderr } = await runMain(...args.toSpliced(at, 0, '--endpoints', endpoints.join()));
    return stdout + stderr;
  }
  const paste = (text: string, start: string, end?: string) => lockd(...pastedArguments(commandIn(text, start, end)));

  test('reach the schedule, and finish its failed tick', async () => {
    vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const { client, repair } = await failInvoices({ endpoints, prefix: HOSTILE_PREFIX });
    const name = `${HOSTILE_PREFIX}billing/invoices`;
    const listing = await lockd('schedules');
    const why = await paste(listing, 'lockd why');
    expect(why).toContain('is a schedule');
    expect(await paste(await lockd('inspect', '--', name), 'lockd why')).toContain('is a schedule');

    const paused = await lockd('schedules', 'pause', '--for', '1h', '--', name);
    const refusal = await lockd('schedules', 'forget', '--', name);
    expect(await paste(paused, 'lockd schedules resume', 'ends')).toContain('is resumed');
    expect(await paste(refusal, 'lockd schedules resume', 'first')).toContain('is not paused');

    const failure = await lockd('schedules', 'rerun', '--wait', '--', name);
    expect(await paste(failure, 'lockd why', 'shows')).toContain('is a schedule');
    repair();
    const rerun = commandIn(listing, 'lockd schedules rerun');
    expect(why).toContain(`${rerun} runs the rest`);
    expect(await paste(why, 'lockd schedules rerun', 'runs the rest')).toContain('is requested');
    await expect.poll(() => lockd('schedules')).not.toContain('Unfinished');
    expect(await lockd(...pastedArguments(rerun))).toContain('only `force` repeats');
    const error = await client.rerunSchedule('billing/invoices').catch(String);
    expect(await paste(error as string, 'lockd why', 'lists')).toContain('is a schedule');
  });

  test.each([HOSTILE_PREFIX, 'tab\t/', 'plain/'])(
    'reach a job, a limiter and a lock with the prefix %j',
    async (prefix) => {
      const client = await connect({ endpoints, prefix });
      onTestFinished(() => client.close());
      await client.once('mail', { key: `--${prefix}`, keep: '1h' }, () => {});
      const why = await lockd('why', '--', `${prefix}mail`);
      expect(await paste(why, 'lockd reset', 'lets')).toContain('is reset');
      const noRecord = await paste(why, 'lockd reset', 'lets');
      expect(JSON.parse(await paste(noRecord, 'lockd inspect', 'shows'))).toMatchObject({ name: `${prefix}mail` });

      const limiter = client.limiter('api', { rate: 1, per: '1h' });
      await limiter.run(() => {});
      const refusal = await limiter.run({ wait: 0 }, () => '').catch(String);
      expect(await paste(refusal, 'lockd why', 'shows')).toContain('a rate of 1 per 1 h');

      await client.withLock('sms', { minHold: '1h' }, () => {});
      const name = `${prefix}sms`;
      expect(await paste(await lockd('release', '--', name), 'lockd inspect', 'shows')).toContain('reserved for');
      const holds = await paste(await lockd('history', '--', prefix), 'lockd history');
      expect(await paste(holds, 'lockd ls', 'lists')).toContain('reserved for');
      expect(await paste(await lockd('why', '--', name), 'lockd release', 'removes')).toContain('is free now');
    },
  );
});
