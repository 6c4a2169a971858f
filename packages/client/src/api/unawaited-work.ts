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
/** The source of a function whose only parameter is a callback. */
const ONLY_CALLBACK = new RegExp(`^(?:[\\w$\\s]*\\(\\s*${CALLBACK}\\s*\\)|${CALLBACK}\\s*=>)`);
/** Captures the last parameter of a function's source, and the text after it. */
const LAST_PARAMETER = /^[^()]*\([^()]*,\s*(\w+)[\s,]*\)(.*)/s;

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
  if (length === 1) return ONLY_CALLBACK.test(source);
  const [, name, rest = ''] = LAST_PARAMETER.exec(source) ?? [];
  if (name === undefined) return false;
  const has = (pattern: string): boolean => new RegExp(pattern).test(rest);
  const use = `(?:^|[^.\\w$])${name}\\b`;
  if (!isAwaitable && CALLBACK_NAME.test(name)) return has(use);
  // Many functions return a promise if their callback is omitted.
  const isOptional = has(`${use}\\s*[?&|=!]|(?:if\\s*\\(|typeof|[!&|=])\\s*${name}\\b`);
  return !isOptional && has(name === 'done' && source.startsWith('async') ? use : `${use}\\(`);
}

function isGenerator(value: object): boolean {
  const tag: unknown = 'next' in value && Reflect.get(value, Symbol.toStringTag);
  return tag === 'Generator' || tag === 'AsyncGenerator';
}

/** Members of subjects, stores, actors and event emitters, which do their work without a subscriber. */
const LIVE_MEMBERS = ['next', 'getState', 'getSnapshot', 'on'];

/** Uses only `in`, so that none of the application's getters runs. */
function isObservable(value: object): boolean {
  if (!('subscribe' in value)) return false;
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
