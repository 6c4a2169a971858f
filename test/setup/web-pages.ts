import { buildWebPages } from '../../scripts/package/web-pages.mjs';

/** Sources import the status page and the report as generated modules, which must be up to date. */
export async function setup(): Promise<void> {
  await buildWebPages();
}
