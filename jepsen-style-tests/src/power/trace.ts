/** Records the system calls that change files with strace, and parses its output. */
import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';

/** The calls by their effect. Some architectures have only the variants that end in `at`. */
const CALLS = {
  open: ['openat'],
  write: ['write', 'writev'],
  'write-at': ['pwrite64', 'pwritev'],
  truncate: ['truncate', 'ftruncate'],
  sync: ['fsync', 'fdatasync'],
  mkdir: ['mkdir', 'mkdirat'],
  rename: ['rename', 'renameat', 'renameat2'],
  link: ['link', 'linkat'],
  remove: ['unlink', 'unlinkat', 'rmdir'],
} as const;
type Effect = keyof typeof CALLS;
const EFFECTS = new Map<string, Effect>(
  Object.entries(CALLS).flatMap(([effect, names]) => names.map((name) => [name, effect as Effect] as const)),
);

/** A call on one line, or one of the two halves into which the calls of other threads have split it. */
const LINE = /^(\d+) +(?:(\w+)\((.*?)|<\.\.\. \w+ resumed>)(?: <unfinished \.\.\.>|\) += (-?\d+|\?).*)$/gm;
/** A file descriptor with its path, or a string. `-xx` prints every byte of both in hex. */
const ARGUMENT = /(\w+)<([^>]*)>|"([^"]*)"/g;

export interface Call {
  readonly effect: Effect;
  /** Absolute paths: that of the descriptor, or else those of the arguments. */
  readonly paths: readonly string[];
  readonly descriptor: number | undefined;
  /** What a write passes. */
  readonly bytes: Buffer;
  /** The last argument: the offset of `write-at`, or the length of `truncate`. */
  readonly position: number;
  readonly flags: readonly string[];
}

export type TraceEvent =
  | { readonly type: 'begin'; readonly thread: string; readonly call: Call }
  | { readonly type: 'success'; readonly thread: string; readonly result: number };

/** Returns the arguments of strace that precede a program. A tracer needs no privileges for its own children. */
export function straceArguments(file: string): string[] {
  const calls = [...EFFECTS.keys()].map((name) => `?${name}`).join();
  const format = ['-qq', '-y', '-xx', '-s', String(2 ** 26), '-e', 'signal=none'];
  return ['-f', '--seccomp-bpf', '-e', `trace=${calls}`, ...format, '-o', file];
}

export function canTrace(): boolean {
  return spawnSync('strace', [...straceArguments('/dev/null'), 'true']).status === 0;
}

/** strace prints the end of a call before its thread continues, so no event precedes one that caused it. */
export function* eventsIn(trace: string): Generator<TraceEvent, void, void> {
  for (const [, thread = '', name = '', text = '', result] of trace.matchAll(LINE)) {
    const effect = EFFECTS.get(name);
    if (effect !== undefined) yield { type: 'begin', thread, call: callOf(effect, text) };
    if (Number(result) >= 0) yield { type: 'success', thread, result: Number(result) };
  }
}

function callOf(effect: Effect, text: string): Call {
  const decode = (hex: string): Buffer => Buffer.from(hex.replaceAll('\\x', ''), 'hex');
  const strings: Buffer[] = [];
  const paths: string[] = [];
  const isWrite = effect === 'write' || effect === 'write-at';
  let [descriptor, described]: [number | undefined, string] = [undefined, '/'];
  for (const [, number, path = '', string] of text.matchAll(ARGUMENT)) {
    if (string === undefined) [descriptor, described] = [Number(number), decode(path).toString()];
    else if (isWrite) strings.push(decode(string));
    else paths.push(resolve(described, decode(string).toString()));
  }
  return {
    effect,
    paths: paths.length > 0 ? paths : [described],
    descriptor,
    bytes: Buffer.concat(strings),
    position: Number(text.slice(text.lastIndexOf(',') + 1)),
    flags: effect === 'open' ? (text.match(/\bO_\w+/g) ?? []) : [],
  };
}
