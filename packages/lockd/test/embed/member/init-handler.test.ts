import { expect, test } from 'vitest';
import type { Report } from '../../../src/embed/discovery/protocol.ts';
import { InitHandler } from '../../../src/embed/member/init-handler.ts';
import type { Member } from '../../../src/embed/member/member.ts';
import type { Connection } from '../../../src/gateway/connection.ts';
import { silentLogger } from '../../../src/support/log.ts';

test('an instance stays reserved until the bootstrap of an interrupted command has ended', async () => {
  let finish = (): void => {};
  const bootstrap = (): Promise<void> => new Promise((resolve) => (finish = resolve));
  const handler = new InitHandler({
    clock: { after: () => () => {} },
    log: silentLogger,
    member: { bootstrap } as Partial<Member> as Member,
    report: () => ({ cluster: null }) as Report,
    newName: () => 'name',
    onReleased: () => {},
  });
  const [interrupted, next] = [{}, {}] as [Connection, Connection];
  handler.reserve(interrupted);
  const bootstrapping = handler.bootstrap({}, interrupted);
  expect(handler.reserve(interrupted)).toMatchObject({ ok: true });

  handler.onClosed(interrupted);

  expect(handler.isReserved).toBe(true);
  expect(handler.reserve(next)).toMatchObject({ ok: false, reason: 'reserved' });
  finish();
  await bootstrapping;
  expect(handler.reserve(next)).toMatchObject({ ok: true });
});
