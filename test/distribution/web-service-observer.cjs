// Preloaded into an instance of the guide's service. It collects the spans, and injects the faults that the test requests.
const { context, trace } = require('@opentelemetry/api');
const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http');
const { PgInstrumentation } = require('@opentelemetry/instrumentation-pg');
const { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } = require('@opentelemetry/sdk-trace');

const exporter = new InMemorySpanExporter();
const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
trace.setGlobalTracerProvider(provider);
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
for (const each of [new HttpInstrumentation(), new PgInstrumentation()]) each.setTracerProvider(provider);
// An instrumentation patches its module when that is required.
require('node:http');
const { Client } = require('pg');

/** `signal` is raised before a request's next statement that starts with `before`, and follows one with `after`. */
let fault;
const previous = new WeakMap();
Client.prototype.query = new Proxy(Reflect.get(Client.prototype, 'query'), {
  apply(query, client, args) {
    const isDue =
      fault !== undefined &&
      args[0].startsWith(fault.before) &&
      (previous.get(client) ?? '').startsWith(fault.after ?? '');
    previous.set(client, args[0]);
    if (isDue && trace.getActiveSpan()?.name === 'POST') {
      const { signal } = fault;
      fault = undefined;
      process.send('injected');
      process.kill(process.pid, signal);
    }
    return Reflect.apply(query, client, args);
  },
});

const summaryOf = (span) => ({
  ...span.attributes,
  name: span.name,
  traceId: span.spanContext().traceId,
  isRoot: span.parentSpanContext === undefined,
  status: span.status,
});

process.on('message', (message) => {
  if (message === 'spans') process.send(exporter.getFinishedSpans().map(summaryOf));
  else fault = message;
});
