// Compiles programs that were written for a release, and are never edited, against a version's declarations.
import { readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import ts from 'typescript';

const FROZEN = join(import.meta.dirname, 'frozen');

/** Returns the compiler's errors for the programs of `version`. `paths` maps entry points to declaration files. */
export function frozenErrors(version, paths, compilerOptions) {
  if (!readdirSync(FROZEN).includes(version)) return [];
  const files = readdirSync(join(FROZEN, version)).map((name) => join(FROZEN, version, name));
  const program = ts.createProgram(files, {
    strict: true,
    skipLibCheck: true,
    target: ts.ScriptTarget.ES2023,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    paths,
    ...compilerOptions,
  });
  return ts.getPreEmitDiagnostics(program).map(({ file, start, messageText }) => {
    const line = file === undefined ? '' : file.getLineAndCharacterOfPosition(start).line + 1;
    const place = file === undefined ? '' : `${relative(process.cwd(), file.fileName)}:${line}: `;
    return `${place}${ts.flattenDiagnosticMessageText(messageText, '\n', 1)}`;
  });
}
