// Generates the API reference pages with TypeDoc. Its Markdown theme is not used, because the pages would be three
// times as long.
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Application, Converter, makeRecursiveVisitor, ReflectionKind, TSConfigReader } from 'typedoc';
import { anchorOf, code, definitions, fenced } from './markdown.mjs';
import { MODULES, OMITTED, SUMMARIZED, TOPICS, topicOf } from './topics.mjs';

const { Class, Constructor, Function: FunctionKind, Interface, Method, Module, TypeAlias, Variable } = ReflectionKind;
const KINDS = [FunctionKind, Variable, Class, Interface, TypeAlias];
/** The groups of declarations, in the order in which a page shows them. */
const GROUPS = ['Functions', 'Objects', 'Options', 'Errors', 'Types and constants'];
const NOT_EXPORTED = '*This type is not exported.*';
/** A longer signature gets a line for each parameter. */
const SIGNATURE_COLUMNS = 90;

/** `entries` has the source file of each entry point of `lockd`, by name. */
export async function apiPages(entries) {
  // The order matters: a type is documented under the first entry point that exports or uses it.
  const { client: clientFile, ...files } = entries;
  const modules = await convert({ client: clientFile, ...files });
  showEachUnderTick(modules[0]);
  const exported = new Set(modules.flatMap(({ exports }) => exports));
  const names = new Set(modules.flatMap(({ children }) => children.map(({ name }) => name)));
  for (const name of [...OMITTED, ...Object.keys(SUMMARIZED)])
    if (!names.has(name)) throw new Error(`no entry point has ${name}: correct tools/reference/topics.mjs`);
  const isShown = (child) => exported.has(child) && !OMITTED.includes(child.name);
  for (const module of modules) module.children = module.children.filter(isShown);
  const [client, ...others] = modules;
  const topics = TOPICS.map((topic) => ({
    ...topic,
    introduction: 'Part of the reference of [`lockd/client`](../client.md).',
    children: client.children.filter((child) => topicOf(child) === topic),
  }));
  const chapters = [...topics, ...others];
  const places = new Map(chapters.flatMap(placesIn));
  const originals = originalsOfOptions(chapters);
  const open = ({ page }) => new Page(page, places, exported, originals);
  const entry = ({ page, title, introduction }, blocks) => [page, [`# ${title}`, introduction, ...blocks]];
  return Object.fromEntries([
    ...chapters.map((chapter) => entry(chapter, open(chapter).declarations(chapter))),
    entry(
      client,
      topics.flatMap((topic) => [`## [${topic.title}](${topic.page})`, open(client).contents(topic)]),
    ),
  ]);
}

/** `HeldLock` declares `each`, but only a tick can call it. */
function showEachUnderTick({ children }) {
  const [lock, tick, type] = ['HeldLock', 'Tick', 'Each'].map((name) => children.find((child) => child.name === name));
  const { name, comment, flags } = lock.children.find((member) => member.name === 'each');
  lock.children = lock.children.filter((member) => member.name !== name);
  const signatures = type.type.declaration.signatures.map((signature) => ({ ...signature, name, comment }));
  tick.type.types.at(-1).declaration.children.push({ kind: Method, name, flags, signatures });
}

/**
 * Returns the page and the heading of each declaration. Anchors ignore case and dots, so a type gets a suffix if it
 * would share one with a value or a member, as `SqlFence` would with `sqlFence`.
 */
function placesIn({ page, children }) {
  const isValue = ({ kind }) => kind === FunctionKind || kind === Variable;
  const others = children.flatMap((child) =>
    isValue(child)
      ? child.name
      : membersOf(child)
          .filter((member) => hasHeading(child, member))
          .map(({ name }) => `${child.name}.${name}`),
  );
  const taken = new Set(others.map(anchorOf));
  return children.map((child) => {
    const isAmbiguous = !isValue(child) && taken.has(anchorOf(child.name));
    return [child, { page, heading: isAmbiguous ? `${child.name} (type)` : child.name }];
  });
}

/** Maps each option that repeats an earlier one, with the same type and docstring, to that one. */
function originalsOfOptions(chapters) {
  const [first, originals] = [new Map(), new Map()];
  const declarations = chapters.flatMap(sorted).filter((each) => groupOf(each) === 'Options');
  for (const option of declarations.flatMap(({ children = [] }) => children)) {
    const { name, type, flags, comment = type?.declaration?.signatures?.[0].comment } = option;
    if (comment === undefined) continue;
    const parts = [...comment.summary, ...comment.blockTags.flatMap(({ content }) => content)];
    const key = JSON.stringify([name, String(type), flags.isOptional, parts.map(({ text }) => text)]);
    if (first.has(key)) originals.set(option, first.get(key));
    else first.set(key, option);
  }
  return originals;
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
  return Object.keys(entries).map((entry, at) => {
    const name = entry === 'index' ? 'lockd' : `lockd/${entry}`;
    if (MODULES[name] === undefined) throw new Error(`${name} has no page: add it to tools/reference/topics.mjs`);
    const { children } = project.children[at];
    return {
      title: name,
      ...MODULES[name],
      exports: children.filter((child) => exported.has(child)),
      children: children.filter(({ kind }) => KINDS.includes(kind)),
    };
  });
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

const inlineMembersOf = ({ type }) =>
  type?.type === 'intersection' ? type.types.flatMap(({ declaration }) => declaration?.children ?? []) : [];

/**
 * Returns the documented options that a method declares in its own signature. An overload may narrow an option of a
 * named type without a docstring, and that option already has a heading.
 */
const inlineOptionsOf = ({ signatures = [] }) =>
  signatures
    .flatMap(({ parameters = [] }) => parameters)
    .flatMap((parameter) => parameter.type.declaration?.children ?? inlineMembersOf(parameter))
    .filter(({ comment }) => comment !== undefined);

const membersOf = (declaration) =>
  [...(declaration.children ?? []), ...inlineMembersOf(declaration)].filter(
    // Static members are lockd's own, unless they have an example.
    ({ kind, flags, signatures }) =>
      kind !== Constructor && (!flags.isStatic || signatures?.[0].comment?.getTag('@example')),
  );

/** Options, and the members of objects, have headings. The fields of plain data are items of a list. */
const hasHeading = (declaration, member) =>
  member.kind === Method || ['Options', 'Objects'].includes(groupOf(declaration));

function groupOf(declaration) {
  const { name, kind, extendedTypes = [] } = declaration;
  if (kind === FunctionKind) return 'Functions';
  if (kind === Class && extendedTypes.some((base) => base.name.endsWith('Error'))) return 'Errors';
  if (/(?:Options|Configuration)$/.test(name)) return 'Options';
  return membersOf(declaration).some((member) => member.kind === Method) ? 'Objects' : 'Types and constants';
}

/**
 * The sort key of a declaration. Among objects, those with the most members come first, because they are the main ones.
 */
const rankOf = (declaration) => {
  const group = groupOf(declaration);
  return 1000 * GROUPS.indexOf(group) - (group === 'Objects' ? membersOf(declaration).length : 0);
};

function sorted({ page, children, first = [] }) {
  const leading = first.map((name) => {
    const declaration = children.find((child) => child.name === name);
    if (declaration === undefined) throw new Error(`${page} has no ${name}: correct tools/reference/topics.mjs`);
    return declaration;
  });
  return [
    ...new Set([...leading, ...children.toSorted((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1))]),
  ];
}

/** Formats a type, and omits `| undefined` for an optional member. */
const typeText = (type, isOptional) =>
  isOptional ? String(type).replace(/ \| undefined$|^undefined \| /, '') : String(type);
const parameterName = ({ name, flags, defaultValue }) =>
  `${flags.isRest ? '...' : ''}${name.startsWith('__') ? 'options' : name}${flags.isOptional || defaultValue ? '?' : ''}`;
const generics = ({ typeParameters }) =>
  typeParameters ? `<${typeParameters.map(({ name }) => name).join(', ')}>` : '';

function signatureText(signature, isOptional) {
  const start = `${signature.name}${isOptional ? '?' : ''}${generics(signature)}(`;
  const end = `): ${signature.type}`;
  const parameters = (signature.parameters ?? []).map(
    (each) => `${parameterName(each)}: ${typeText(each.type, each.flags.isOptional)}`,
  );
  const line = `${start}${parameters.join(', ')}${end}`;
  if (line.length <= SIGNATURE_COLUMNS || parameters.length === 0) return line;
  return `${start}\n  ${parameters.join(',\n  ')}\n${end}`;
}

class Page {
  #name;
  #places;
  #exported;
  #originals;

  /** `places` has the page and heading of each declaration, and `exported` has those that a program can import. */
  constructor(name, places, exported, originals) {
    this.#name = name;
    this.#places = places;
    this.#exported = exported;
    this.#originals = originals;
  }

  contents(chapter) {
    return GROUPS.flatMap((group) => {
      const links = sorted(chapter)
        .filter((child) => groupOf(child) === group)
        .map((each) => this.#link(each));
      return links.length === 0 ? [] : `- **${group}:** ${links.join(', ')}`;
    }).join('\n');
  }

  declarations(chapter) {
    return sorted(chapter).flatMap((child) => this.#declaration(child));
  }

  /** Returns the docstring without its tags. */
  #summary({ comment }) {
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
    return [this.#summary(documented), ...examples.map(({ content }) => content.map(({ text }) => text).join(''))];
  }

  #declaration(declaration) {
    const { name, kind, type, extendedTypes = [] } = declaration;
    const heading = `## ${this.#places.get(declaration).heading}`;
    if (kind === FunctionKind) return [heading, ...this.#calls(declaration)];
    if (Object.hasOwn(SUMMARIZED, name)) return [heading, ...this.#description(declaration), SUMMARIZED[name]];
    const bases = extendedTypes.map(({ reflection }) => reflection).filter((base) => this.#places.has(base));
    // Abbreviate inline object types, because TypeDoc would print their methods as `any`. Their members are listed
    // separately.
    const definition =
      inlineMembersOf(declaration).length === 0
        ? type
        : type.types.map((part) => (part.declaration ? '{ … }' : part)).join(' & ');
    const members = membersOf(declaration).filter(
      ({ inheritedFrom }) => !bases.some((base) => inheritedFrom?.name.startsWith(`${base.name}.`)),
    );
    const isOptions = groupOf(declaration) === 'Options';
    const shared = members.filter((member) => this.#originals.has(member));
    return [
      heading,
      !this.#exported.has(declaration) && NOT_EXPORTED,
      type &&
        fenced(
          'ts',
          kind === Variable ? `const ${name}: ${type}` : `type ${name}${generics(declaration)} = ${definition}`,
        ),
      ...this.#description(declaration),
      bases.length > 0 && `Also has the members of ${bases.map((base) => this.#link(base)).join(' and ')}.`,
      shared.length > 0 && `Shared options: ${shared.map((option) => this.#link(option)).join(', ')}.`,
      definitions(members.filter((member) => !hasHeading(declaration, member)).map((member) => this.#field(member))),
      ...members
        .filter((member) => hasHeading(declaration, member) && !shared.includes(member))
        .flatMap((member) => [
          `### ${name}.${member.name}`,
          ...(member.kind === Method ? this.#calls(member) : this.#property(member, isOptions)),
          ...inlineOptionsOf(member).flatMap((option) => [
            `#### ${member.name} option ${option.name}`,
            ...this.#property(option, true),
          ]),
        ]),
    ];
  }

  /** Returns the docstring of a property or a getter, and its type and default as Markdown. */
  #factsOf(member) {
    const { type, comment = type.declaration?.signatures?.[0].comment } = member.getSignature ?? member;
    const [used] = typesUsedBy(member);
    const { content = [] } = comment?.getTag('@defaultValue') ?? comment?.getTag('@default') ?? {};
    return {
      comment,
      type: this.#link(used, typeText(type, member.flags.isOptional)),
      byDefault: this.#markdown(content).replace(/^(?:'[^']*'|\d+|true|false)$/, code),
    };
  }

  #field(member) {
    const { comment, type, byDefault } = this.#factsOf(member);
    const name = code(`${member.name}${member.flags.isOptional ? '?' : ''}`);
    return [`**${name}**: ${type}${byDefault && `, by default ${byDefault}`}`, this.#summary({ comment })];
  }

  #property(member, isOption) {
    const { comment, type, byDefault } = this.#factsOf(member);
    const { isOptional } = member.flags;
    const facts = [
      isOption && !isOptional && '**Required**',
      !isOption && isOptional && '**Optional**',
      `**Type:** ${type}`,
      byDefault && `**Default:** ${byDefault}`,
    ];
    return [facts.filter(Boolean).join(' · '), ...this.#description({ comment })];
  }

  /** Renders a function or method with all its overloads. */
  #calls({ signatures, flags }) {
    return [
      fenced('ts', signatures.map((each) => signatureText(each, flags.isOptional)).join('\n')),
      ...new Set(signatures.flatMap((signature) => this.#description(signature))),
    ];
  }

  /**
   * Links to a declaration, or to the one that has this member. Returns only the text if there is no such declaration.
   */
  #link(target, text = target.name) {
    if (this.#originals.has(target)) return this.#link(this.#originals.get(target), text);
    const declaration = this.#places.has(target) ? target : target?.parent;
    if (!this.#places.has(declaration)) return code(text);
    const { page, heading: ofDeclaration } = this.#places.get(declaration);
    const isSection =
      target !== declaration && hasHeading(declaration, target) && !Object.hasOwn(SUMMARIZED, declaration.name);
    const heading = isSection ? `${declaration.name}.${target.name}` : ofDeclaration;
    return `[${code(text)}](${page === this.#name ? '' : this.#pathTo(page)}${anchorOf(heading)})`;
  }

  #pathTo(target) {
    return relative(dirname(this.#name), target);
  }
}
