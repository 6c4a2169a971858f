import { expect, test } from 'vitest';
import { PeerLog } from '../../src/peers/peer-log.ts';
import { silentLogger } from '../../src/support/log.ts';

test('repeated handshake refusals between two peers are logged only once, until the connection’s state changes', () => {
  const lines: string[] = [];
  const log = new PeerLog({ ...silentLogger, error: (message) => lines.push(message) });
  const refuseEachOther = (): void => {
    for (let round = 0; round < 3; round++)
      for (const message of ['refused a peer', 'refused by a peer'])
        log.logOnce('n2', 'error', message, { code: 'no' });
  };
  log.begin('n2');
  refuseEachOther();
  expect(lines).toEqual(['refused a peer', 'refused by a peer']);
  log.begin('n2');
  refuseEachOther();
  expect(lines).toHaveLength(4);
  log.forget('n2');
  refuseEachOther();
  expect(lines).toHaveLength(6);
});
