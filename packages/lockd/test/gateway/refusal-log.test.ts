import { RawClient } from '@lockd/testkit/raw-client';
import { afterEach, expect, test } from 'vitest';
import { RefusalLog } from '../../src/gateway/refusal-log.ts';
import { createLogger } from '../../src/support/log.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { TestNodes } from '../support/nodes.ts';

let cluster: TestNodes | undefined;
afterEach(() => cluster?.stop());

test('a wrong auth token is counted and logged with the client’s address, but without the token', async () => {
  const lines: string[] = [];
  const log = createLogger({ level: 'debug', format: 'json', write: (line) => lines.push(line) });
  cluster = await TestNodes.start(1, { clientToken: 'planted-secret' }, { log });
  const { clientUrl } = await cluster.leader();
  for (const credentials of ['planted-guess', 'planted-guess-2', null]) {
    const client = await RawClient.dial(clientUrl);
    client.send(['hello', { version: 1, client: 'test', credentials }]);
    await client.next('error', ([, , , code]) => code === 'LOCKD_UNAUTHORIZED');
  }
  // The dashboard's first connection, which has no auth token, is refused but not counted.
  const page = await RawClient.dial(clientUrl);
  page.send(['hello', { version: 1, client: 'lockd-page', credentials: null }]);
  await page.next('error', ([, , , code]) => code === 'LOCKD_UNAUTHORIZED');
  await RawClient.connect(clientUrl, { credentials: 'planted-secret' });
  expect(lines.filter((line) => line.includes('refused a client')).map((line) => JSON.parse(line) as unknown)).toEqual([
    expect.objectContaining({ level: 'warn', address: '127.0.0.1', message: 'refused a client: a wrong auth token' }),
    expect.objectContaining({ message: 'refused a client: a missing auth token' }),
  ]);
  const metrics = await (await fetch(`${clientUrl.replace('ws:', 'http:')}/metrics`)).text();
  expect(metrics).toContain('\nlockd_refused_unauthorized_total 3\n');
  expect(lines.join('') + metrics).not.toContain('planted');
});

test('a WebSocket from a web page of an unknown origin is logged and counted as refused', async () => {
  const lines: string[] = [];
  const log = createLogger({ level: 'warn', format: 'human', write: (line) => lines.push(line) });
  cluster = await TestNodes.start(1, {}, { log });
  const { clientUrl } = await cluster.leader();
  const page = await RawClient.dial(clientUrl, { origin: 'https://other.example' });
  await page.next('error', ([, , , code]) => code === 'LOCKD_UNAUTHORIZED');
  expect(lines.filter((line) => line.includes('refused a client'))).toHaveLength(1);
  const metrics = await (await fetch(`${clientUrl.replace('ws:', 'http:')}/metrics`)).text();
  expect(metrics).toContain('\nlockd_refused_unauthorized_total 1\n');
});

test('a node logs ten unauthorized clients a minute and the first of each other cause, and warns of a cause for a minute', () => {
  const lines: string[] = [];
  const clock = new FakeClock();
  const log = new RefusalLog(
    createLogger({ level: 'info', format: 'human', write: (line) => lines.push(line) }),
    clock,
  );
  const guess = (): void => {
    for (let host = 0; host < 100; host++)
      for (let times = 0; times < 3; times++) log.refused('wrong-token', `10.0.0.${host}`);
  };
  guess();
  clock.advance(59_999);
  guess();
  expect(lines).toHaveLength(10);
  clock.advance(1);
  guess();
  expect(lines).toHaveLength(20);
  clock.advance(30_000);
  for (const address of ['10.0.1.1', '10.0.1.2']) log.refused('expired-certificate', address, 'CN=a\n\u001b[2J');
  expect(lines.slice(20)).toEqual([expect.stringContaining(String.raw`10.0.1.1 certificate="CN=a\n\u001b[2J"`)]);
  const warning = (causes: string) => [{ effect: 'warning', message: expect.stringContaining(`: ${causes}. `) }];
  expect(log.conditions()).toMatchObject(warning('an expired certificate, a wrong auth token'));
  clock.advance(30_000);
  expect(log.conditions()).toMatchObject(warning('an expired certificate'));
  clock.advance(30_000);
  expect(log.conditions()).toEqual([]);
});
