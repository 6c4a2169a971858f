import { parseSync } from 'oxc-parser';

/** What the rules need to know about one module. */
export interface SourceFile {
  /** The path from the repository root, with `/` separators. */
  readonly path: string;
  readonly imports: readonly Import[];
}

export interface Import {
  /** The module specifier, as written in the source. */
  readonly specifier: string;
  /** The imported names: `*` for a whole namespace, and none for a bare `import 'x'`. */
  readonly names: readonly string[];
  /**
   * Whether this is `import type`, which the compiler erases. `import { type A }` does not count, because it still
   * loads the module.
   */
  readonly isTypeOnly: boolean;
  readonly line: number;
}

/** The fields of a syntax tree node that a generic traversal needs. */
interface SyntaxNode {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  readonly [field: string]: unknown;
}

/** @throws if the text does not parse, so that an unreadable file cannot pass the rules. */
export function parseSourceFile(path: string, text: string): SourceFile {
  const { program, errors } = parseSync(path, text);
  if (errors.length > 0) throw new Error(`${path} does not parse: ${errors[0]?.message}`);

  const imports: Import[] = [];
  const look = (node: SyntaxNode): void => {
    const specifier = importedSpecifier(node);
    if (specifier === undefined) return;
    const isTypeOnly = [node.type, node['importKind'], node['exportKind']].some((kind) =>
      /^(?:type|TSImportType)$/.test(String(kind)),
    );
    const line = text.slice(0, node.start).split('\n').length;
    imports.push({ specifier, names: importedNames(node), isTypeOnly, line });
  };
  const statements = program.body as unknown as readonly SyntaxNode[];
  // Only `import(…)` can occur below the top level, and few files have one.
  if (text.includes('import(')) for (const statement of statements) walk(statement, look);
  else for (const statement of statements) look(statement);
  return { path, imports };
}

function importedSpecifier(node: SyntaxNode): string | undefined {
  switch (node.type) {
    case 'ImportDeclaration':
    case 'ExportNamedDeclaration':
    case 'ExportAllDeclaration':
    case 'ImportExpression':
    case 'TSImportType': {
      const source = node['source'] ?? node['argument'];
      if (!isNode(source)) return undefined;
      const literal = isNode(source['literal']) ? source['literal'] : source;
      return typeof literal['value'] === 'string' ? literal['value'] : undefined;
    }
    default:
      return undefined;
  }
}

function importedNames(node: SyntaxNode): string[] {
  if (node.type === 'ExportAllDeclaration' || node.type === 'ImportExpression' || node.type === 'TSImportType')
    return ['*'];
  const specifiers = Array.isArray(node['specifiers']) ? node['specifiers'].filter(isNode) : [];
  return specifiers.map((specifier) => {
    const imported = specifier.type === 'ExportSpecifier' ? specifier['local'] : specifier['imported'];
    if (specifier.type === 'ImportDefaultSpecifier') return 'default';
    if (specifier.type === 'ImportNamespaceSpecifier' || !isNode(imported)) return '*';
    return String(imported['name'] ?? imported['value']);
  });
}

/** What a module declares, and the titles of its tests. */
export interface Outline {
  /** Functions, classes, their members and top-level variables, but no local variables. */
  readonly declarations: readonly string[];
  /** Omits the tests that are skipped or tagged `full`. */
  readonly titles: readonly string[];
}

export function outlineOf(path: string, text: string): Outline {
  const declarations: string[] = [];
  const titles: string[] = [];
  const sourceOf = (node: unknown): string => (isNode(node) ? text.slice(node.start, node.end) : '');
  const declare = (node: SyntaxNode): void => {
    declarations.push(/^[#\w]*/.exec(sourceOf(node['id'] ?? node['key']))?.[0] ?? '');
  };
  const addTitle = (node: SyntaxNode | undefined): void => {
    const title = node?.type === 'TemplateLiteral' ? sourceOf(node) : node?.['value'];
    if (typeof title === 'string') titles.push(title);
  };
  const visit = (node: SyntaxNode): 'skip' | undefined => {
    const { type, value, callee } = node;
    const isMember = type === 'Property' && isNode(value) && /(?:Function|Object)Expression$/.test(value.type);
    if (isMember || /^(?:(?:Function|Class)Declaration|(?:Method|Property)Definition)$/.test(type)) declare(node);
    if (type !== 'CallExpression' || !/^(?:test|it|describe)\b/.test(sourceOf(callee))) return undefined;
    const [title, options] = childrenOf(node, 'arguments');
    const isFull = options?.type === 'ObjectExpression' && sourceOf(options).includes("'full'");
    if (isFull || /^\w+\.(?:skip|todo|fails)\b/.test(sourceOf(callee))) return 'skip';
    // With this title, `test.each` takes each title from the first column of its table.
    if (title?.['value'] === '%s') {
      const [table] = childrenOf(callee, 'arguments');
      for (const row of childrenOf(table, 'elements')) addTitle(childrenOf(row, 'elements')[0]);
    } else addTitle(title);
    return undefined;
  };
  for (const statement of parseSync(path, text).program.body as unknown as readonly SyntaxNode[]) {
    for (const variable of childrenOf(statement['declaration'] ?? statement, 'declarations')) declare(variable);
    walk(statement, visit);
  }
  return { declarations, titles };
}

function childrenOf(node: unknown, field: string): SyntaxNode[] {
  const children = isNode(node) ? node[field] : undefined;
  return Array.isArray(children) ? children.filter(isNode) : [];
}

/** Visits a node and its descendants, except those below a node for which `visit` returns `'skip'`. */
function walk(node: SyntaxNode, visit: (node: SyntaxNode) => unknown): void {
  if (visit(node) === 'skip') return;
  for (const value of Object.values(node)) {
    for (const child of Array.isArray(value) ? value : [value]) if (isNode(child)) walk(child, visit);
  }
}

function isNode(value: unknown): value is SyntaxNode {
  return typeof value === 'object' && value !== null && typeof (value as { type?: unknown }).type === 'string';
}
