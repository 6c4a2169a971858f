import { type PreviewServer, preview } from 'vite';

/**
 * Serves the built site on loopback, at `port` or the next free one. `vitepress preview` cannot: it always listens on
 * all interfaces.
 */
export async function serve(port: number): Promise<{ home: string; server: PreviewServer }> {
  const base = `${process.env['SITE_BASE'] ?? ''}/`;
  const server = await preview({
    root: import.meta.dirname,
    configFile: false,
    appType: 'mpa',
    base,
    build: { outDir: 'dist/site' },
    preview: { host: '127.0.0.1', port },
  });
  return { home: server.resolvedUrls!.local[0]!, server };
}

if (import.meta.main)
  process.stdout.write(`The manual is at ${(await serve(4173)).home}\nPress Ctrl-C to stop serving it.\n`);
