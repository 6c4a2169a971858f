import { readFileSync } from 'node:fs';
import { transform } from 'esbuild';

/** A module hook that compiles TypeScript. Node 20 cannot strip types, and Node 22 does not know `using`. */
export async function load(url, context, nextLoad) {
  const file = new URL(url);
  if (!file.pathname.endsWith('.ts')) return await nextLoad(url, context);
  const { code } = await transform(readFileSync(file), {
    loader: 'ts',
    target: 'es2023',
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    sourcefile: `file://${file.pathname}`,
    sourcemap: 'inline',
    sourcesContent: false,
  });
  return { format: 'module', source: code, shortCircuit: true };
}
