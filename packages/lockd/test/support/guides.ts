/** The JavaScript of the guides, for tests that run it as it is printed. */
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { compileFunction } from 'node:vm';
import { LockdError } from '@lockd/client';

export const GUIDES: URL = new URL('../../../../docs/guides/', import.meta.url);
export const SNIPPETS: readonly { readonly page: string; readonly code: string }[] = readdirSync(GUIDES).flatMap(
  (page) =>
    [...readFileSync(new URL(page, GUIDES), 'utf8').matchAll(/^```js\n(.*?)^```$/gms)].map(([, code = '']) => ({
      page,
      code,
    })),
);

/** Runs the snippet that contains `text`, with `globals` for its imports and free variables, and returns `result`. */
export function run<Result>(text: string, globals: object, result = ''): Promise<Result> {
  const code = SNIPPETS.find((snippet) => snippet.code.includes(text))?.code;
  if (code === undefined) throw new Error(`no guide has a snippet with ${text}`);
  const context = { LockdError, once, exitOnSignals() {}, ...globals };
  // In a new context, the snippet's promises would fail the `instanceof` checks of libraries.
  const body = `return (async () => {${code.replaceAll(/^import .*/gm, '')}\nreturn ${result}})()`;
  return compileFunction(body, Object.keys(context))(...Object.values(context));
}
