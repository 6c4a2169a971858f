import { Internet, type Party } from 'lockd/service';

/** A host that never answers. */
const NOWHERE = 'nowhere';

type Group = (host: string) => boolean;

/** The network between the instances, with partitions that the checks can query, and firewalls. */
export class Network extends Internet {
  /** Hosts whose firewall drops new incoming connections to the peer port. Their outgoing connections still work. */
  readonly blockedPeerPorts: Set<string> = new Set();
  readonly #cuts = new Set<string>();
  /** Groups of hosts that are partitioned from all other hosts, including hosts that start later. */
  #groups: Group[] = [];
  readonly #hosts = new Set<string>();

  override cut(from: string, to: string): () => void {
    this.#cuts.add(`${from}>${to}`);
    return super.cut(from, to);
  }

  override mendAll(): void {
    this.#cuts.clear();
    this.#groups = [];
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

  dialPeer(from: Party, address: string): ReturnType<Internet['dial']> {
    const host = address.slice(0, address.indexOf(':'));
    this.wentDark(NOWHERE);
    return this.dial(from, this.blockedPeerPorts.has(host) ? NOWHERE : host, address);
  }

  #separate(group: Group, host: string): void {
    for (const other of this.#hosts) {
      if (group(other) === group(host)) continue;
      this.cut(other, host);
      this.cut(host, other);
    }
  }
}
