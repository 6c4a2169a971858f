import { expect, test } from 'vitest';
import { type PeerHello, refusalOf } from '../../src/peers/handshake.ts';

function helloOf(name: string, clusterId: string): PeerHello {
  return {
    version: 1,
    name,
    identity: { instanceId: `directory of ${name}`, incarnation: 1, clusterId },
    bootstrapHash: undefined,
    client: undefined,
    probe: false,
    software: { software: '1.2.3', level: 3, sinceMs: 0, isEmbedded: false },
  };
}

test("a peer of another cluster is refused, although it has a member's name (guarantee 1)", () => {
  const own = { ...helloOf('n1', 'ours'), requiredLevel: 3 };
  const [isMember, hasRemoved] = [() => true, () => false];
  const codeFor = (clusterId: string) => refusalOf(own, helloOf('n2', clusterId), 'n2', isMember, hasRemoved)?.code;
  expect([codeFor('ours'), codeFor('theirs')]).toEqual([undefined, 'another-cluster']);
});
