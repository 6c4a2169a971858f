import { readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';

/** A module hook that compiles TypeScript. Node 20 cannot strip types, and Node 22 does not know `using`. */
export function load(url, context, nextLoad) {
  const file = new URL(url);
  if (!file.pathname.endsWith('.ts')) return nextLoad(url, context);
  const { code } = transformSync(readFileSync(file), {
    loader: 'ts',
    target: 'es2023',
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    sourcefile: `file://${file.pathname}`,
    sourcemap: 'inline',
    sourcesContent: false,
  });
  return { format: 'module', source: code, shortCircuit: true };
}
