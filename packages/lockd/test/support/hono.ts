import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { serve } from '@hono/node-server';
import type { Hono } from 'hono';
import { onTestFinished, vi } from 'vitest';

/** Starts Hono's own server on a free port, until the test ends. */
export function serveOnLoopback({ fetch }: Pick<Hono, 'fetch'>): Server {
  // The server replaces these globals, and a stub lets the test restore them.
  vi.stubGlobal('Request', Request);
  vi.stubGlobal('Response', Response);
  const server = serve({ fetch, hostname: '127.0.0.1', port: 0 }) as Server;
  onTestFinished(() => {
    server.close().closeAllConnections();
    vi.unstubAllGlobals();
  });
  return server;
}

export async function urlOf(server: Server): Promise<string> {
  if (!server.listening) await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
