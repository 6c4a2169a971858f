/** Adapts the loggers that satisfy the type `Logger`, but would lose fields if they were called that way. */
import { nodeModule } from '../../time/node-module.ts';
import { type LogFields, type Logger, type LogLevel, loggerOf, withoutCollisions } from './logger.ts';

const Console = nodeModule<{ readonly Console: abstract new () => unknown }>('node:console')?.Console;
const PINO_SERIALIZERS = Symbol.for('pino.serializers');
const PINO_HOOKS = Symbol.for('pino.hooks');
/** The keys that pino, winston and their usual formats write themselves. */
const OWN_KEYS = ['level', 'time', 'timestamp', 'msg', 'message', 'pid', 'hostname', 'label'];

interface LibraryLogger extends Record<LogLevel, (...args: unknown[]) => void> {
  readonly [PINO_SERIALIZERS]?: unknown;
  readonly [PINO_HOOKS]?: { readonly logMethod?: unknown };
  readonly bindings?: () => object;
  readonly transports?: unknown;
  readonly exceptions?: unknown;
  readonly defaultMeta?: object | null;
}

type Arguments = (log: LibraryLogger, message: string, fields: LogFields) => readonly unknown[];

/**
 * Wraps pino (also as Fastify's logger), winston and `console`. Returns any other logger as it is, also a wrapped one.
 */
export function adaptLogger(given: Logger): Logger {
  const log = given as LibraryLogger;
  const argumentsOf = conventionOf(log);
  if (argumentsOf === undefined) return given;
  // Look the method up for each entry: pino replaces its methods when its level changes.
  return loggerOf((level, message, fields) =>
    log[level](...(fields === undefined ? [message] : argumentsOf(log, message, fields))),
  );
}

function conventionOf(log: LibraryLogger): Arguments | undefined {
  if (typeof log[PINO_SERIALIZERS] === 'object') return forPino;
  if (typeof log.transports === 'object' && typeof log.exceptions === 'object') return forWinston;
  return Console !== undefined && log instanceof Console ? forConsole : undefined;
}

const forPino: Arguments = (log, message, fields) => {
  const messageKey = messageKeyOf(log);
  const kept = withoutCollisions(fields, [...OWN_KEYS, messageKey, ...Object.keys(log.bindings?.() ?? {})]);
  // Applications use this hook to swap the two arguments. A single argument works with either order.
  return log[PINO_HOOKS]?.logMethod === undefined ? [kept, message] : [{ ...kept, [messageKey]: message }];
};

/** pino has no getter for its option `messageKey`. A child inherits it through its prototype. */
function messageKeyOf(log: object | null): string {
  if (log === null) return 'msg';
  const key = Object.getOwnPropertySymbols(log).find(({ description }) => description === 'pino.messageKey');
  return key === undefined ? messageKeyOf(Reflect.getPrototypeOf(log)) : String(Reflect.get(log, key));
}

// After a placeholder, as in the address `fe80::1%docker0`, winston and `console` would take the fields as its value.
const forWinston: Arguments = (log, message, fields) => {
  const kept = withoutCollisions(fields, [...OWN_KEYS, ...Object.keys(log.defaultMeta ?? {})]);
  return message.includes('%') ? [{ ...kept, message }] : [message, kept];
};

const forConsole: Arguments = (_log, message, fields) => [message.replaceAll('%', '%%'), fields];
