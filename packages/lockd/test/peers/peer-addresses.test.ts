import { logIndex, type NodeId, type RaftStatus, term } from '@lockd/raft';
import type { MemberAddress } from '@lockd/raft/node';
import { beforeEach, describe, expect, test } from 'vitest';
import { PeerAddresses } from '../../src/peers/peer-addresses.ts';

const node = (name: string): NodeId => name as NodeId;

let voters: string[];
let learners: string[];
let role: RaftStatus['role'];
let leader: string | undefined;
let isConfirmed: boolean;
let inLog: Map<string, MemberAddress>;
let said: Map<string, { peer?: string; client?: string }>;
let peers: Map<NodeId, string | undefined>;
let proposed: [string, MemberAddress][];

beforeEach(() => {
  voters = ['n1', 'n2', 'n3'];
  learners = [];
  role = 'follower';
  leader = 'n2';
  isConfirmed = true;
  inLog = new Map();
  said = new Map();
  peers = new Map();
  proposed = [];
});

function addressesFor(self: string, settings: Readonly<Record<string, string>>): PeerAddresses {
  const addresses = new PeerAddresses({
    self: node(self),
    settings: new Map(Object.entries(settings)),
    driver: {
      status: () =>
        ({
          role,
          leader,
          term: 1,
          isReady: true,
          configuration: { voters, outgoing: [], learners, learnersNext: [], autoLeave: false },
        }) as unknown as RaftStatus,
      isConfigurationConfirmed: () => isConfirmed,
      addressOf: (name) => inLog.get(name),
      proposeAddress: (name, address) => {
        proposed.push([name, address]);
        return { type: 'accepted', firstIndex: logIndex(1), term: term(1) };
      },
    },
    transport: {
      isConnected: () => false,
      setPeers: (next) => {
        peers = new Map([...next].map(([name, addresses]) => [name, addresses.join()]));
      },
      clientAddressOf: (name) => said.get(name)?.client,
      peerAddressOf: (name) => said.get(name)?.peer,
    },
  });
  addresses.start({ peer: 'own:1', client: 'ws://own:2', isGiven: false });
  return addresses;
}

const FOUNDING = { n1: 'own:1', n2: 'two:1', n3: 'three:1' };

describe('the address of a member', () => {
  test('a peer address set by an operator overrides the node’s own settings, which override the address that the peer advertises', () => {
    const addresses = addressesFor('n1', FOUNDING);
    inLog.set('n2', { peer: 'self-said:1', client: undefined, isGiven: false });
    expect(addresses.peerAddressOf(node('n2'))).toBe('two:1');
    inLog.set('n2', { peer: 'given:1', client: undefined, isGiven: true });
    expect(addresses.peerAddressOf(node('n2'))).toBe('given:1');
    inLog.set('n4', { peer: 'four:1', client: undefined, isGiven: false });
    expect(addresses.peerAddressOf(node('n4'))).toBe('four:1');
  });

  test('a node dials a member’s new address only if it used to reach that member directly, and not through a configured proxy', () => {
    const addresses = addressesFor('n1', FOUNDING);
    inLog.set('n2', { peer: 'two:1', client: undefined, isGiven: false });
    inLog.set('n3', { peer: 'behind:1', client: undefined, isGiven: false });
    addresses.refresh();
    expect([...peers.values()]).toEqual(['two:1', 'three:1']);
    inLog.set('n2', { peer: 'moved:1', client: undefined, isGiven: false });
    inLog.set('n3', { peer: 'also-moved:1', client: undefined, isGiven: false });
    addresses.refresh();
    expect([...peers.values()]).toEqual(['two:1,moved:1', 'three:1']);
  });

  test('a member’s client address comes from its handshake, or from the Raft log if it has not connected', () => {
    const addresses = addressesFor('n1', FOUNDING);
    inLog.set('n2', { peer: undefined, client: 'ws://log:2', isGiven: false });
    expect(addresses.clientAddressOf(node('n2'))).toBe('ws://log:2');
    said.set('n2', { client: 'ws://hello:2' });
    expect(addresses.clientAddressOf(node('n2'))).toBe('ws://hello:2');
  });
});

describe('the set of peers', () => {
  test('a node connects to all members in its Raft log, including those that its settings omit', () => {
    const addresses = addressesFor('n1', FOUNDING);
    learners = ['n4'];
    inLog.set('n4', { peer: 'four:1', client: undefined, isGiven: true });
    addresses.refresh();
    expect([...peers]).toEqual([
      ['n2', 'two:1'],
      ['n3', 'three:1'],
      ['n4', 'four:1'],
    ]);
  });

  test('a node stays connected to a removed member until the membership change is confirmed', () => {
    const addresses = addressesFor('n1', FOUNDING);
    addresses.refresh();
    voters = ['n1', 'n2'];
    isConfirmed = false;
    addresses.refresh();
    expect(peers.has(node('n3'))).toBe(true);
    isConfirmed = true;
    addresses.refresh();
    expect([...peers.keys()]).toEqual(['n2']);
  });

  test('a node without a log connects to the nodes in its settings, and to the members that those report', () => {
    voters = [];
    leader = undefined;
    const addresses = addressesFor('a1', { n1: 'one:1' });
    addresses.refresh();
    expect([...peers]).toEqual([['n1', 'one:1']]);
    addresses.onReported({ n1: 'one:1', n2: 'two:1', a1: 'own:1' });
    expect([...peers]).toEqual([
      ['n1', 'one:1'],
      ['n2', 'two:1'],
    ]);
  });

  test('a joining node remembers only the 64 members that its peers reported most recently', () => {
    voters = [];
    leader = undefined;
    const addresses = addressesFor('a1', {});
    for (let number = 0; number < 100; number++) addresses.onReported({ [`n${number}`]: `host${number}:1` });
    expect(peers.get(node('n99'))).toBe('host99:1');
    expect(peers.size).toBe(64);
  });

  test('a node connects to a leader that is not yet a member in the node’s own log', () => {
    leader = 'n9';
    const addresses = addressesFor('n1', FOUNDING);
    addresses.onReported({ n9: 'nine:1' });
    expect(peers.get(node('n9'))).toBe('nine:1');
  });
});

describe('a leader', () => {
  test('the leader records each member’s advertised address in the log once, unless an operator has set one', () => {
    role = 'leader';
    leader = 'n1';
    said.set('n2', { peer: 'two:1', client: 'ws://two:2' });
    inLog.set('n3', { peer: 'given:1', client: undefined, isGiven: true });
    said.set('n3', { peer: 'three:1' });
    const addresses = addressesFor('n1', FOUNDING);
    addresses.refresh();
    addresses.refresh();
    expect(proposed).toEqual([
      ['n1', { peer: 'own:1', client: 'ws://own:2', isGiven: false }],
      ['n2', { peer: 'two:1', client: 'ws://two:2', isGiven: false }],
    ]);
  });
});
