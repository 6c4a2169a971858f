import type { IncomingMessage, ServerResponse } from 'node:http';
import { printable } from '@lockd/client/portable';
import { PAGE, PAGE_POLICY } from '../../dashboard/page.ts';
import type { HttpArrival } from '../authentication.ts';

/** What the probes and `/metrics` show. */
export interface HttpViews {
  /** Why this process should be restarted, or undefined. */
  whyNotLive(): string | undefined;
  /** Why this node cannot serve until an operator acts, or undefined. A restart does not help. */
  whyOut(): string | undefined;
  /** Why this node does not serve requests, or undefined if it does. */
  whyNotReady(): string | undefined;
  metrics(scraper?: Scraper): string;
}

/** The sender of a request for `/metrics`. */
export interface Scraper {
  readonly arrival: HttpArrival;
  readonly authorization: string | undefined;
}

const HELP = `lockd: clients connect with WebSocket (subprotocol lockd.v1.json or lockd.v1.msgpack).
/v1/      HTTP API: POST /v1/acquire, /v1/extend and /v1/release; GET /v1/lock?name=
/         dashboard, for browsers
/livez    liveness probe: fails only if a restart would help
/readyz   readiness probe: succeeds while the node serves requests
/metrics  Prometheus metrics
`;

/**
 * With these headers browsers do not run an answer as a script or style sheet, and no other web site can load or frame
 * one.
 */
const HEADERS = {
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'x-frame-options': 'DENY',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-store',
};

const PATHS: ReadonlySet<string> = new Set(['/', '/livez', '/readyz', '/metrics']);

/** Serves every path outside the HTTP API. */
export function handleHttp(
  views: HttpViews,
  request: IncomingMessage,
  response: ServerResponse,
  arrival?: HttpArrival,
): void {
  const { authorization } = request.headers;
  const [path = ''] = (request.url ?? '').split('?', 1);
  if (PATHS.has(path) && refuseUnlessRead(request, response)) return;
  switch (path) {
    case '/livez':
      // A state that needs an operator (`whyOut`) does not fail the liveness probe. A restart would not help, and the
      // process must keep running to show the remedy.
      health(response, views.whyNotLive(), views.whyOut());
      break;
    case '/readyz':
      health(response, views.whyNotLive() ?? views.whyOut() ?? views.whyNotReady());
      break;
    case '/metrics':
      reply(
        response,
        200,
        views.metrics(arrival && { arrival, authorization }),
        'text/plain; version=0.0.4; charset=utf-8',
      );
      break;
    case '/':
      if (request.headers.accept?.includes('text/html') === true) replyWithPage(response, PAGE);
      else reply(response, 200, HELP);
      break;
    default:
      reply(response, 404, HELP);
  }
}

/** Responds with status 405, and returns true, unless the method is GET or HEAD. */
export function refuseUnlessRead({ method }: IncomingMessage, response: ServerResponse): boolean {
  if (method === 'GET' || method === 'HEAD') return false;
  response.setHeader('allow', 'GET, HEAD');
  reply(response, 405, 'only GET\n');
  return true;
}

function health(response: ServerResponse, problem: string | undefined, note = 'ok'): void {
  // Escape the reason, because it may contain text from other nodes.
  reply(response, problem === undefined ? 200 : 503, `${printable(problem ?? note)}\n`);
}

export function replyWithPage(response: ServerResponse, page: string): void {
  response.setHeader('content-security-policy', PAGE_POLICY);
  reply(response, 200, page, 'text/html; charset=utf-8');
}

export function reply(
  response: ServerResponse,
  status: number,
  body: string,
  type = 'text/plain; charset=utf-8',
): void {
  response.writeHead(status, { ...HEADERS, 'content-type': type, 'content-length': Buffer.byteLength(body) });
  response.end(body);
}
