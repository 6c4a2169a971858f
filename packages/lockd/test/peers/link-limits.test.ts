import { EventEmitter } from 'node:events';
import { ENTRY_KIND, logIndex, type Message, type NodeId, runOf, term } from '@lockd/raft';
import { expect, test } from 'vitest';
import { MetricsRegistry } from '../../src/metrics/registry.ts';
import { encodeText, PEER_PROTOCOL_VERSION } from '../../src/peers/handshake.ts';
import { PEER_LIMITS } from '../../src/peers/limits.ts';
import { PING, packFrame } from '../../src/peers/peer-codec.ts';
import { PeerTransport } from '../../src/peers/peer-transport.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { takeTurns } from '../support/turns.ts';

/** A socket that accepts all writes immediately. The test acts as the remote end. */
class Wire extends EventEmitter {
  readyState = 1;
  bufferedAmount = 0;
  sentBytes = 0;
  isTerminated = false;
  send(frame: Uint8Array | string, onTaken?: () => void): void {
    this.sentBytes += frame.length;
    if (onTaken !== undefined) queueMicrotask(onTaken);
  }
  close(): void {
    this.readyState = 3;
  }
  terminate(): void {
    this.isTerminated = true;
    this.readyState = 3;
  }
}

/** Delivers the handshake message of the node `name`. `start` is the id of that node's process start. */
function sendHello(wire: Wire, name: string, start?: string): void {
  const hello = {
    version: PEER_PROTOCOL_VERSION,
    name,
    identity: { instanceId: `of ${name}`, incarnation: 1, clusterId: undefined, start },
    bootstrapHash: 'same',
    client: undefined,
    probe: false,
    software: { software: 'test', level: 1, sinceMs: 0, isEmbedded: false },
  };
  wire.emit('message', Buffer.from(encodeText({ type: 'hello', hello })), false);
}

/** Creates a transport with one peer. The node whose name sorts first dials. */
function transportOf(own: string, peer: string) {
  const clock = new FakeClock();
  const wires: Wire[] = [];
  const heard: string[] = [];
  const logged: string[] = [];
  const transport = new PeerTransport({
    metrics: new MetricsRegistry(),
    name: own as NodeId,
    peers: new Map([[peer as NodeId, `${peer}:1`]]),
    bootstrapHash: 'same',
    dial: () => {
      const wire = new Wire();
      wires.push(wire);
      return wire;
    },
    turns: takeTurns(clock, () => transport.flush()),
    clock,
    random: () => 0,
    log: {
      debug() {},
      info: (text) => logged.push(`info ${text}`),
      warn: (text) => logged.push(`warn ${text}`),
      error() {},
    },
  });
  transport.start({
    handler: {
      onMessage() {},
      onSnapshot() {},
      onProbe() {},
      onLinkClosed() {},
      onRefused() {},
      onUnreachable: (name) => heard.push(`unreachable ${name}`),
      onPeerIdentity: () => ({ accept: true }),
    },
    identity: () => ({ instanceId: `of ${own}`, incarnation: 1, clusterId: undefined }),
    isApart: () => false,
    clientAddress: undefined,
    peerAddress: undefined,
    members: () => ({}),
    hasRemoved: () => false,
    software: { software: 'test', level: 1, sinceMs: 0, isEmbedded: false },
    requiredLevel: () => 1,
    app: { onPayload() {}, onMembersReported() {}, onPeerUp() {}, onPeerDown() {} },
  });
  return { clock, wires, heard, logged, transport };
}

/** Creates the transport of node a, with an open connection to b. */
function linked() {
  const node = transportOf('a', 'b');
  const [wire] = node.wires as [Wire];
  wire.emit('open');
  sendHello(wire, 'b');
  expect(node.transport.isConnected('b' as NodeId)).toBe(true);
  return { ...node, wire };
}

function appendOf(index: number, entry: Uint8Array): Message {
  const runs = [runOf(logIndex(index), term(1), [entry])];
  const previous = { previousIndex: index - 1, previousTerm: 1 };
  return {
    type: 'append-request',
    from: 'a',
    to: 'b',
    term: 1,
    ...previous,
    runs,
    commitIndex: 0,
  } as unknown as Message;
}

test('a peer connection can send more bytes in total than its queue limit if the socket keeps accepting writes', () => {
  const { clock, wire, heard, transport } = linked();
  const bytes = new Uint8Array(256 * 1024);
  bytes[0] = ENTRY_KIND.command;
  for (let index = 1; index <= 100; index++) {
    transport.send(appendOf(index, bytes));
    clock.endTurn();
  }
  expect(heard).toEqual([]);
  expect(wire.sentBytes).toBeGreaterThan(100 * bytes.length);
});

test.each([1, 2000, 5000, 500_000])(
  'Raft entries queued behind an append of %i bytes are sent as the socket drains, without waiting for other messages',
  (firstBytes) => {
    const { clock, wire, transport } = linked();
    const callbacks: (() => void)[] = [];
    wire.send = (frame, onTaken) => {
      wire.sentBytes += frame.length;
      wire.bufferedAmount += frame.length;
      if (onTaken !== undefined) callbacks.push(onTaken);
    };
    const sizes = [firstBytes, PEER_LIMITS.bulkWindowBytes, 1, PEER_LIMITS.bulkWindowBytes];
    for (const [position, size] of sizes.entries()) {
      transport.send(appendOf(position + 1, new Uint8Array(size).fill(ENTRY_KIND.command)));
      clock.endTurn();
    }
    expect(wire.sentBytes).toBeLessThan(2 * PEER_LIMITS.bulkWindowBytes);
    while (callbacks.length > 0) {
      wire.bufferedAmount = 0;
      callbacks.shift()?.();
    }
    expect(wire.sentBytes).toBeGreaterThan(firstBytes + 2 * PEER_LIMITS.bulkWindowBytes);
  },
);

test('a peer connection that receives nothing is terminated and dialed again', () => {
  const { clock, wires, wire, transport } = linked();
  const heartbeat = { type: 'heartbeat', from: 'a', to: 'b', term: 1, commitIndex: 0, round: 0 } as unknown as Message;
  for (let tenths = 0; tenths < 100; tenths++) {
    transport.send(heartbeat);
    clock.endTurn();
    clock.advance(100);
  }
  expect(wire.isTerminated).toBe(true);
  expect(wires.length).toBeGreaterThan(1);
});

function listening() {
  const { clock, logged, transport } = transportOf('b', 'a');
  const arrive = (start: string): Wire => {
    const wire = new Wire();
    transport.accept(wire);
    sendHello(wire, 'a', start);
    return wire;
  };
  return { clock, logged, transport, arrive };
}

test('a peer can reconnect after a power failure, even though its old connection still looks open and recently answered a ping', () => {
  const { clock, transport, arrive } = listening();
  const first = arrive('first');
  expect(transport.isConnected('a' as NodeId)).toBe(true);
  const copy = arrive('of the copy');
  copy.close();
  copy.emit('close');
  clock.advance(PEER_LIMITS.rivalProofMs + 100);
  first.emit('message', packFrame([PING]), true);
  // The first process then loses power, which leaves its connection open.
  clock.advance(100);
  arrive('second');
  // The new process's handshake times out before the liveness check of the old one ends, so it connects again.
  clock.advance(PEER_LIMITS.handshakeTimeoutMs);
  const again = arrive('second');
  clock.advance(PEER_LIMITS.rivalTimeoutMs - PEER_LIMITS.handshakeTimeoutMs + 100);
  expect([first.readyState, again.readyState]).toEqual([3, 1]);
  expect(transport.isConnected('a' as NodeId)).toBe(true);
});

test('a late message of a dead process does not refuse its successor, although a copy began a check earlier', () => {
  const { clock, arrive } = listening();
  const first = arrive('first');
  arrive('of the copy');
  clock.advance(PEER_LIMITS.rivalProofMs + 100);
  const second = arrive('second');
  first.emit('message', packFrame([PING]), true);
  clock.advance(100);
  expect(second.sentBytes).toBe(0);
  clock.advance(PEER_LIMITS.handshakeTimeoutMs);
  const again = arrive('second');
  clock.advance(PEER_LIMITS.rivalTimeoutMs - PEER_LIMITS.handshakeTimeoutMs);
  expect([first.readyState, again.readyState]).toEqual([3, 1]);
});

test('a process that was refused as a copy is admitted after its rival has died', () => {
  const { clock, transport, arrive } = listening();
  const first = arrive('first');
  const refused = arrive('second');
  clock.advance(PEER_LIMITS.rivalProofMs + 100);
  first.emit('message', packFrame([PING]), true);
  clock.advance(100);
  expect([first.readyState, refused.readyState, transport.copies().length]).toEqual([1, 3, 1]);
  // The first process loses power, which leaves its connection open.
  arrive('second');
  clock.advance(PEER_LIMITS.handshakeTimeoutMs);
  const again = arrive('second');
  clock.advance(PEER_LIMITS.rivalTimeoutMs - PEER_LIMITS.handshakeTimeoutMs + 100);
  expect([first.readyState, again.readyState, transport.copies().length]).toEqual([3, 1, 0]);
});

test('a node logs no lost link if a slow peer gives up its handshake before it has read the response', () => {
  const { clock, logged, arrive } = listening();
  const wire = arrive('first');
  clock.advance(PEER_LIMITS.handshakeTimeoutMs + 100);
  wire.emit('close');
  expect(logged).toEqual([]);
});

test('a node warns of a lost link if the peer has used it', () => {
  const { logged, arrive } = listening();
  const wire = arrive('first');
  wire.emit('message', packFrame([PING]), true);
  wire.emit('close');
  expect(logged).toEqual(['info connected to a peer', 'warn the link to a peer ended']);
});
