import { buildWebPages } from '../../scripts/package/web-pages.ts';

/** Builds the dashboard and the test report page, because sources import them as generated modules. */
export async function setup(): Promise<void> {
  await buildWebPages();
}
