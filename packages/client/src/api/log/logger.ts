export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];
export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/**
 * Receives lockd's log. Each entry has a message and optional structured fields. You can pass `console`, or a logger of
 * pino, Fastify or winston.
 *
 * lockd calls any other logger as `log.info(message, fields)`, so wrap one that expects the fields first. A field that
 * the logger already has gets the prefix `lockd_`, except in a child logger of winston, where lockd's value replaces
 * it. If the logger throws, a warning becomes a process warning.
 */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
}

/** Renames the fields whose keys a logger writes itself, so that both values survive: `name` becomes `lockd_name`. */
export function withoutCollisions(fields: LogFields, ownKeys: readonly string[]): LogFields {
  return Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [ownKeys.includes(key) ? `lockd_${key}` : key, value]),
  );
}

export function loggerOf(log: (level: LogLevel, message: string, fields: LogFields | undefined) => void): Logger {
  return {
    debug: (message, fields) => log('debug', message, fields),
    info: (message, fields) => log('info', message, fields),
    warn: (message, fields) => log('warn', message, fields),
    error: (message, fields) => log('error', message, fields),
  };
}
