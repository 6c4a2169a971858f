import { printable } from '@lockd/client/portable';
import type { NodeId } from '@lockd/raft';
import type { OpenDriver } from '@lockd/raft/node';
import type { Clock } from '../support/clock.ts';
import type { PeerHello } from './handshake.ts';
import type { PeerAddresses } from './peer-addresses.ts';
import type { PeerTransport } from './peer-transport.ts';

export interface CopyCheckDependencies {
  readonly self: NodeId;
  readonly clock: Pick<Clock, 'after'>;
  readonly driver: Pick<OpenDriver, 'status' | 'identity' | 'pendingCopyCheck' | 'reportCopyCheck'>;
  readonly transport: Pick<PeerTransport, 'inquire'>;
  readonly addresses: Pick<PeerAddresses, 'addressesOf' | 'ownPeerAddress'>;
}

const TICK_MS = 500;
/** How long silent addresses are asked. It counts ticks, so that a pause of this process is not taken for silence. */
const QUIET_TICKS = 6;

interface Witness {
  readonly address: string;
  state: 'silent' | 'agrees' | 'objects';
  isAsked: boolean;
}

/**
 * Decides whether an only voter may serve from a data directory that was copied or moved. It needs no vote, so no other
 * node could stop it later. It asks its learners and its recorded address for their handshakes, which disturbs no link.
 */
export class CopyCheck {
  readonly #dependencies: CopyCheckDependencies;
  /** Undefined unless a check is running. */
  #witnesses: readonly Witness[] | undefined;
  #quietTicks = 0;

  constructor(dependencies: CopyCheckDependencies) {
    this.#dependencies = dependencies;
  }

  /** Starts the check if the driver waits for one. The node must be listening. */
  startIfPending(): void {
    const { self, driver, addresses } = this.#dependencies;
    const pending = driver.pendingCopyCheck();
    if (pending === undefined || this.#witnesses !== undefined) return;
    const all = [...pending.members].flatMap(([member, recorded]) => {
      const known = member === self ? [] : addresses.addressesOf(member);
      return known.length > 0 ? known : (recorded ?? []);
    });
    this.#witnesses = [...new Set(all)]
      .filter((address) => address !== addresses.ownPeerAddress)
      .map((address) => ({ address, state: 'silent', isAsked: false }));
    this.#quietTicks = 0;
    this.#tick(this.#witnesses);
  }

  #tick(witnesses: readonly Witness[]): void {
    const { clock, driver, transport } = this.#dependencies;
    if (witnesses.every(({ state }) => state === 'agrees') || this.#quietTicks++ >= QUIET_TICKS)
      driver.reportCopyCheck({ type: 'clear' });
    if (driver.pendingCopyCheck()?.isOutdated !== false) {
      this.#witnesses = undefined;
      return;
    }
    for (const witness of witnesses.filter(({ isAsked }) => !isAsked)) {
      witness.isAsked = true;
      transport.inquire(witness.address, (hello, hasOtherTls) => {
        witness.isAsked = false;
        if (hello !== undefined) witness.state = this.#judge(witness.address, hello);
        else witness.state = hasOtherTls === true ? this.#judgeOtherTls(witness.address) : 'silent';
        if (witness.state === 'objects') this.#quietTicks = 0;
      });
    }
    clock.after(TICK_MS, () => this.#tick(witnesses));
  }

  /** The original may have another peer secret, as it has if it chose its own after the copy was made. */
  #judgeOtherTls(address: string): Witness['state'] {
    const { self, driver } = this.#dependencies;
    if (driver.pendingCopyCheck()?.members.get(self) !== address) return 'silent';
    const evidence = `a server with other peer credentials runs at ${address}, and may be ${self}. If it is not, start this node with --moved`;
    driver.reportCopyCheck({ type: 'running', evidence });
    return 'objects';
  }

  #judge(address: string, { name, identity, standing }: PeerHello): Witness['state'] {
    const { self, driver } = this.#dependencies;
    const own = driver.identity();
    // An address may have been reused, or be another name of this process.
    if (own?.clusterId === undefined || identity.clusterId !== own.clusterId || identity.start === own.start)
      return 'agrees';
    const by = printable(name, 'name');
    if (name === self) driver.reportCopyCheck({ type: 'running', evidence: `${self} already runs at ${address}` });
    else if ((standing?.commitIndex ?? 0) > driver.status().lastIndex) driver.reportCopyCheck({ type: 'outdated', by });
    // This finds an original that only the learner can reach.
    else if (standing?.hasLeader === true)
      driver.reportCopyCheck({ type: 'running', evidence: `${by} follows a leader that runs elsewhere` });
    else return 'agrees';
    return 'objects';
  }
}
