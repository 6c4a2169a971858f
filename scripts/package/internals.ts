import { join } from 'node:path';
import { build } from 'esbuild';

/** Bundles the unpublished entry points of a built `checkout`, which tests compare with the current ones. */
export function bundleInternals(checkout: string, outfile: string): Promise<unknown> {
  const contents = "export * as service from 'lockd/service'; export * as protocol from '@lockd/client/protocol';";
  return build({
    stdin: { contents, resolveDir: join(checkout, 'packages/lockd') },
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    // The `main` of jsonc-parser cannot be bundled.
    mainFields: ['module', 'main'],
    external: ['level'],
    banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" },
    logLevel: 'error',
  });
}
