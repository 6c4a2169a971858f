/**
 * Members of one spread on several clients, with troubles of their own. An item never has two owners, and its fencing
 * tokens rise. Once the troubles and faults have ended, exactly the listed items run, in equal shares.
 */
import { type HeldLock, LockdError, type Spread } from '@lockd/client';
import { Violation } from '../../world/violation.ts';
import type { Drawn, SPREAD, Table } from './options.ts';
import { type Actor, clusterName, type Scope, type Stage, THROWN } from './scope.ts';

const NAME = 'tenants';
const POLL_MS = 1000;
/** Covers the faults of a program, a session's expiry, a backoff, and the rounds in which a failed member probes. */
const SETTLE_MS = 240_000;

export const SPREAD_ARGS = {
  /** How many further members the step starts. */
  peers: [1, 2, 0],
  /** What happens to the first of them. */
  trouble: ['none', 'items fail', 'items hang', 'list fails', 'list hangs', 'list is empty', 'stop'],
  afterMs: [2000, 0, 31_000],
  troubleMs: [3000, 25_000],
  /** The list from the start of the trouble on. */
  list: [undefined, [1, 2], [3, 4, 5, 6, 7, 8, 9, 10], []],
  /** How long a function takes to return after the abort. */
  stopMs: [0, 300],
} as const satisfies Table;

type SpreadStep = Drawn<typeof SPREAD_ARGS> & { readonly options?: Partial<Drawn<typeof SPREAD>> };

/** What the members of one spread have in common. */
interface Book {
  list: readonly number[];
  readonly members: Map<Actor, Spread<number>>;
  readonly terms: Map<number, { readonly term: HeldLock; readonly actor: Actor }>;
  /** When the latest trouble ends, or has ended. */
  calmFromMs: number;
  /** How often all members have found the spread settled, and left. */
  round: number;
}

const books = new WeakMap<Stage, Map<string, Book>>();

function bookOf({ stage, actor }: Scope): Book {
  const byName = books.get(stage) ?? new Map<string, Book>();
  const name = clusterName(actor, NAME);
  const book = byName.get(name) ?? {
    list: [1, 2, 3, 4, 5],
    members: new Map(),
    terms: new Map(),
    calmFromMs: 0,
    round: 0,
  };
  books.set(stage, byName.set(name, book));
  return book;
}

export async function spreadItems(scope: Scope, step: SpreadStep): Promise<void> {
  const { stage, actor } = scope;
  const book = bookOf(scope);
  const peer = { ...step, call: 'spread', peers: step.peers - 1, trouble: 'none', list: undefined };
  // In a browser, the signals of these terms would interrupt the client's jobs at `close()`, unknown to the observer.
  if (actor.options.asInBrowser === true) return;
  if (step.peers > 0) stage.startElsewhere?.(actor, peer);
  if (book.members.has(actor)) return;

  const fromMs = stage.nowMs() + step.afterMs;
  const untilMs = fromMs + step.troubleMs;
  const has = (trouble: SpreadStep['trouble']): boolean =>
    step.trouble === trouble && fromMs <= stage.nowMs() && stage.nowMs() < untilMs;
  const items = async (): Promise<readonly number[]> => {
    if (has('list fails')) throw THROWN;
    if (has('list hangs')) await new Promise(() => {});
    return has('list is empty') ? [] : book.list;
  };
  const onError = (error: unknown): void => {
    const isOfList = step.trouble === 'list hangs' && error instanceof LockdError && error.code === 'LOCKD_INVALID';
    try {
      if (!isOfList) stage.witness.stepEnded(actor, { call: 'spread' }, error);
    } catch (violation) {
      stage.fail(violation);
    }
  };
  const { lease } = step.options ?? {};
  const spread = actor.client.spread(NAME, { ...step.options, items, onError }, async (id, term) => {
    checkStart(scope, book, id, term);
    while (!term.signal.aborted) {
      if (has('items fail')) throw THROWN;
      if (has('items hang')) await stage.sleep(untilMs - stage.nowMs());
      else await pause(stage, term.signal);
      if (lease !== undefined && !term.signal.aborted) await term.extend(lease);
    }
    if (step.stopMs > 0) await stage.sleep(step.stopMs);
  });
  book.members.set(actor, spread);
  book.calmFromMs = Math.max(book.calmFromMs, untilMs);
  void stage.sleep(step.afterMs).then(() => (book.list = step.list ?? book.list));
  // In the background, because an enclosing lock would otherwise be held for minutes.
  stage.spawn(stayUntilSettled(scope, book, step.trouble === 'stop' ? fromMs : Number.POSITIVE_INFINITY));
}

/** Leaves no listener on the signal, which outlasts many pauses. */
function pause(stage: Stage, signal: AbortSignal): Promise<void> {
  return stage.sleep(POLL_MS, AbortSignal.any([signal]));
}

function checkStart({ stage, actor }: Scope, { terms }: Book, id: number, term: HeldLock): void {
  const earlier = terms.get(id);
  // Such a client learns only later that a broken connection has freed its locks.
  const isCertain = [actor, earlier?.actor].every((each) => each?.options.onDisconnect !== 'release');
  const both = `${actor.name} starts ${id} with the token ${term.token}, after ${earlier?.actor.name} with ${earlier?.term.token}`;
  if (earlier !== undefined && isCertain && (earlier.term.held || term.token <= earlier.term.token))
    stage.fail(new Violation('an item has one owner', both));
  terms.set(id, { term, actor });
}

async function stayUntilSettled({ stage, actor }: Scope, book: Book, leavesAtMs: number): Promise<void> {
  const { round } = book;
  for (; book.round === round && !actor.isClosing && stage.nowMs() < leavesAtMs; await stage.sleep(POLL_MS)) {
    const problem = problemOf(book);
    if (problem === undefined && stage.nowMs() > book.calmFromMs) book.round++;
    if (problem !== undefined && stage.nowMs() > book.calmFromMs + SETTLE_MS)
      throw new Violation('a spread settles', problem);
    // A long wait for the balance is no standstill.
    stage.witness.stepEnded(actor, { call: 'spread' });
  }
  const spread = book.members.get(actor);
  book.members.delete(actor);
  book.calmFromMs = Math.max(book.calmFromMs, stage.nowMs());
  await spread?.stop();
}

function problemOf({ list, members }: Book): string | undefined {
  const shares = [...members].flatMap(([actor, { owned }]) => (actor.isClosing ? [] : [owned]));
  const sizes = shares.map(({ length }) => length);
  const running = shares.flat().sort((a, b) => a - b);
  const isSettled = running.join() === list.join() && Math.max(...sizes) - Math.min(...sizes) <= 1;
  return isSettled ? undefined : `the list is ${JSON.stringify(list)}, and the members own ${JSON.stringify(shares)}`;
}
