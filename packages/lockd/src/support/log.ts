import { LOG_LEVELS, type Logger, type LogLevel, loggerOf, withoutCollisions } from '@lockd/client/node';
import { printable, printableJson } from '@lockd/client/portable';
import { type Clock, isoTime, realClock } from './clock.ts';

export type { LogFields, Logger, LogLevel } from '@lockd/client/node';
export { LOG_LEVELS, loggerOf };

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: 'human' | 'json';
  /** Receives one line, including its line feed. */
  readonly write: (line: string) => void;
  /** Default: the machine's clock. */
  readonly clock?: Pick<Clock, 'wallMs'>;
  /** Name of the node, added to every line. */
  readonly name?: string;
}

/** A logger that discards everything. */
export const silentLogger: Logger = { debug() {}, info() {}, warn() {}, error() {} };

const auditLoggers = new WeakMap<Logger, Logger>();

/** Creates the logger of the `lockd` command. Its audit lines are written at any log level. */
export function createCommandLogger(options: LogOptions): Logger {
  const log = createLogger(options);
  auditLoggers.set(log, createLogger({ ...options, level: 'info' }));
  return log;
}

/** Returns the logger for audit lines. An application's logger is used as it is, with its level. */
export function auditLoggerOf(log: Logger): Logger {
  return auditLoggers.get(log) ?? log;
}

/**
 * Creates a logger that writes one line per entry, as text or JSON, and drops entries below `options.level`.
 *
 * @example
 * ```ts
 * const log = createLogger({ level: 'info', format: 'json', write: (line) => process.stderr.write(line) });
 * ```
 */
export function createLogger(options: LogOptions): Logger {
  const { clock = realClock } = options;
  const lowest = LOG_LEVELS.indexOf(options.level);
  const ownKeys = ['level', 'time', 'message', ...(options.name === undefined ? [] : ['name'])];
  return loggerOf((level, message, fields = {}) => {
    if (LOG_LEVELS.indexOf(level) < lowest) return;
    const time = isoTime(clock.wallMs());
    if (options.format === 'json') {
      options.write(
        `${printableJson({ level, time, name: options.name, message, ...withoutCollisions(fields, ownKeys) })}\n`,
      );
      return;
    }
    const details = Object.entries(fields)
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => `${key}=${typeof value === 'string' ? printable(value, 'word') : String(value)}`);
    const parts = [
      time.slice(11, 23),
      level.toUpperCase().padEnd(5),
      ...(options.name === undefined ? [] : [`${options.name}:`]),
      message,
      ...details,
    ];
    options.write(`${printable(parts.join(' '))}\n`);
  });
}
