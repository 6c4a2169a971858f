/**
 * Warns of work that outlives the function which a lock protects. Every call that takes such a function starts it with
 * `startWork`, and passes its awaited result to `checkResult`. The checks never throw, and are silent when in doubt.
 */
import { warnOnce } from '../protocol/index.ts';

/** The calls that run a function under a lock. */
export type WorkCall =
  | 'withLock'
  | 'withAll'
  | 'withPermit'
  | 'once'
  | 'cronJob'
  | 'schedule'
  | 'election.run'
  | 'locks.request';

const MISTAKES = {
  generator: [
    'returned a generator, which runs only when it is read',
    'Read it to its end inside the function. To stream under a lock, acquire the lock inside the generator',
  ],
  iterable: [
    'returned an async iterable, which lockd does not read',
    'Read it to its end inside the function. To stream under a lock, acquire the lock inside an async generator',
  ],
  pipe: [
    'returned a stream that is still being piped into',
    'Return pipeline(source, destination) of node:stream/promises',
  ],
  observable: [
    'returned an observable, which lockd does not subscribe to',
    'Return a promise of its end, such as lastValueFrom(observable)',
  ],
  callback: [
    'expects a callback such as `done`, but receives only the lock',
    'Remove that parameter, and return a promise that settles when the work has ended',
  ],
} as const;

const CALLBACK = '(?:done|cb|callback|next|finish|finished|complete|release|unlock)';
const CALLBACK_NAME = new RegExp(`^${CALLBACK}$`);
/** Captures the only parameter of a function's source, if it has the name of a callback. */
const ONLY_CALLBACK = new RegExp(`^(?:[\\w$\\s]*\\(\\s*)?(${CALLBACK})\\s*(?:\\)|=>)`);
/** Captures the last parameter of a function's source, and the text after it. */
const LAST_PARAMETER = /^[^()]*\([^()]*,\s*([\w$]+)[\s,]*\)(.*)/s;
const COMMENTS = /(?<=[\s(,])(?:\/\*.*?\*\/|\/\/[^\n]*)/gs;

/** The functions with several parameters whose whole source has been searched, which is too slow for every call. */
const searched = new WeakMap<object, boolean>();

/** Calls the application's function, and warns if it expects a callback. */
export function startWork<Lock extends { readonly name: string }, Result>(
  call: WorkCall,
  body: (lock: Lock) => Result,
  lock: Lock,
): Result {
  const result = body(lock);
  try {
    if (expectsCallback(body, result)) warnOf('callback', call, lock.name);
  } catch {
    // A proxy may refuse any access.
  }
  return result;
}

/** Warns if the awaited result of the application's function is work that has yet to run. */
export function checkResult(call: WorkCall, name: string, value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  try {
    if (isGenerator(value)) warnOf('generator', call, name);
    else if (isObservable(value)) warnOf('observable', call, name);
    else if (isLazyIterable(value)) warnOf('iterable', call, name);
    else if (isPipedInto(value)) warnOf('pipe', call, name);
  } catch {
    // A proxy may refuse any access.
  }
}

/** The number of parameters proves nothing, because a second one is often optional. So this reads the source. */
function expectsCallback(body: (lock: never) => unknown, result: unknown): boolean {
  const { length } = body;
  const isAwaitable = typeof result === 'object' && result !== null && 'then' in result;
  if (length < (isAwaitable ? 2 : 1)) return false;
  const source = Function.prototype.toString.call(body);
  if (length === 1) {
    const name = ONLY_CALLBACK.exec(source)?.[1];
    return name !== undefined && !source.includes(`${name}.`);
  }
  // A bound function has no source.
  if (body.name.startsWith('bound ')) return result === undefined;
  if (!searched.has(body)) searched.set(body, endsWithCallback(source.replace(COMMENTS, ''), isAwaitable));
  return searched.get(body) === true;
}

function endsWithCallback(source: string, isAwaitable: boolean): boolean {
  const [, name, rest = ''] = LAST_PARAMETER.exec(source) ?? [];
  if (name === undefined) return false;
  const word = `${name.replaceAll('$', '\\$')}(?![\\w$])`;
  const has = (pattern: string): boolean => new RegExp(pattern).test(rest);
  const use = `(?:^|[^.\\w$])${word}`;
  if (!isAwaitable && CALLBACK_NAME.test(name)) return has(use);
  // Many functions return a promise if their callback is omitted.
  const isOptional = has(`${use}\\s*[?&|=!]|(?:if\\s*\\(|typeof|[!&|=])\\s*${word}`);
  return !isOptional && has(name === 'done' && source.startsWith('async') ? use : `${use}\\(`);
}

/** Goes by shape, because a transpiled generator has no tag. Iterators over data have no `throw`. */
function isGenerator(value: object): boolean {
  if (!('next' in value && 'throw' in value)) return false;
  return (Symbol.iterator in value || Symbol.asyncIterator in value) && typeof value.throw === 'function';
}

/** Members of Node streams, web streams, watches and collections, any of which may need no lock. */
const DATA_MEMBERS = ['on', 'getReader', 'next', Symbol.iterator];

function isLazyIterable(value: object): boolean {
  if (!(Symbol.asyncIterator in value) || DATA_MEMBERS.some((member) => member in value)) return false;
  // A page of results has its rows already, and is iterable only to fetch further pages.
  return !Object.values(Object.getOwnPropertyDescriptors(value)).some((member) => Array.isArray(member.value));
}

interface NodeWritable {
  readonly writableEnded: boolean;
  readonly destroyed: boolean;
  listenerCount(event: string): number;
}

/** `source.pipe(destination)` returns the destination, and listens for its `unpipe` until the end. */
function isPipedInto(value: object): boolean {
  if (!('writableEnded' in value)) return false;
  const stream = value as NodeWritable;
  return !stream.writableEnded && !stream.destroyed && stream.listenerCount('unpipe') > 0;
}

/** Members of subjects, stores, actors and event emitters, which do their work without a subscriber. */
const LIVE_MEMBERS = ['next', 'getState', 'getSnapshot', 'on'];

/** Uses only `in`, so that none of the application's getters runs. */
function isObservable(value: object): boolean {
  if (!('subscribe' in value)) return false;
  // In RxJS, `subject.pipe()` returns a subject, whose operators run only for a subscriber.
  if ('next' in value && Object.hasOwn(value, 'operator')) return true;
  for (const member of LIVE_MEMBERS) if (member in value) return false;
  const { observable } = Symbol as { readonly observable?: symbol };
  return 'pipe' in value || '@@observable' in value || (observable !== undefined && observable in value);
}

function warnOf(mistake: keyof typeof MISTAKES, call: WorkCall, name: string): void {
  const [what, cure] = MISTAKES[mistake];
  const isJob = call === 'once' || call === 'cronJob' || call === 'schedule';
  const effect = isJob ? 'The job is recorded as done' : 'The lock is released';
  warnOnce(
    'LOCKD_UNAWAITED_WORK',
    `the function of \`${call}\` for ${JSON.stringify(name)} ${what}. ${effect} without waiting for that work. ${cure}`,
    `${call} ${mistake}`,
  );
}
