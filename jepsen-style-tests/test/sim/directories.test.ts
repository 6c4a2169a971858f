import { ENTRY_KIND, nodeId, type TraceEvent } from '@lockd/raft';
import { expect, test } from 'vitest';
import { Directories } from '../../src/sim/lives/directories.ts';
import type { Machine } from '../../src/sim/lives/machine.ts';

const machineOf = (instanceId: string) => ({ name: nodeId('n3'), label: 'n3', instanceId }) as Machine;

test.each([
  ['campaigns', 'send'],
  ['supports n2', 'receive'],
])('a life fails if a successor %s with a log that lacks its registration', (what, type) => {
  const directories = new Directories();
  const successor = machineOf('new');
  const body = Buffer.from(JSON.stringify({ node: 'n3', instanceId: 'new' }));
  directories.onTransition(machineOf('old'), { type: 'start' } as TraceEvent);
  directories.committed(10, 1, Uint8Array.of(ENTRY_KIND.registration, ...body));
  directories.onTransition(successor, { type: 'start' } as TraceEvent);
  const elect = (lastLogIndex: number) => (): void => {
    const request = { type: 'vote-request', from: 'n2', preVote: true, lastLogTerm: 1, lastLogIndex };
    const response = { type: 'vote-response', to: 'n2', preVote: true, granted: true };
    directories.onTransition(successor, { type, message: request } as unknown as TraceEvent);
    directories.onTransition(successor, { type: 'send', message: response } as unknown as TraceEvent);
  };
  expect(elect(10)).not.toThrow();
  expect(elect(9)).toThrow(`n3 ${what} with a log that ends at 9`);
});
