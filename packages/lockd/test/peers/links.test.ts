import { createServer, type Server, type Socket } from 'node:net';
import { type AppendRequest, logIndex, type Message, type NodeId, runOf, term } from '@lockd/raft';
import type { PeerIdentity, PeerVerdict, TransportHandler } from '@lockd/raft/node';
import { freePorts, until } from '@lockd/testkit';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { Listener } from '../../src/gateway/listener.ts';
import { MetricsRegistry } from '../../src/metrics/registry.ts';
import { dialPeer } from '../../src/peers/dial.ts';
import { PEER_LIMITS } from '../../src/peers/limits.ts';
import { PeerTransport } from '../../src/peers/peer-transport.ts';
import { type Clock, realClock } from '../../src/support/clock.ts';
import type { Logger } from '../../src/support/log.ts';
import { takeTurns } from '../support/turns.ts';

const SOFTWARE = { software: 'test', level: 1, sinceMs: 0, isEmbedded: false };
const cleanups: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

let stalledMs = 0;
const clock: Clock = { ...realClock, nowMs: () => realClock.nowMs() + stalledMs };

/** Simulates a stall of this process: blocks for one real second, and advances the clock by the rest. */
function stall(lengthMs: number): void {
  const realMs = 1000;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, realMs);
  stalledMs += lengthMs - realMs;
}

/** A peer transport that records all its events. */
class End {
  readonly name: string;
  readonly transport: PeerTransport;
  readonly heard: string[] = [];
  readonly logged: string[] = [];
  readonly messages: Message[] = [];
  verdict: PeerVerdict = { accept: true };
  /** If set, the node acts as a possible copy: it opens no connection until a peer dials it at its own address. */
  isApart = false;
  /** Data directory IDs of removed members. */
  readonly removed = new Set<string>();
  listener: Listener | undefined;
  readonly #identity: PeerIdentity;

  constructor(
    name: string,
    peers: Record<string, number>,
    bootstrapHash = 'same',
    identity: Partial<PeerIdentity> = {},
    isInstance = false,
  ) {
    this.name = name;
    this.#identity = { instanceId: `instance of ${name}`, incarnation: 1, clusterId: undefined, ...identity };
    const log: Logger = {
      debug() {},
      info: (message) => this.logged.push(message),
      warn: (message, fields) => this.logged.push(`${message}: ${String(fields?.['reason'])}`),
      error: (message, fields) => this.logged.push(`${message}: ${String(fields?.['code'])}`),
    };
    this.transport = new PeerTransport({
      metrics: new MetricsRegistry(),
      name: name as NodeId,
      peers: new Map(Object.entries(peers).map(([peer, port]) => [peer as NodeId, `127.0.0.1:${port}`])),
      bootstrapHash,
      isInstance,
      dial: dialPeer,
      turns: takeTurns(clock, () => this.transport.flush()),
      clock,
      random: () => 0,
      log,
    });
  }

  /** Listens on `port` and starts the transport. `toldPort` is the port that the node advertises. */
  async start(port: number, toldPort = port): Promise<void> {
    this.listener = await Listener.open({
      address: { host: '127.0.0.1', port },
      what: 'peers',
      maxPayloadBytes: PEER_LIMITS.maxFrameBytes,
      onSocket: (socket) => this.transport.accept(socket),
      onRequest: (_request, response) => response.end(),
    });
    const handler: TransportHandler = {
      onMessage: (message) => this.messages.push(message),
      onSnapshot: () => {},
      onProbe: () => {},
      onUnreachable: (peer) => this.heard.push(`unreachable ${peer}`),
      onLinkClosed: (peer) => this.heard.push(`closed ${peer}`),
      onPeerIdentity: (_peer, identity) => {
        this.heard.push(`identity ${identity.instanceId}`);
        return this.verdict;
      },
      onRefused: (peer, code) => this.heard.push(`refused by ${peer}: ${code}`),
      onSought: () => {
        this.isApart = false;
      },
    };
    this.transport.start({
      handler,
      identity: () => this.#identity,
      isApart: () => this.isApart,
      clientAddress: `ws://client-of-${this.name}`,
      peerAddress: `127.0.0.1:${toldPort}`,
      members: () => ({}),
      hasRemoved: (instanceId) => this.removed.has(instanceId),
      software: SOFTWARE,
      requiredLevel: () => 1,
      app: {
        onPayload: () => {},
        onMembersReported: () => {},
        onPeerUp: (peer) => this.heard.push(`up ${peer}`),
        onPeerDown: (peer) => this.heard.push(`down ${peer}`),
      },
    });
    cleanups.push(() => this.stop());
  }

  async stop(): Promise<void> {
    this.transport.stop('the test is over');
    await this.listener?.close();
    this.listener = undefined;
  }

  isUp(peer: string): boolean {
    return this.transport.isConnected(peer as NodeId);
  }
}

/** Starts two transports. `a` dials `b` through a proxy that the test can interrupt. */
async function pair(
  make: { readonly b?: (ports: Record<string, number>) => End } = {},
): Promise<{ a: End; b: End; proxy: Proxy; ports: number[] }> {
  const ports = await freePorts(3);
  const [portA, portB, portProxy] = ports as [number, number, number];
  const proxy = new Proxy(portB);
  await proxy.listen(portProxy);
  cleanups.push(() => proxy.close());
  const a = new End('a', { b: portProxy });
  const b = make.b?.({ a: portA }) ?? new End('b', { a: portA });
  await a.start(portA);
  await b.start(portB);
  return { a, b, proxy, ports };
}

/** A TCP proxy that the test can interrupt. */
class Proxy {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  isOpen = true;

  constructor(target: number) {
    this.#server = createServer((inbound) => {
      if (!this.isOpen) {
        inbound.destroy();
        return;
      }
      const outbound = new (inbound.constructor as new () => Socket)();
      outbound.connect(target, '127.0.0.1');
      for (const [from, to] of [
        [inbound, outbound],
        [outbound, inbound],
      ] as const) {
        this.#sockets.add(from);
        from.on('error', () => {});
        from.on('close', () => {
          this.#sockets.delete(from);
          to.destroy();
        });
        from.pipe(to);
      }
    });
  }

  listen(port: number): Promise<void> {
    return new Promise((resolve) => this.#server.listen(port, '127.0.0.1', resolve));
  }

  /** Destroys all current connections. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.cut();
    this.#server.close();
  }
}

const heartbeat = (from: string, to: string, round: number): Message =>
  ({ type: 'heartbeat', from, to, term: 1, commitIndex: 0, round }) as unknown as Message;

const append = (previousIndex: number, runs: AppendRequest['runs']): Message => ({
  type: 'append-request',
  from: 'a' as NodeId,
  to: 'b' as NodeId,
  term: term(1),
  previousIndex: logIndex(previousIndex),
  previousTerm: term(1),
  runs,
  commitIndex: logIndex(0),
});

describe('a link between two nodes', () => {
  test('two peers open one connection, learn each other’s client address, and exchange messages in both directions', async () => {
    const { a, b } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    expect(a.transport.clientAddressOf('b' as NodeId)).toBe('ws://client-of-b');
    expect(b.transport.clientAddressOf('a' as NodeId)).toBe('ws://client-of-a');
    a.transport.send(heartbeat('a', 'b', 1));
    b.transport.send(heartbeat('b', 'a', 2));
    await until('both messages', () => a.messages.length === 1 && b.messages.length === 1);
    expect(b.messages[0]).toEqual(heartbeat('a', 'b', 1));
    expect(b.heard.filter((word) => word === 'up a')).toHaveLength(1);
  });

  test('a peer connection delivers Raft appends in order, including empty ones, and lets heartbeats overtake them', async () => {
    const { a, b } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    const appends = 12;
    const entryBytes = 200_000;
    for (let index = 1; index <= appends; index++)
      a.transport.send(append(index - 1, [runOf(index, term(1), [new Uint8Array(entryBytes)])]));
    a.transport.send(append(appends, []));
    a.transport.send(heartbeat('a', 'b', 1));
    await until('all messages', () => b.messages.length === appends + 2);
    const indexes = b.messages.flatMap((message) =>
      message.type === 'append-request' ? [message.previousIndex as number] : [],
    );
    expect(indexes).toEqual([...indexes].sort((left, right) => left - right));
    // Heartbeats overtake queued appends.
    expect(b.messages[0]?.type).toBe('heartbeat');
  });

  test('a dropped peer connection is re-established, and a peer that still responds is not reported as crashed', async () => {
    const { a, b, proxy } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    // The test decides when the time for evidence ends, so that it does not depend on the speed of the machine.
    const deadlines = new Set<() => void>();
    vi.spyOn(clock, 'after').mockImplementation((ms, callback) => {
      if (ms !== PEER_LIMITS.evidenceTimeoutMs) return realClock.after(ms, callback);
      deadlines.add(callback);
      return () => void deadlines.delete(callback);
    });
    proxy.cut();
    await until('a second link', () => a.heard.filter((word) => word === 'up b').length === 2 && b.isUp('a'));
    for (const expire of deadlines) expire();
    expect([...a.heard, ...b.heard].filter((word) => word.startsWith('closed'))).toEqual([]);
  });

  test('after a peer connection drops, the node that dialed reports the peer as crashed if the peer’s port is closed', async () => {
    const { a, b, proxy } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    proxy.isOpen = false;
    await b.listener?.close();
    proxy.cut();
    await until('evidence', () => a.heard.includes('closed b'));
    expect(a.heard).toContain('down b');
  });

  test('after a peer connection drops, the node that accepted it reports the peer as crashed if the peer’s port is closed', async () => {
    const { a, b, proxy } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    proxy.isOpen = false;
    await a.listener?.close();
    proxy.cut();
    await until('evidence', () => b.heard.includes('closed a'));
  });

  test('a peer that shuts down gracefully is not reported as crashed', async () => {
    const { a, b } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    await b.stop();
    await until('the end', () => a.heard.includes('down b'));
    await realDelay(PEER_LIMITS.evidenceTimeoutMs + 50);
    expect(a.heard).not.toContain('closed b');
  });

  test('a node connects to a peer that has moved, although it was configured with only the peer’s old address', {
    tags: 'thorough',
  }, async () => {
    const [portA, portB, oldPortB] = (await freePorts(3)) as [number, number, number];
    const [a, b] = [new End('a', { b: oldPortB }), new End('b', { a: portA })];
    await a.start(portA);
    await b.start(portB);
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
  });

  test('a node that advertises a wrong address logs a warning that its peer responds but cannot reach it', {
    tags: 'thorough',
  }, async () => {
    const [portA, portB, oldPortB] = (await freePorts(3)) as [number, number, number];
    const [a, b] = [new End('a', { b: oldPortB }), new End('b', { a: portA })];
    await a.start(portA);
    await b.start(portB, oldPortB);
    await until('the warning', () => b.logged.find((line) => line.includes('cannot reach this node')));
    expect(b.logged.at(-1)).toContain(
      `cannot reach a peer: it responds, but cannot reach this node at 127.0.0.1:${oldPortB}`,
    );
    expect(b.transport.dialingWrongAddress()).toEqual(['a']);
    expect(a.transport.dialingWrongAddress()).toEqual([]);
  });

  test('the transport reports a peer to Raft as unreachable when that peer is removed from the cluster', async () => {
    const { a, b } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    a.transport.setPeers(new Map());
    expect(a.heard).toContain('unreachable b');
  });

  test('a working peer connection stays up when the node mistakenly dials the same address to reach a different member', {
    tags: 'thorough',
  }, async () => {
    const [portA, portC] = (await freePorts(2)) as [number, number];
    const [a, c] = [new End('a', { b: portC, c: portC }), new End('c', { a: portA, b: portA })];
    await a.start(portA);
    await c.start(portC);
    await until('the refusal', () => a.logged.includes('refused a peer: wrong-address'));
    await until('both ends up', () => a.isUp('c') && c.isUp('a'));
    await realDelay(PEER_LIMITS.refusedRedialDelayMs + 500);
    expect([...a.heard, ...c.heard].filter((word) => /^(down|refused)/.test(word))).toEqual([]);
  });

  test('a peer connection survives a long process pause, because pending messages are read before the idle check', {
    tags: 'thorough',
  }, async () => {
    const [portA, portB] = (await freePorts(2)) as [number, number];
    const [a, b] = [new End('a', { b: portB }), new End('b', { a: portA })];
    await a.start(portA);
    await b.start(portB);
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      from.transport.send(heartbeat(from.name, to.name, 1));
      from.transport.flush();
    }
    stall(PEER_LIMITS.silentAfterMs + 1000);
    await until('both messages', () => a.messages.length === 1 && b.messages.length === 1);
    expect([...a.heard, ...b.heard].filter((word) => word.startsWith('down'))).toEqual([]);
  });

  test('forwarding a command to a disconnected peer fails without reporting the peer to Raft as unreachable', async () => {
    const [portA, portB] = (await freePorts(2)) as [number, number];
    const a = new End('a', { b: portB });
    await a.start(portA);
    const before = [...a.heard];
    const forward = { type: 'forward', batch: 1, start: 0, ends: Uint32Array.of(8), bytes: new Uint8Array(8) } as const;
    expect(a.transport.sendApp('b' as NodeId, forward)).toBe(false);
    // Reporting the peer as unreachable would wake the main loop, which would retry the command: a busy loop.
    expect(a.heard).toEqual(before);
  });

  test('a peer connection is closed as `malformed` after an invalid frame, and is then re-established', {
    tags: 'thorough',
  }, async () => {
    const { a, b } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    a.transport.send({
      type: 'heartbeat',
      from: 'a',
      to: 'b',
      term: -1,
      commitIndex: 0,
      round: 0,
    } as unknown as Message);
    await until('the refusal', () => a.heard.includes('refused by b: malformed'));
    expect(b.messages).toEqual([]);
    await until('a second link', () => b.isUp('a'));
  });
});

describe('the log of unreachable peers', () => {
  const complaints = ({ logged }: End): string[] => logged.filter((line) => line.startsWith('cannot reach a peer'));

  test.each(['a', 'c'])(
    'the node named %s logs a peer whose port is closed only once, with the connection error',
    { tags: 'thorough' },
    async (name) => {
      const [own, nobody] = (await freePorts(2)) as [number, number];
      const end = new End(name, { b: nobody });
      await end.start(own);
      await realDelay(100);
      // No warning yet, because the peer may still be starting.
      expect(complaints(end)).toEqual([]);
      stalledMs += PEER_LIMITS.warnAfterMs;
      await until('the word', () => complaints(end).length > 0);
      await realDelay(1000);
      expect(complaints(end)).toEqual([`cannot reach a peer: connect ECONNREFUSED 127.0.0.1:${nobody}`]);
    },
  );

  test('a peer that has stopped in order causes a warning only if it stays away', async () => {
    const { a, b } = await pair();
    await until('both ends up', () => a.isUp('b') && b.isUp('a'));
    await b.stop();
    await until('the goodbye', () => a.logged.includes('the link to a peer ended'));
    stalledMs += PEER_LIMITS.warnAfterMs;
    await until('the note', () => a.logged.includes('waiting for a peer that has stopped'));
    expect(complaints(a)).toEqual([]);
    stalledMs += PEER_LIMITS.restartMs;
    await until('the warning', () => complaints(a).length > 0);
  });

  test('a node that finds another service at a peer’s address logs one warning that suggests checking the peer port', async () => {
    const [own, other] = (await freePorts(2)) as [number, number];
    const forClients = new WebSocketServer({ port: other, host: '127.0.0.1' });
    let attempts = 0;
    forClients.on('connection', (socket) => {
      attempts++;
      socket.close(1002);
    });
    cleanups.push(() => forClients.close());
    const a = new End('a', { b: other });
    await a.start(own);
    await until('the first attempt to have failed', () => attempts > 1);
    stalledMs += PEER_LIMITS.warnAfterMs;
    await until('the word', () => complaints(a).length > 0);
    expect(complaints(a)).toEqual([expect.stringContaining('peer port')]);
  });
});

describe('a second process with a member’s data directory', () => {
  const start = (name: string, peers: Record<string, number>, word: string): End =>
    new End(name, peers, 'same', { instanceId: `instance of ${name}`, start: word });

  test.each([
    ['dials', 'a', 'b'],
    ['is dialled', 'c', 'b'],
  ])(
    'a second process that uses a copy of a member’s data directory is refused, and the member stays connected (the member %s)',
    { tags: 'thorough' },
    async (_how, name, peer) => {
      const [portMember, portPeer, portCopy] = (await freePorts(3)) as [number, number, number];
      const member = start(name, { [peer]: portPeer }, 'first');
      const other = start(peer, { [name]: portMember }, 'only');
      await member.start(portMember);
      await other.start(portPeer);
      await until('both ends up', () => member.isUp(peer) && other.isUp(name));
      const copy = start(name, { [peer]: portPeer }, 'second');
      // The proof that the member runs must arrive in the last second of a handshake. The pings of an idle link can be
      // 1.5 s apart, and miss it repeatedly.
      const heartbeats = setInterval(() => member.transport.send(heartbeat(name, peer, 1)), 100);
      cleanups.push(() => clearInterval(heartbeats));
      await copy.start(portCopy);
      await until('the refusal', () => copy.heard.includes(`refused by ${peer}: already-running`));
      expect(other.transport.copies()).toMatchObject([
        { name, client: `ws://client-of-${name}`, isOriginalThere: true, start: 'second' },
      ]);
      expect([...member.heard, ...other.heard].filter((word) => word.startsWith('down'))).toEqual([]);
    },
  );

  test('a second process with a member’s data directory is accepted if the first process no longer responds', {
    tags: 'thorough',
  }, async () => {
    const [portPeer, portMember] = (await freePorts(2)) as [number, number];
    const other = start('b', { a: portMember }, 'only');
    await other.start(portPeer);
    const silent = new WebSocket(`ws://127.0.0.1:${portPeer}/`);
    const hello = { type: 'hello', version: 1, name: 'a', instanceId: 'instance of a', incarnation: 1, start: 'first' };
    silent.on('open', () => silent.send(JSON.stringify({ ...hello, software: SOFTWARE })));
    cleanups.push(() => silent.terminate());
    await until('the first one', () => other.isUp('a'));
    const again = start('a', { b: portPeer }, 'second');
    await again.start(portMember);
    await until('the second one', () => again.isUp('b'));
    expect(again.heard.filter((word) => word.startsWith('refused'))).toEqual([]);
  });

  test('a node started on a copied data directory stays disconnected from its peers until one of them dials its new address', {
    tags: 'thorough',
  }, async () => {
    const [portPeer, portMember, portCopy] = (await freePorts(3)) as [number, number, number];
    const other = start('b', { a: portMember }, 'only');
    await other.start(portPeer);
    const copy = start('a', { b: portPeer }, 'second');
    copy.isApart = true;
    await copy.start(portCopy);
    await until('the question', () => other.transport.copies().length > 0);
    expect(other.transport.copies()).toMatchObject([{ name: 'a', isOriginalThere: false }]);
    await realDelay(PEER_LIMITS.askAfterMs + 500);
    expect([copy.isApart, copy.isUp('b'), other.heard]).toEqual([true, false, []]);
    other.transport.setPeers(new Map([['a' as NodeId, [`127.0.0.1:${portCopy}`]]]));
    await until('the link', () => copy.isUp('b') && other.isUp('a'));
    expect(other.transport.copies()).toEqual([]);
  });
});

describe('refused peers', () => {
  const cases: readonly [string, (ports: Record<string, number>) => End, string][] = [
    ['another initial cluster', (ports) => new End('b', ports, 'other'), 'another-bootstrap'],
    ['a name other than the one dialed', (ports) => new End('c', ports), 'wrong-address'],
    ['the node’s own name', (ports) => new End('a', { b: ports['a'] as number }), 'same-name'],
  ];
  test.each(cases)(
    'a node refuses a peer with an unacceptable handshake (the peer presents %s)',
    async (_what, makeB, code) => {
      const { a } = await pair({ b: makeB });
      await until('the refusal', () => a.logged.some((line) => line.endsWith(`: ${code}`)));
      expect(a.isUp('b')).toBe(false);
    },
  );

  test('a peer refusal, such as for a different cluster ID, is logged only once on each side', async () => {
    const { a, b } = await pair({
      b: (ports) => {
        const end = new End('b', ports);
        end.verdict = { accept: false, code: 'another-cluster', reason: 'not ours' };
        return end;
      },
    });
    await until(
      'the refusal at both',
      () => a.heard.includes('refused by b: another-cluster') && b.heard.includes('identity instance of a'),
    );
    await realDelay(200);
    expect(b.logged.filter((line) => line === 'refused a peer: another-cluster')).toHaveLength(1);
    expect(a.logged.filter((line) => line === 'refused by a peer: another-cluster')).toHaveLength(1);
    expect(b.transport.refusals()).toEqual(new Map([['a', 'not ours']]));
  });

  const hello = { type: 'hello', version: 1, name: 'z', instanceId: 'i', incarnation: 1, software: SOFTWARE };

  test('a member that was removed while offline is refused as `removed`, even if it normally waits to be dialed', {
    tags: 'thorough',
  }, async () => {
    const [portA, portB] = (await freePorts(2)) as [number, number];
    const [a, b] = [new End('a', {}), new End('b', { a: portA })];
    a.removed.add('instance of b');
    await a.start(portA);
    await b.start(portB);
    await until('the word', () => b.heard.includes('refused by a: removed'));
  });

  test('embedded nodes log a refused peer connection as info, not as an error, if the peer is not a known member yet', async () => {
    const [portA, portB] = (await freePorts(2)) as [number, number];
    const [a, b] = [new End('a', { b: portB }, 'same', {}, true), new End('b', {}, 'same', {}, true)];
    await b.start(portB);
    await a.start(portA);
    await until('the refusal', () => a.heard.includes('refused by b: unknown-node'));
    // The test logger appends the refusal's code only to errors, so these messages without a code were not errors.
    expect([a.logged, b.logged]).toEqual([['refused by a peer'], ['refused a peer']]);
  });

  test('an unknown peer is refused cleanly although its name exceeds the size limit of a WebSocket close reason', async () => {
    const { b, ports } = await pair();
    const socket = new WebSocket(`ws://127.0.0.1:${ports[1]}/`);
    socket.on('open', () => socket.send(JSON.stringify({ ...hello, name: 'ö'.repeat(200) })));
    const code = await new Promise<number>((resolve) => socket.on('close', resolve));
    expect([code, b.logged]).toEqual([4000, expect.arrayContaining(['refused a peer: unknown-node'])]);
  });

  test('the peer port refuses an unknown node, another protocol version and a malformed handshake, each with its own code', async () => {
    const { ports } = await pair();
    for (const [frame, code] of [
      [JSON.stringify(hello), 'unknown-node'],
      [JSON.stringify({ ...hello, version: 9, instanceId: undefined }), 'another-version'],
      ['nonsense', 'malformed'],
      [Buffer.from([0x93, 1, 2, 3]), 'malformed'],
    ] as const) {
      const socket = new WebSocket(`ws://127.0.0.1:${ports[1]}/`);
      const answer = await new Promise<string>((resolve, reject) => {
        socket.on('open', () => socket.send(frame));
        socket.on('message', (data) => resolve((data as Buffer).toString()));
        socket.on('error', reject);
      });
      expect(JSON.parse(answer)).toMatchObject({ type: 'refused', code });
      socket.terminate();
    }
  });
});

function realDelay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
