import { Internet, type Party, type Resolver } from 'lockd/service';

/** A host that never answers. */
const NOWHERE = 'nowhere';

/** The address to which Debian resolves a machine's own name. */
const OWN_LOOPBACK = '127.0.1.1';

/** Returns the DNS name of a machine. Its host name, such as `h1`, stands for its private IP address. */
export const nameOf = (machine: string): string => `${machine}.test`;
/** Returns the address of a machine's default route, at which a firewall drops the connections of other machines. */
const publicAddressOf = (machine: string): string => `public-${machine}`;

/** Returns the private address that a machine has while it is `renumbered`. */
export const otherAddressOf = (machine: string): string => `other-${machine}`;

type Group = (host: string) => boolean;

/** The network between the instances, with partitions that the checks can query, and firewalls. */
export class Network extends Internet {
  /** Hosts whose firewall drops new incoming connections to the peer port. Their outgoing connections still work. */
  readonly blockedPeerPorts: Set<string> = new Set();
  /** Machines that resolve their own name to loopback. */
  readonly debian: Set<string> = new Set();
  /** Machines that cannot resolve names yet. */
  readonly withoutDns: Set<string> = new Set();
  /** Machines that have another private address than usual, to which their name resolves. */
  readonly renumbered: Set<string> = new Set();
  /** For a machine whose name resolves to another machine: that other one. Open connections stay. */
  readonly movedNames: Map<string, string> = new Map();
  /** The machine that accepted each connection from another machine. */
  readonly accepted: string[] = [];
  readonly #withoutInterface = new Set<string>();
  readonly #cuts = new Set<string>();
  /** Groups of hosts that are partitioned from all other hosts, including hosts that start later. */
  #groups: Group[] = [];
  readonly #hosts = new Set<string>();

  override cut(from: string, to: string): () => void {
    if (from === to) return () => {};
    this.#cuts.add(`${from}>${to}`);
    return super.cut(from, to);
  }

  override mendAll(): void {
    this.#cuts.clear();
    this.#groups = [];
    this.withoutDns.clear();
    this.#withoutInterface.clear();
    super.mendAll();
  }

  /** Adds a host, or powers it on again. */
  override lit(host: string): void {
    super.lit(host);
    if (this.#hosts.has(host)) return;
    this.#hosts.add(host);
    for (const group of this.#groups) this.#separate(group, host);
  }

  /** Cuts some hosts off from all others, in both directions. */
  isolate(inside: readonly string[] | Group): void {
    const group = typeof inside === 'function' ? inside : (host: string) => inside.includes(host);
    this.#groups.push(group);
    for (const host of this.#hosts) if (group(host)) this.#separate(group, host);
  }

  connects(one: string, other: string): boolean {
    return !this.#cuts.has(`${one}>${other}`) && !this.#cuts.has(`${other}>${one}`);
  }

  /** Takes a machine's private address away until `mendAll`. */
  removeInterface(machine: string): void {
    this.#withoutInterface.add(machine);
    this.isolate([machine]);
  }

  resolverOf(machine: string): Resolver {
    const own = (): string =>
      this.#withoutInterface.has(machine) ? publicAddressOf(machine) : this.#addressOf(machine);
    return {
      addressesOf: async (name) => {
        const host = this.#resolve(machine, name);
        if (host === NOWHERE) throw new Error(`getaddrinfo EAI_AGAIN ${name}`);
        return [host];
      },
      isLocal: (host) => [OWN_LOOPBACK, publicAddressOf(machine), own()].includes(host),
      sourceOf: async () => own(),
      isListening: () => Promise.reject(new Error('only commands use this')),
    };
  }

  /** `address` is `HOST:PORT`, where the host is one of the addresses of the listener's machine. */
  override listen(address: string, listening: Parameters<Internet['listen']>[1]): void {
    super.listen(`${listening.host} ${address}`, {
      ...listening,
      onSocket: (socket) => {
        if (socket.remoteHost !== listening.host) this.accepted.push(listening.host);
        listening.onSocket(socket);
      },
    });
  }

  /** Resolves and routes `address`, a URL or `HOST:PORT`, as the caller's machine does. */
  override dial(from: Party, _: string, address: string, offered?: readonly string[]): ReturnType<Internet['dial']> {
    const [name = '', port] = address.replace(/^wss?:\/\//, '').split(':');
    const host = this.#resolve(from.host, name);
    const isLocal = host === OWN_LOOPBACK || host === publicAddressOf(from.host);
    const machine = host.replace(otherAddressOf(''), '');
    const isGone = host !== this.#addressOf(machine) || host.startsWith(publicAddressOf(''));
    const isDropped = isGone || (port === '7201' && this.blockedPeerPorts.has(host));
    const to = isLocal ? from.host : isDropped ? NOWHERE : machine;
    this.wentDark(NOWHERE);
    return super.dial(from, to, `${to} ${host}:${port}`, offered);
  }

  #resolve(machine: string, name: string): string {
    if (!name.endsWith(nameOf(''))) return name;
    if (name === nameOf(machine) && this.debian.has(machine)) return OWN_LOOPBACK;
    const named = name.slice(0, -nameOf('').length);
    return this.withoutDns.has(machine) ? NOWHERE : this.#addressOf(this.movedNames.get(named) ?? named);
  }

  #addressOf(machine: string): string {
    return this.renumbered.has(machine) ? otherAddressOf(machine) : machine;
  }

  #separate(group: Group, host: string): void {
    for (const other of this.#hosts) {
      if (group(other) === group(host)) continue;
      this.cut(other, host);
      this.cut(host, other);
    }
  }
}
