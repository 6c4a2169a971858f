/**
 * Members of one spread on several clients, with troubles of their own. An item never has two owners, and its fencing
 * tokens rise. No item stays with a broken member beside a healthy one. Once the troubles and faults have ended, exactly the listed items run, in equal shares.
 */
import { type HeldLock, LockdError, type Spread } from '@lockd/client';
import { Violation } from '../../world/violation.ts';
import type { Drawn, SPREAD, Table } from './options.ts';
import { type Actor, clusterName, type Scope, type Stage, THROWN } from './scope.ts';

const NAME = 'tenants';
const POLL_MS = 1000;
/** Covers the faults of a program, a session's expiry, a backoff, and the rounds in which a failed member probes. */
const SETTLE_MS = 240_000;
/** The timeout of a database that is out of reach. */
const SLOW_ERROR_MS = 30_000;
/** Covers two slow errors and the handover. */
const HANDOVER_MS = 90_000;
/** The least time for which items fail slowly. The faults of a program end before its last `HANDOVER_MS`. */
const SLOW_TROUBLE_MS = 150_000;

export const SPREAD_ARGS = {
  /** How many further members the step starts. */
  peers: [1, 2, 0],
  /** What happens to the first of them. */
  trouble: [
    'none',
    'items fail',
    'items fail slowly',
    'items return early',
    'items catch their errors',
    'items hang',
    'list fails',
    'list hangs',
    'list is empty',
    'stop',
  ],
  afterMs: [2000, 0, 31_000],
  troubleMs: [3000, 25_000],
  /** The list from the start of the trouble on. */
  list: [undefined, [1, 2], [3, 4, 5, 6, 7, 8, 9, 10], []],
  /** How long a function takes to return after the abort. */
  stopMs: [0, 300],
} as const satisfies Table;

/** The troubles that the SDK reports as mistakes. */
const REFUSED: readonly string[] = ['list hangs', 'items return early', 'items catch their errors'];

type SpreadStep = Drawn<typeof SPREAD_ARGS> & { readonly options?: Partial<Drawn<typeof SPREAD>> };

interface Member {
  readonly spread: Spread<number>;
  /** When it has joined, or its trouble ends. */
  readonly calmFromMs: number;
}

/** What the members of one spread have in common. */
interface Book {
  list: readonly number[];
  readonly members: Map<Actor, Member>;
  readonly terms: Map<number, { readonly term: HeldLock; readonly actor: Actor }>;
  /** When each item has last done its work. */
  readonly progress: Map<number, number>;
  /** When the list or the members have last changed. */
  changedMs: number;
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
    progress: new Map(),
    changedMs: 0,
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
  const untilMs = fromMs + (step.trouble === 'items fail slowly' ? SLOW_TROUBLE_MS : step.troubleMs);
  const has = (trouble: SpreadStep['trouble']): boolean =>
    step.trouble === trouble && fromMs <= stage.nowMs() && stage.nowMs() < untilMs;
  const items = async (): Promise<readonly number[]> => {
    if (has('list fails')) throw THROWN;
    if (has('list hangs')) await new Promise(() => {});
    return has('list is empty') ? [] : book.list;
  };
  const onError = (error: unknown): void => {
    const isOfTrouble = REFUSED.includes(step.trouble) && error instanceof LockdError && error.code === 'LOCKD_INVALID';
    try {
      if (!isOfTrouble) stage.witness.stepEnded(actor, { call: 'spread' }, error);
    } catch (violation) {
      stage.fail(violation);
    }
  };
  const { lease } = step.options ?? {};
  const query = async (): Promise<void> => {
    if (has('items fail') || has('items catch their errors')) throw THROWN;
    if (!has('items fail slowly')) return;
    await stage.sleep(SLOW_ERROR_MS);
    throw THROWN;
  };
  const work = async (id: number, term: HeldLock): Promise<void> => {
    // An early end must also be noticed before the first read of the signal.
    if (has('items return early')) return;
    await query();
    while (!term.signal.aborted && !has('items return early')) {
      book.progress.set(id, stage.nowMs());
      if (has('items hang')) await stage.sleep(untilMs - stage.nowMs());
      else await pause(stage, term.signal);
      if (lease !== undefined && !term.signal.aborted) await term.extend(lease);
      if (!term.signal.aborted) await query();
    }
    if (step.stopMs > 0) await stage.sleep(step.stopMs);
  };
  const spread = actor.client.spread(NAME, { ...step.options, items, onError }, async (id, term) => {
    checkStart(scope, book, id, term);
    await work(id, term).catch((error: unknown) => {
      if (step.trouble !== 'items catch their errors' || error !== THROWN) throw error;
    });
  });
  book.members.set(actor, { spread, calmFromMs: step.trouble === 'none' ? stage.nowMs() : untilMs });
  book.changedMs = Math.max(book.changedMs, step.list === undefined ? stage.nowMs() : fromMs);
  book.calmFromMs = Math.max(book.calmFromMs, untilMs);
  void stage.sleep(step.afterMs).then(() => (book.list = step.list ?? book.list));
  if (step.trouble === 'items fail slowly')
    void stage.sleep(untilMs - stage.nowMs()).then(() => checkHandover(scope, book));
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

/** Called at the end of a member's slow errors. Judges only if all others have been healthy for long enough. */
function checkHandover({ stage, actor }: Scope, { list, members, progress, changedMs }: Book): void {
  const sinceMs = stage.nowMs() - HANDOVER_MS;
  const others = [...members].filter(([other]) => other !== actor);
  const areHealthy = others.every(([other, { calmFromMs }]) => !other.isClosing && calmFromMs < sinceMs);
  const stuck = list.filter((id) => (progress.get(id) ?? 0) < sinceMs);
  if (others.length > 0 && areHealthy && changedMs < sinceMs && stuck.length > 0)
    stage.fail(new Violation('a broken member loses its items', `${stuck.join()} make no progress on ${actor.name}`));
}

async function stayUntilSettled({ stage, actor }: Scope, book: Book, leavesAtMs: number): Promise<void> {
  const { round } = book;
  for (; book.round === round && !actor.isClosing && stage.nowMs() < leavesAtMs; await stage.sleep(POLL_MS)) {
    const problem = problemOf(book, stage.nowMs());
    if (problem === undefined && stage.nowMs() > book.calmFromMs) book.round++;
    if (problem !== undefined && stage.nowMs() > book.calmFromMs + SETTLE_MS)
      throw new Violation('a spread settles', problem);
    // A long wait for the balance is no standstill.
    stage.witness.stepEnded(actor, { call: 'spread' });
  }
  const member = book.members.get(actor);
  book.members.delete(actor);
  book.calmFromMs = Math.max(book.calmFromMs, stage.nowMs());
  book.changedMs = Math.max(book.changedMs, stage.nowMs());
  await member?.spread.stop();
}

function problemOf({ list, members, progress }: Book, nowMs: number): string | undefined {
  const isWorking = (id: number): boolean => (progress.get(id) ?? 0) >= nowMs - 2 * POLL_MS;
  const shares = [...members].flatMap(([actor, { spread }]) =>
    actor.isClosing ? [] : [spread.owned.filter(isWorking)],
  );
  const sizes = shares.map(({ length }) => length);
  const running = shares.flat().sort((a, b) => a - b);
  const isSettled = running.join() === list.join() && Math.max(...sizes) - Math.min(...sizes) <= 1;
  return isSettled
    ? undefined
    : `the list is ${JSON.stringify(list)}, and the members work on ${JSON.stringify(shares)}`;
}
