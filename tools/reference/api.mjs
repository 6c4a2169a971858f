// Generates the API reference pages with TypeDoc. Its Markdown theme is not used, because the pages would be three
// times as long.
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Application, Converter, makeRecursiveVisitor, ReflectionKind, TSConfigReader } from 'typedoc';
import { anchorOf, code, fenced, table } from './markdown.mjs';
import { TOPICS, topicOf } from './topics.mjs';

const { Class, Constructor, Function: FunctionKind, Interface, Method, Module, TypeAlias, Variable } = ReflectionKind;
const KINDS = [FunctionKind, Variable, Class, Interface, TypeAlias];
/** The groups of declarations, in the order in which a page shows them. */
const GROUPS = ['Functions', 'Objects', 'Options', 'Errors', 'Types and constants'];
const NOT_EXPORTED = '*Not exported by this module. It is listed because other declarations use it.*';

/** `entries` has the source file of each entry point of `lockd`, by name. */
export async function apiPages(entries) {
  // The order matters: a type is documented under the first entry point that exports or uses it.
  const { client: clientFile, service: serviceFile, ...files } = entries;
  const modules = await convert({ client: clientFile, ...files, service: serviceFile });
  // For `lockd/service`, list only the exports and not the types that they use, which would pull in the whole server.
  const serviceExports = modules.pop().exports.map((each) => each.getTargetReflectionDeep?.() ?? each);
  // Also document the types that are used but not exported. The loop visits what it adds.
  const exported = new Set(modules.flatMap(({ exports }) => exports));
  const shown = new Set(exported);
  for (const declaration of shown) for (const used of typesUsedBy(declaration)) shown.add(used);
  for (const module of modules) module.children = module.children.filter((child) => shown.has(child));
  const [client, ...others] = modules;
  const pageOf = (module, child) => (module === client ? topicOf(child).page : 'modules.md');
  const places = new Map(modules.flatMap((module) => module.children.map((child) => [child, pageOf(module, child)])));
  const page = new Page('modules.md', places, exported);
  const index = new Page('client.md', places, exported);
  const topics = TOPICS.map((topic) => ({
    ...topic,
    children: client.children.filter((child) => topicOf(child) === topic),
  }));
  return {
    'client.md': [
      '# lockd/client',
      'The calls, options and types of the SDK, which is also published as `@lockd/client`. The [guides](../README.md#guides) show how they fit together.',
      ...topics.flatMap((topic) => [`## [${topic.title}](${topic.page})`, index.contents(topic)]),
    ],
    ...Object.fromEntries(
      topics.map((topic) => [
        topic.page,
        [
          `# ${topic.title}`,
          'Part of the reference of [`lockd/client`](../client.md).',
          ...new Page(topic.page, places, exported).module(topic, '##'),
        ],
      ]),
    ),
    'modules.md': [
      '# Other modules',
      `The entry points besides [\`lockd/client\`](client.md): ${[...others.map(({ name }) => name), 'lockd/service'].map((name) => `[${code(name)}](${anchorOf(`Module ${name}`)})`).join(', ')}.`,
      ...others.flatMap((module) => [`## Module ${module.name}`, ...page.module(module, '###')]),
      '## Module lockd/service',
      'The parts of a node, for use in a simulator. They open no ports and no data directory: the caller supplies the network, the disk and the clock. See the type declarations for details.',
      table(
        ['Export', 'Description'],
        sorted(serviceExports).map((each) => [code(each.name), page.summary(each.signatures?.[0] ?? each)]),
      ),
    ],
  };
}

/** Returns one module for each entry point. Its `children` are its `exports`, and every type that those depend on. */
async function convert(entries) {
  const plugin = fileURLToPath(import.meta.resolve('typedoc-plugin-missing-exports'));
  const application = await Application.bootstrapWithPlugins(
    {
      plugin: [plugin],
      placeInternalsInOwningModule: true,
      entryPoints: Object.values(entries).map((file) => join(import.meta.dirname, '../..', file)),
      tsconfig: join(import.meta.dirname, 'tsconfig.json'),
      alwaysCreateEntryPointModule: true,
      sortEntryPoints: false,
      sort: [],
      excludeExternals: true,
      excludeInternal: true,
      excludeProtected: true,
      jsDocCompatibility: { defaultTag: false },
      disableSources: true,
      skipErrorChecking: true,
      readme: 'none',
      logLevel: 'Error',
    },
    [new TSConfigReader()],
  );
  let exported;
  const beforePlugin = 2e9;
  application.converter.on(
    Converter.EVENT_RESOLVE_BEGIN,
    ({ project }) => (exported = new Set(project.children.flatMap(({ children }) => children))),
    beforePlugin,
  );
  const project = await application.convert();
  if (project === undefined) throw new Error('TypeDoc could not read the entry points');
  return Object.keys(entries).map((name, at) => ({
    name: name === 'index' ? 'lockd' : `lockd/${name}`,
    exports: project.children[at].children.filter((child) => exported.has(child)),
    children: project.children[at].children.filter(({ kind }) => KINDS.includes(kind)),
  }));
}

/** Returns the top-level declarations that a declaration, a member or a signature names in its types. */
function typesUsedBy(reflection, found = new Set()) {
  reflection.type?.visit(
    makeRecursiveVisitor({
      reference: ({ reflection: target }) => target?.parent?.kind === Module && found.add(target),
      reflection: ({ declaration }) => typesUsedBy(declaration, found),
    }),
  );
  const { children = [], signatures = [], parameters = [], getSignature = [] } = reflection;
  for (const part of [children, signatures, parameters, getSignature].flat())
    if (part.kind !== Constructor) typesUsedBy(part, found);
  return found;
}

function groupOf({ name, kind, children = [], extendedTypes = [] }) {
  if (kind === FunctionKind) return 'Functions';
  if (kind === Class && extendedTypes.some((base) => base.name.endsWith('Error'))) return 'Errors';
  if (/(?:Options|Configuration)$/.test(name)) return 'Options';
  return children.some((child) => child.kind === Method) ? 'Objects' : 'Types and constants';
}

/**
 * The sort key of a declaration. Among objects, those with the most members come first, because they are the main ones.
 */
const rankOf = (declaration) => {
  const group = groupOf(declaration);
  return 1000 * GROUPS.indexOf(group) - (group === 'Objects' ? declaration.children.length : 0);
};
const sorted = (declarations) => declarations.toSorted((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1));

/** Formats a type, and omits `| undefined` for an optional member. */
const typeText = (type, isOptional) =>
  isOptional ? String(type).replace(/ \| undefined$|^undefined \| /, '') : String(type);
const parameterName = ({ name, flags, defaultValue }) =>
  `${flags.isRest ? '...' : ''}${name.startsWith('__') ? 'options' : name}${flags.isOptional || defaultValue ? '?' : ''}`;
const generics = ({ typeParameters }) =>
  typeParameters ? `<${typeParameters.map(({ name }) => name).join(', ')}>` : '';

class Page {
  #name;
  #places;
  #exported;

  /** `places` has the page of each declaration, and `exported` has the declarations that a program can import. */
  constructor(name, places, exported) {
    this.#name = name;
    this.#places = places;
    this.#exported = exported;
  }

  contents({ children }) {
    return GROUPS.flatMap((group) => {
      const links = sorted(children.filter((child) => groupOf(child) === group)).map((each) => this.#link(each));
      return links.length === 0 ? [] : `- **${group}:** ${links.join(', ')}`;
    }).join('\n');
  }

  module({ children }, level) {
    return [this.contents({ children }), ...sorted(children).flatMap((child) => this.#declaration(child, level))];
  }

  /** Returns the docstring without its tags. */
  summary({ comment }) {
    return this.#markdown(comment?.summary ?? []);
  }

  /**
   * Converts a docstring to Markdown: puts each paragraph on one line, and links the declarations and pages that it
   * names.
   */
  #markdown(parts) {
    return parts
      .map(({ kind, text, target }) => {
        if (kind === 'inline-tag') return this.#link(target, text);
        return kind === 'code' ? text : text.replaceAll('<', '\\<').replaceAll(/(?<!\n)\n(?![\n|]|- ) */g, ' ');
      })
      .join('')
      .replaceAll(/(?<![(/\w])docs\/([\w/-]+\.md)|(?<= \()docs\/([\w/-]+\.md)/g, `[$&](${this.#pathTo('..')}/$1$2)`);
  }

  #description(documented) {
    const examples = documented.comment?.getTags('@example') ?? [];
    return [this.summary(documented), ...examples.map(({ content }) => content.map(({ text }) => text).join(''))];
  }

  #declaration(declaration, level) {
    const { name, kind, type, children = [], extendedTypes = [] } = declaration;
    if (kind === FunctionKind) return this.#calls(declaration, name, level);
    const bases = extendedTypes.map(({ reflection }) => reflection).filter((base) => this.#places.has(base));
    const inline =
      type?.type === 'intersection' ? type.types.flatMap(({ declaration }) => declaration?.children ?? []) : [];
    // Abbreviate inline object types, because TypeDoc would print their methods as `any`. Their members are listed
    // separately.
    const definition =
      inline.length === 0 ? type : type.types.map((part) => (part.declaration ? '{ … }' : part)).join(' & ');
    const members = [...children, ...inline].filter(
      ({ inheritedFrom, flags }) =>
        !flags.isStatic && !bases.some((base) => inheritedFrom?.name.startsWith(`${base.name}.`)),
    );
    return [
      `${level} ${name}`,
      !this.#exported.has(declaration) && NOT_EXPORTED,
      type &&
        fenced(
          'ts',
          kind === Variable ? `const ${name}: ${type}` : `type ${name}${generics(declaration)} = ${definition}`,
        ),
      ...this.#description(declaration),
      type && this.#seeAlso([declaration]),
      bases.length > 0 && `Also has the members of ${bases.map((base) => this.#link(base)).join(' and ')}.`,
      table(
        ['Property', 'Type', 'Default', 'Description'],
        members.flatMap((member) => this.#propertyRows(member)),
      ),
      ...members
        .filter((member) => member.kind === Method)
        .flatMap((method) => this.#calls(method, `${name}.${method.name}`, `${level}#`)),
    ];
  }

  /** Returns one row for a property or a getter, and none for other members. */
  #propertyRows(member) {
    const { type, comment = type?.declaration?.signatures?.[0].comment } = member.getSignature ?? member;
    if (type === undefined) return [];
    const [used] = typesUsedBy(member);
    const { content = [] } = comment?.getTag('@defaultValue') ?? comment?.getTag('@default') ?? {};
    const { isOptional } = member.flags;
    return [
      [
        code(`${member.name}${isOptional ? '?' : ''}`),
        this.#link(used, typeText(type, isOptional)),
        this.#markdown(content),
        this.summary({ comment }),
      ],
    ];
  }

  /** Renders a function or method with all its overloads. */
  #calls({ signatures, flags }, heading, level) {
    const parameter = (each) => `${parameterName(each)}: ${typeText(each.type, each.flags.isOptional)}`;
    const lines = signatures.map(
      (each) =>
        `${each.name}${flags.isOptional ? '?' : ''}${generics(each)}(${(each.parameters ?? []).map(parameter).join(', ')}): ${each.type}`,
    );
    return [
      `${level} ${heading}`,
      fenced('ts', lines.join('\n')),
      ...new Set(signatures.flatMap((signature) => this.#description(signature))),
      this.#seeAlso(signatures),
    ];
  }

  #seeAlso(reflections) {
    const used = new Set(reflections.flatMap((each) => [...typesUsedBy(each)]));
    const links = [...used].filter((each) => this.#places.has(each)).map((declaration) => this.#link(declaration));
    return links.length > 0 && `See ${links.join(', ')}.`;
  }

  /**
   * Links to a declaration, or to the one that has this member. Returns only the text if there is no such declaration.
   */
  #link(target, text = target.name) {
    const declaration = this.#places.has(target) ? target : target?.parent;
    const page = this.#places.get(declaration);
    if (page === undefined) return code(text);
    const heading = target.kind === Method ? `${declaration.name}.${target.name}` : declaration.name;
    return `[${code(text)}](${page === this.#name ? '' : this.#pathTo(page)}${anchorOf(heading)})`;
  }

  #pathTo(target) {
    return relative(dirname(this.#name), target);
  }
}
