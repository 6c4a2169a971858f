import { invalid } from '../../errors/errors.ts';

/** The part of OpenTelemetry's `Tracer` that lockd uses. */
export interface Tracer {
  startSpan(name: string, options: SpanOptions): Span;
  startActiveSpan(name: string, options: SpanOptions, fn: (span: Span) => unknown): unknown;
}

/** The part of OpenTelemetry's `Span` that lockd uses. */
export interface Span {
  setAttribute(key: string, value: string | number | boolean): unknown;
  setStatus(status: { code: number }): unknown;
  end(): void;
}

/** The part of OpenTelemetry's `SpanOptions` that lockd sets. */
export interface SpanOptions {
  root?: boolean;
  attributes?: Record<string, string | number | boolean>;
}

/** Returns undefined for a false value, as from `isEnabled && tracer`. Throws LOCKD_INVALID for any other mistake. */
export function checkTracer(tracer: Tracer | undefined): Tracer | undefined {
  if (!tracer) return undefined;
  if (typeof tracer.startSpan === 'function' && typeof tracer.startActiveSpan === 'function') return tracer;
  throw invalid(
    "`tracer` must have the methods startSpan and startActiveSpan: pass trace.getTracer('lockd') of @opentelemetry/api",
  );
}
