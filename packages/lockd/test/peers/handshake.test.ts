import { describe, expect, test } from 'vitest';
import { decodeText, encodeText, type PeerHello, refusalOf } from '../../src/peers/handshake.ts';

const hello: PeerHello = {
  version: 1,
  name: 'n1',
  identity: { instanceId: 'i', incarnation: 3, start: 'c', earlierStarts: ['b', 'a'], clusterId: 'k' },
  bootstrapHash: 'h',
  client: 'ws://127.0.0.1:1',
  peer: '127.0.0.1:2',
  members: { n2: '127.0.0.1:3' },
  probe: false,
  to: 'n2',
  software: { software: '1.2.3', level: 2, sinceMs: 7, isEmbedded: false },
};
const own = { ...hello, requiredLevel: 1 };

describe('a hello', () => {
  test('a peer handshake message is unchanged after encoding and decoding', () => {
    expect(decodeText(encodeText({ type: 'hello', hello }))).toEqual({ type: 'hello', hello });
  });

  test('a peer handshake is accepted if it lacks the optional list of earlier process starts', () => {
    const { earlierStarts: _, ...fields } = JSON.parse(encodeText({ type: 'hello', hello })) as Record<string, unknown>;
    const decoded = decodeText(JSON.stringify(fields));
    const { earlierStarts: __, ...identity } = hello.identity;
    expect(decoded).toEqual({
      type: 'hello',
      hello: { ...hello, identity: { ...identity, earlierStarts: undefined } },
    });
  });

  test('decoding a peer handshake drops a malformed list of earlier process starts', () => {
    for (const earlierStarts of ['b', 7, {}, [7], ['b', null], ['x'.repeat(256)]]) {
      const fields = { ...(JSON.parse(encodeText({ type: 'hello', hello })) as object), earlierStarts };
      expect(decodeText(JSON.stringify(fields))).toMatchObject({ hello: { identity: { earlierStarts: undefined } } });
    }
  });
});

describe('the version in a hello', () => {
  const versionIn = (software: unknown): unknown => {
    const fields = { ...(JSON.parse(encodeText({ type: 'hello', hello })) as object), software };
    return (decodeText(JSON.stringify(fields)) as { hello: PeerHello }).hello.software;
  };

  test('a peer whose handshake has no valid version supports no cluster level', () => {
    for (const software of [
      undefined,
      null,
      'x',
      {},
      { software: '2', level: 0, sinceMs: 1 },
      { level: 2, sinceMs: 1 },
    ])
      expect(versionIn(software)).toMatchObject({ level: 0, sinceMs: 0 });
  });

  test('a peer is refused if its version does not support the cluster’s feature level', () => {
    const refusal = (requiredLevel: number): string | undefined =>
      refusalOf(
        { ...hello, requiredLevel },
        { ...hello, name: 'n2' },
        undefined,
        () => true,
        () => false,
      )?.code;
    expect(refusal(2)).toBeUndefined();
    expect(refusal(3)).toBe('another-version');
  });
});

describe('a hello of an unknown node, or with invalid fields', () => {
  test('decoding a peer handshake drops invalid addresses and invalid member names', () => {
    const odd = {
      ...hello,
      client: 'no url at all',
      peer: '10.0.0.256:7201',
      members: { n2: 'db?1:7201', n3: '127.0.0.1:3', 'n\n4': '127.0.0.1:4' },
    };
    expect(decodeText(encodeText({ type: 'hello', hello: odd }))).toMatchObject({
      hello: { client: undefined, peer: undefined, members: { n3: '127.0.0.1:3' } },
    });
  });

  test('the refusal of an unknown peer suggests a `lockd member add` command only if the peer’s name is valid', () => {
    const reasonFor = (name: string): string | undefined =>
      refusalOf(
        own,
        { ...hello, name },
        undefined,
        () => false,
        () => false,
      )?.reason;
    expect(reasonFor('n4')).toContain('lockd member add n4 ');
    expect(reasonFor('x; reboot\n\u001b[2J')).toBe(
      String.raw`"x; reboot\n\u001b[2J" is not a member of the cluster that n1 knows: this is not a valid node name`,
    );
  });
});

test('a node that dials itself is advised to check --initial-cluster, not to change its name', () => {
  const reasonFor = (theirs: PeerHello): string | undefined =>
    refusalOf(
      own,
      theirs,
      'n3',
      () => true,
      () => false,
    )?.reason;
  expect(reasonFor(hello)).toMatch(/n1 has reached itself.*check --initial-cluster/);
  expect(reasonFor({ ...hello, identity: { ...hello.identity, start: 'd' } })).toMatch(/a name of its own/);
});

test.each<[string, PeerHello, string | undefined]>([
  ['itself', hello, 'n3'],
  ['a copy', { ...hello, identity: { ...hello.identity, start: 'd' } }, undefined],
  ['a wiped member', { ...hello, name: 'n4' }, 'n3'],
  ['an unknown node', { ...hello, name: 'n4' }, undefined],
])('an embedded node that refuses %s names no flag', (_, theirs, expectedName) => {
  const never = (): boolean => false;
  const reasonIf = (isInstance: boolean) =>
    refusalOf({ ...own, isInstance }, theirs, expectedName, never, never)?.reason;
  expect(reasonIf(false)).toContain('--');
  expect(reasonIf(true)).not.toContain('--');
});
