/** The ES module `lockd` of the published package: `index.ts`, with an `embed` that also works under webpack. */
import { type EmbeddedClient, type EmbedOptions, embed as embedHere, NodeStartError } from './index.ts';

export * from './index.ts';

/** The published name and the alias `lockd`. The bundler defines them as literals, which file tracers can follow. */
declare const LOCKD_PACKAGE: string;
declare const LOCKD_ALIAS: string;
declare const __webpack_require__: unknown;

/** Another project's package may have the name `lockd`. */
type Installed = { readonly embed?: typeof embedHere } | undefined;

/**
 * The webpack build of Next.js leaves worker threads out of its standalone output. So if webpack has bundled lockd,
 * this imports the installed package instead, which Next.js then copies with all its files. Other tools that use
 * webpack, such as ncc, do not copy it.
 */
export async function embed(options: EmbedOptions): Promise<EmbeddedClient> {
  if (typeof __webpack_require__ !== 'function') return embedHere(options);
  let cause: unknown;
  const ifMissing = (error: NodeJS.ErrnoException): undefined => {
    if (!String(error?.code).endsWith('MODULE_NOT_FOUND')) throw error;
    cause ??= error;
  };
  const installed = ((await import(/* webpackIgnore: true */ LOCKD_PACKAGE).catch(ifMissing)) ??
    (await import(/* webpackIgnore: true */ LOCKD_ALIAS).catch(ifMissing))) as Installed;
  if (installed?.embed !== undefined) return installed.embed(options);
  const remedy = [...new Set([LOCKD_PACKAGE, LOCKD_ALIAS])]
    .map((name) => `mark ${name} as external (with ncc: --external ${name}) and deploy all of node_modules/${name}`)
    .join('. If it is installed under the alias lockd, ');
  const message = `lockd cannot find its own package: if the application is bundled, ${remedy}`;
  throw new NodeStartError('configuration', message, cause);
}
