import { type HoldInfo, LIMITS, type LockHistory, type Period } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';
import { isCount } from '../lock-table/commands/shape.ts';
import { type AppSender, type HistoryPayload, payloadContent } from '../peers/app-payload.ts';
import type { NodeVersion } from '../peers/node-version.ts';
import { type Clock, within } from '../support/clock.ts';
import type { History, NodeHistory } from './history.ts';
import { type HistoryQuery, union } from './history-lines.ts';

/** Members that support this cluster level answer requests for their history. */
const HISTORY_LEVEL = 3;
/** A member that takes longer is left out. */
const TIMEOUT_MS = 3000;
/** Collections in progress on one node. */
const MAX_COLLECTIONS = 16;

export interface ClusterHistoryDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly own: Pick<History, 'read'>;
  readonly peers: AppSender & { versionOf(peer: NodeId): Pick<NodeVersion, 'level' | 'tableBudgetBytes'> | undefined };
}

/** Collects the history of a name from all members, and answers their requests for this node's part. */
export class ClusterHistory {
  readonly #dependencies: ClusterHistoryDependencies;
  readonly #asked = new Map<number, (answer: NodeHistory | undefined) => void>();
  #nextId: number;
  #collections = 0;

  constructor(dependencies: ClusterHistoryDependencies) {
    this.#dependencies = dependencies;
    // A late answer to this node's previous run must not match a new request.
    this.#nextId = Math.max(0, Math.floor(dependencies.clock.wallMs())) * 1000;
  }

  /** Resolves to the merged history, or to undefined if too many collections are in progress. Never rejects. */
  async collect(members: readonly string[], query: HistoryQuery): Promise<LockHistory | undefined> {
    if (this.#collections >= MAX_COLLECTIONS) return undefined;
    this.#collections++;
    const { self, clock, own } = this.#dependencies;
    const nodes = [...new Set([self, ...members])] as NodeId[];
    const answers = await Promise.all(
      nodes.map((node) => (node === self ? within(clock, TIMEOUT_MS, own.read(query)) : this.#ask(node, query))),
    );
    this.#collections--;
    const received = answers.filter((answer) => answer !== undefined);
    return {
      ...merged(received, query, clock.wallMs()),
      nodes: nodes.filter((_, place) => answers[place] !== undefined).sort(),
      missingNodes: nodes.filter((_, place) => answers[place] === undefined).sort(),
    };
  }

  async #ask(peer: NodeId, query: HistoryQuery): Promise<NodeHistory | undefined> {
    const { peers, clock } = this.#dependencies;
    const { level = 0, tableBudgetBytes } = peers.versionOf(peer) ?? {};
    // Earlier versions close the link on an unknown message. A later one whose level is pinned still advertises its budget.
    if (level < HISTORY_LEVEL && tableBudgetBytes === undefined) return undefined;
    const id = this.#nextId++;
    if (!peers.sendApp(peer, { type: 'history', id, json: JSON.stringify(query) })) return undefined;
    const answer = await within(
      clock,
      TIMEOUT_MS,
      new Promise<NodeHistory | undefined>((resolve) => this.#asked.set(id, resolve)),
    );
    this.#asked.delete(id);
    return answer;
  }

  onPayload(from: NodeId, { type, id, json }: HistoryPayload): void {
    const content = (payloadContent(json) ?? {}) as Readonly<Record<string, unknown>>;
    if (type === 'history-answer') {
      const isValid =
        ['holds', 'covered'].every((key) => isListOfMaps(content[key])) && isListOfMaps(content['current'] ?? []);
      this.#asked.get(id)?.(isValid ? (content as unknown as NodeHistory) : undefined);
      return;
    }
    const { name, since, until, limit } = content;
    if (typeof name !== 'string' || !isCount(since) || !isCount(until) || !isCount(limit)) return;
    const { own, peers } = this.#dependencies;
    void own.read({ name, since, until, limit: Math.min(limit, LIMITS.maxRowsPerReport) }).then((records) => {
      peers.sendApp(from, { type: 'history-answer', id, json: JSON.stringify(records ?? {}) });
    });
  }
}

function isListOfMaps(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === 'object' && item !== null);
}

function merged(
  answers: readonly NodeHistory[],
  { name, since, limit }: HistoryQuery,
  wallMs: number,
): Omit<LockHistory, 'nodes' | 'missingNodes'> {
  const ended = distinct(answers.flatMap(({ holds }) => holds));
  const all = [...ended.values()].sort((a, b) => b.until - a.until || b.token - a.token);
  const holds = all.slice(0, limit);
  const isMore = all.length > limit;
  const current = distinct(answers.flatMap((answer) => answer.current ?? []));
  // A hold of the requested period may have ended at any time after its start, so all later gaps matter.
  let reached = isMore ? (holds.at(-1)?.until ?? wallMs) : since;
  const gaps: Period[] = [];
  for (const period of [...union(answers.flatMap(({ covered }) => covered)), { since: wallMs, until: wallMs }]) {
    const until = Math.min(period.since, wallMs);
    if (until > reached) gaps.push({ since: reached, until });
    reached = Math.max(reached, period.until);
  }
  return {
    name,
    current: [...current].flatMap(([key, hold]) => (ended.has(key) ? [] : [hold])),
    holds,
    isMore,
    gaps: gaps.toReversed(),
  };
}

/** Keeps the first record of each grant, but prefers one with an exact start. */
function distinct<Hold extends HoldInfo>(holds: readonly Hold[]): Map<string, Hold> {
  const byGrant = new Map<string, Hold>();
  for (const hold of holds) {
    const key = `${hold.session}/${hold.handle}`;
    const known = byGrant.get(key);
    if (known === undefined || (known.isApproximate === true && hold.isApproximate !== true)) byGrant.set(key, hold);
  }
  return byGrant;
}
