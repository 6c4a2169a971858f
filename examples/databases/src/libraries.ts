/** The real libraries of the folder `libraries`, and the code that the pages on fencing show for them. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { compileFunction } from 'node:vm';

export type Variables = Readonly<Record<string, unknown>>;
export type GuideQuery = (sql: string, values: string[]) => unknown;

export interface Library {
  /** Calls `body` with the variables of the library's line in the guide. */
  transaction(body: (variables: Variables) => unknown): Promise<unknown>;
  /** The same variables, with the pool in place of the transaction. */
  readonly outside: Variables;
  close(): unknown;
}

/** By dialect and name. `place` is the server's socket, or a SQLite file. */
type Libraries = Readonly<Record<string, Readonly<Record<string, (place: string) => Library | Promise<Library>>>>>;

interface Line {
  readonly libraries: readonly string[];
  readonly dialects: readonly string[];
  readonly code: string;
}

const DIALECTS = { postgresql: 'PostgreSQL', mysql: 'MySQL', sqlite: 'SQLite' };
const urlOf = (path: string): URL => new URL(`../../../${path}`, import.meta.url);

export const GUIDE: string = readFileSync(urlOf('docs/guides/fencing.md'), 'utf8');
const PAGES = GUIDE + readFileSync(urlOf('docs/reference/fencing.md'), 'utf8');
const SNIPPETS = [...PAGES.matchAll(/```(?:js|sql)\n([^]*?)```/g)].map(([, code = '']) => code);

/** The rows of the table of libraries. */
export const LINES: readonly Line[] = [...PAGES.matchAll(/^\| (.+?) \| (.+?) \| `(\(\w+, \w+\) => .+?)` \|/gm)].map(
  ([, libraries = '', databases = '', code = '']) => ({
    libraries: libraries.split(', '),
    dialects: Object.entries(DIALECTS).flatMap(([dialect, name]) =>
      databases === 'All' || databases.includes(name) ? [dialect] : [],
    ),
    code,
  }),
);

/** The first code block that contains `text`, without its import. */
export function snippetWith(text: string): string {
  const snippet = SNIPPETS.find((code) => code.includes(text));
  if (snippet === undefined) throw new Error(`the pages on fencing have no code with ${text}`);
  return snippet.replace(/^import .*/, '');
}

/** The guide's name of a library in `Libraries`. */
export function shortName(library: string): string {
  return library.replace(/ with .*/, '');
}

export function lineFor(library: string, dialect: string): string {
  const line = LINES.find((each) => each.libraries.includes(shortName(library)) && each.dialects.includes(dialect));
  if (line === undefined) throw new Error(`docs/reference/fencing.md has no line for ${library} on ${dialect}`);
  return line.code;
}

export function evaluate(code: string, variables: Variables): unknown {
  return compileFunction(code, Object.keys(variables))(...Object.values(variables));
}

/** The second argument of `guard`, as the guide has it. */
export function guideQuery(library: string, dialect: string, variables: Variables): GuideQuery {
  return evaluate(`${snippetWith('const template')}\nreturn ${lineFor(library, dialect)}`, variables) as GuideQuery;
}

/** Runs the application's own statements. Prisma 8's line declares the guard's columns, so it has `ownQuery` for that. */
export function ownQuery(library: string, dialect: string, variables: Variables): GuideQuery {
  return (variables['ownQuery'] as GuideQuery | undefined) ?? guideQuery(library, dialect, variables);
}

/** The options that the guide demands for Prisma 7's `$transaction`, if any. */
function prismaOptions(): unknown {
  return evaluate(`return ${/^\| Prisma 7 \|.*`(\{ timeout: .+? \})`/m.exec(PAGES)?.[1] ?? ''}`, {});
}

/** The drivers of SQLite need a compiler, and a minute more. */
export async function installLibraries({ withSqlite }: { readonly withSqlite: boolean }): Promise<void> {
  const script = fileURLToPath(urlOf('examples/databases/libraries/install.js'));
  await promisify(execFile)(process.execPath, [script, ...(withSqlite ? ['--sqlite'] : [])]);
}

export const requireLibrary: NodeJS.Require = createRequire(urlOf('examples/databases/libraries/package.json'));

export async function loadLibraries(): Promise<Libraries> {
  const module = (await import(urlOf('examples/databases/libraries/libraries.js').href)) as {
    librariesWith(prismaOptions: unknown): Libraries;
  };
  return module.librariesWith(prismaOptions());
}
