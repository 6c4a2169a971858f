// Generates the API reference pages with TypeDoc. Its Markdown theme is not used, because the pages would be three
// times as long.
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  Application,
  type Comment,
  type CommentDisplayPart,
  Converter,
  type DeclarationReflection as Declaration,
  makeRecursiveVisitor,
  type ParameterReflection,
  Reflection,
  ReflectionKind,
  type SignatureReflection as Signature,
  type SomeType,
  TSConfigReader,
} from 'typedoc';
import { anchorOf, type Blocks, code, definitions, fenced } from './markdown.ts';
import { MODULES, OMITTED, SUMMARIZED, TOPICS, type Topic, topicOf } from './topics.ts';

const { Class, Constructor, Function: FunctionKind, Interface, Method, Module, TypeAlias, Variable } = ReflectionKind;
const KINDS = [FunctionKind, Variable, Class, Interface, TypeAlias];
/** The groups of declarations, in the order in which a page shows them. */
const GROUPS = ['Functions', 'Objects', 'Options', 'Errors', 'Types and constants'];
const NOT_EXPORTED = '*This type is not exported.*';
/** A longer signature gets a line for each parameter. */
const SIGNATURE_COLUMNS = 90;

interface Chapter extends Topic {
  children: Declaration[];
}

interface Place {
  readonly page: string;
  readonly heading: string;
}

interface Documented {
  readonly comment?: Comment | undefined;
}

/** Returns the declaration behind an object or function type that has no name. */
const inlineOf = (type: SomeType | undefined): Declaration | undefined =>
  type?.type === 'reflection' ? type.declaration : undefined;

const partsOf = (type: SomeType | undefined): SomeType[] => (type?.type === 'intersection' ? type.types : []);

/** A property whose type is a function has its docstring in that function's signature. */
const commentOf = ({ comment, type }: Declaration | Signature): Comment | undefined =>
  comment ?? inlineOf(type)?.signatures?.[0]?.comment;

/** `entries` has the source file of each entry point of `lockd`, by name. */
export async function apiPages(entries: Record<string, string>): Promise<Record<string, Blocks>> {
  // The order matters: a type is documented under the first entry point that exports or uses it.
  const { client: clientFile, ...files } = entries;
  const modules = await convert({ client: clientFile!, ...files });
  const [client, others] = [modules[0]!, modules.slice(1)];
  showEachUnderTick(client);
  const exported = new Set(modules.flatMap(({ exports }) => exports));
  const names = new Set(modules.flatMap(({ children }) => children.map(({ name }) => name)));
  for (const name of [...OMITTED, ...Object.keys(SUMMARIZED)])
    if (!names.has(name)) throw new Error(`no entry point has ${name}: correct tools/reference/topics.ts`);
  const isShown = (child: Declaration) => exported.has(child) && !OMITTED.includes(child.name);
  for (const module of modules) module.children = module.children.filter(isShown);
  const topics = TOPICS.map(
    (topic): Chapter => ({
      ...topic,
      introduction: 'Part of the reference of [`lockd/client`](../client.md).',
      children: client.children.filter((child) => topicOf(child) === topic),
    }),
  );
  const chapters = [...topics, ...others];
  const places = new Map(chapters.flatMap(placesIn));
  const originals = originalsOfOptions(chapters);
  const open = ({ page }: Chapter) => new Page(page, places, exported, originals);
  const entry = ({ page, title, introduction }: Chapter, blocks: Blocks): [string, Blocks] => [
    page,
    [`# ${title}`, introduction, ...blocks],
  ];
  return Object.fromEntries([
    ...chapters.map((chapter) => entry(chapter, open(chapter).declarations(chapter))),
    entry(
      client,
      topics.flatMap((topic) => [`## [${topic.title}](${topic.page})`, open(client).contents(topic)]),
    ),
  ]);
}

/** `HeldLock` declares `each`, but only a tick can call it. */
function showEachUnderTick({ children }: Chapter): void {
  const named = (wanted: string, among = children) => among.find(({ name }) => name === wanted)!;
  const lock = named('HeldLock');
  const { name, comment, flags } = named('each', lock.children);
  lock.children = lock.children!.filter((member) => member.name !== name);
  // oxlint-disable-next-line typescript/no-misused-spread -- The pages read only the fields of a signature.
  const signatures = inlineOf(named('Each').type)!.signatures!.map((signature) => ({ ...signature, name, comment }));
  inlineOf(partsOf(named('Tick').type).at(-1))!.children!.push({
    kind: Method,
    name,
    flags,
    signatures,
  } as Declaration);
}

/**
 * Returns the page and the heading of each declaration. Anchors ignore case and dots, so a type gets a suffix if it
 * would share one with a value or a member, as `SqlFence` would with `sqlFence`.
 */
function placesIn({ page, children }: Chapter): [Reflection, Place][] {
  const isValue = ({ kind }: Declaration) => kind === FunctionKind || kind === Variable;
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
function originalsOfOptions(chapters: readonly Chapter[]): Map<Reflection, Reflection> {
  const [first, originals] = [new Map<string, Reflection>(), new Map<Reflection, Reflection>()];
  const declarations = chapters.flatMap(sorted).filter((each) => groupOf(each) === 'Options');
  for (const option of declarations.flatMap(({ children = [] }) => children)) {
    const { name, type, flags } = option;
    const comment = commentOf(option);
    if (comment === undefined) continue;
    const parts = [...comment.summary, ...comment.blockTags.flatMap(({ content }) => content)];
    const key = JSON.stringify([name, String(type), flags.isOptional, parts.map(({ text }) => text)]);
    const original = first.getOrInsert(key, option);
    if (original !== option) originals.set(option, original);
  }
  return originals;
}

/** Returns one module for each entry point. Its `children` are its `exports`, and every type that those depend on. */
async function convert(entries: Record<string, string>): Promise<(Chapter & { readonly exports: Declaration[] })[]> {
  const plugin = {
    plugin: [fileURLToPath(import.meta.resolve('typedoc-plugin-missing-exports'))],
    placeInternalsInOwningModule: true,
  };
  const application = await Application.bootstrapWithPlugins(
    {
      ...plugin,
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
  let exported = new Set<Reflection>();
  const beforePlugin = 2e9;
  application.converter.on(
    Converter.EVENT_RESOLVE_BEGIN,
    ({ project }) => (exported = new Set(project.children!.flatMap(({ children = [] }) => children))),
    beforePlugin,
  );
  const project = await application.convert();
  if (project === undefined) throw new Error('TypeDoc could not read the entry points');
  return Object.keys(entries).map((entry, at) => {
    const name = entry === 'index' ? 'lockd' : `lockd/${entry}`;
    const topic = MODULES[name];
    if (topic === undefined) throw new Error(`${name} has no page: add it to tools/reference/topics.ts`);
    const { children = [] } = project.children![at]!;
    return {
      title: name,
      ...topic,
      exports: children.filter((child) => exported.has(child)),
      children: children.filter(({ kind }) => KINDS.includes(kind)),
    };
  });
}

/** Returns the top-level declarations that a declaration, a member or a signature names in its types. */
function typesUsedBy(
  reflection: Partial<
    Pick<Declaration, 'type' | 'children' | 'signatures' | 'getSignature'> & Pick<Signature, 'parameters'>
  >,
  found = new Set<Reflection>(),
): Set<Reflection> {
  reflection.type?.visit(
    makeRecursiveVisitor({
      reference: ({ reflection: target }) => void (target?.parent?.kind === Module && found.add(target)),
      reflection: ({ declaration }) => void typesUsedBy(declaration, found),
    }),
  );
  const { children = [], signatures = [], parameters = [], getSignature = [] } = reflection;
  for (const part of [children, signatures, parameters, getSignature].flat())
    if (part.kind !== Constructor) typesUsedBy(part, found);
  return found;
}

const inlineMembersOf = ({ type }: Declaration | ParameterReflection): Declaration[] =>
  partsOf(type).flatMap((part) => inlineOf(part)?.children ?? []);

/**
 * Returns the documented options that a method declares in its own signature. An overload may narrow an option of a
 * named type without a docstring, and that option already has a heading.
 */
const inlineOptionsOf = ({ signatures = [] }: Declaration): Declaration[] =>
  signatures
    .flatMap(({ parameters = [] }) => parameters)
    .flatMap((parameter) => inlineOf(parameter.type)?.children ?? inlineMembersOf(parameter))
    .filter(({ comment }) => comment !== undefined);

const membersOf = (declaration: Declaration): Declaration[] =>
  [...(declaration.children ?? []), ...inlineMembersOf(declaration)].filter(
    // Static members are lockd's own, unless they have an example.
    ({ kind, flags, signatures }) =>
      kind !== Constructor && (!flags.isStatic || signatures?.[0]?.comment?.getTag('@example')),
  );

/** Options, and the members of objects, have headings. The fields of plain data are items of a list. */
const hasHeading = (declaration: Declaration, member: Reflection): boolean =>
  member.kind === Method || ['Options', 'Objects'].includes(groupOf(declaration));

function groupOf(declaration: Declaration): string {
  const { name, kind, extendedTypes = [] } = declaration;
  if (kind === FunctionKind) return 'Functions';
  if (kind === Class && extendedTypes.some((base) => base.type === 'reference' && base.name.endsWith('Error')))
    return 'Errors';
  if (/(?:Options|Configuration)$/.test(name)) return 'Options';
  return membersOf(declaration).some((member) => member.kind === Method) ? 'Objects' : 'Types and constants';
}

/**
 * The sort key of a declaration. Among objects, those with the most members come first, because they are the main ones.
 */
const rankOf = (declaration: Declaration): number => {
  const group = groupOf(declaration);
  return 1000 * GROUPS.indexOf(group) - (group === 'Objects' ? membersOf(declaration).length : 0);
};

function sorted({ page, children, first = [] }: Chapter): Declaration[] {
  const leading = first.map((name) => {
    const declaration = children.find((child) => child.name === name);
    if (declaration === undefined) throw new Error(`${page} has no ${name}: correct tools/reference/topics.ts`);
    return declaration;
  });
  return [
    ...new Set([...leading, ...children.toSorted((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1))]),
  ];
}

/** Formats a type, and omits `| undefined` for an optional member. */
const typeText = (type: SomeType | undefined, isOptional: boolean): string =>
  isOptional ? String(type).replace(/ \| undefined$|^undefined \| /, '') : String(type);
const parameterName = ({ name, flags, defaultValue }: ParameterReflection): string =>
  `${flags.isRest ? '...' : ''}${name.startsWith('__') ? 'options' : name}${flags.isOptional || defaultValue ? '?' : ''}`;
const generics = ({ typeParameters }: Declaration | Signature): string =>
  typeParameters ? `<${typeParameters.map(({ name }) => name).join(', ')}>` : '';

function signatureText(signature: Signature, isOptional: boolean): string {
  const start = `${signature.name}${isOptional ? '?' : ''}${generics(signature)}(`;
  const end = `): ${String(signature.type)}`;
  const parameters = (signature.parameters ?? []).map(
    (each) => `${parameterName(each)}: ${typeText(each.type, each.flags.isOptional)}`,
  );
  const line = `${start}${parameters.join(', ')}${end}`;
  if (line.length <= SIGNATURE_COLUMNS || parameters.length === 0) return line;
  return `${start}\n  ${parameters.join(',\n  ')}\n${end}`;
}

/** Shows a pair of overloads, with and without a last parameter `options`, as one signature. */
function mergedForms(form: string, forms: ReadonlySet<string>): string[] {
  const lastOptions = /(?:, )?options: (\w+) \| undefined\)/;
  const withoutOptions = (each: string) => (lastOptions.test(each) ? each.replace(lastOptions, ')') : '');
  if (forms.values().some((each) => withoutOptions(each) === form)) return [];
  return [forms.has(withoutOptions(form)) ? form.replace(/options: (\w+) \| undefined\)/, 'options?: $1)') : form];
}

class Page {
  readonly #name: string;
  readonly #places: ReadonlyMap<unknown, Place>;
  readonly #exported: ReadonlySet<Reflection>;
  readonly #originals: ReadonlyMap<unknown, Reflection>;

  /** `places` has the page and heading of each declaration, and `exported` has those that a program can import. */
  constructor(
    name: string,
    places: ReadonlyMap<unknown, Place>,
    exported: ReadonlySet<Reflection>,
    originals: ReadonlyMap<unknown, Reflection>,
  ) {
    this.#name = name;
    this.#places = places;
    this.#exported = exported;
    this.#originals = originals;
  }

  contents(chapter: Chapter): string {
    return GROUPS.flatMap((group) => {
      const links = sorted(chapter)
        .filter((child) => groupOf(child) === group)
        .map((each) => this.#link(each));
      return links.length === 0 ? [] : `- **${group}:** ${links.join(', ')}`;
    }).join('\n');
  }

  declarations(chapter: Chapter): Blocks {
    return sorted(chapter).flatMap((child) => this.#declaration(child));
  }

  /** Returns the docstring without its tags. */
  #summary({ comment }: Documented): string {
    return this.#markdown(comment?.summary ?? []);
  }

  /**
   * Converts a docstring to Markdown: puts each paragraph on one line, and links the declarations and pages that it
   * names.
   */
  #markdown(parts: readonly CommentDisplayPart[]): string {
    return parts
      .map((part) => {
        const { kind, text } = part;
        if (kind === 'inline-tag') return this.#link(part.target instanceof Reflection ? part.target : undefined, text);
        return kind === 'code' ? text : text.replaceAll('<', '\\<').replaceAll(/(?<!\n)\n(?![\n|]|- ) */g, ' ');
      })
      .join('')
      .replaceAll(/(?<![(/\w])docs\/([\w/-]+\.md)|(?<= \()docs\/([\w/-]+\.md)/g, `[$&](${this.#pathTo('..')}/$1$2)`);
  }

  #description(documented: Documented): string[] {
    const examples = documented.comment?.getTags('@example') ?? [];
    return [this.#summary(documented), ...examples.map(({ content }) => content.map(({ text }) => text).join(''))];
  }

  #declaration(declaration: Declaration): Blocks {
    const { name, kind, type, extendedTypes = [] } = declaration;
    const heading = `## ${this.#places.get(declaration)!.heading}`;
    if (kind === FunctionKind) return [heading, ...this.#calls(declaration)];
    if (Object.hasOwn(SUMMARIZED, name)) return [heading, ...this.#description(declaration), SUMMARIZED[name]];
    const bases = extendedTypes
      .flatMap((base) => (base.type === 'reference' && base.reflection) || [])
      .filter((base) => this.#places.has(base));
    // Abbreviate inline object types, because TypeDoc would print their methods as `any`. Their members are listed
    // separately.
    const definition =
      inlineMembersOf(declaration).length === 0
        ? String(type)
        : partsOf(type)
            .map((part) => (inlineOf(part) ? '{ … }' : String(part)))
            .join(' & ');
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
          kind === Variable ? `const ${name}: ${String(type)}` : `type ${name}${generics(declaration)} = ${definition}`,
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
  #factsOf(member: Declaration): Documented & { type: string; byDefault: string } {
    const { type } = member.getSignature ?? member;
    const comment = commentOf(member.getSignature ?? member);
    const [used] = typesUsedBy(member);
    const { content = [] } = comment?.getTag('@defaultValue') ?? comment?.getTag('@default') ?? {};
    return {
      comment,
      type: this.#link(used, typeText(type, member.flags.isOptional)),
      byDefault: this.#markdown(content).replace(/^(?:'[^']*'|\d+|true|false)$/, code),
    };
  }

  #field(member: Declaration): [string, string] {
    const { comment, type, byDefault } = this.#factsOf(member);
    const name = code(`${member.name}${member.flags.isOptional ? '?' : ''}`);
    return [`**${name}**: ${type}${byDefault && `, by default ${byDefault}`}`, this.#summary({ comment })];
  }

  #property(member: Declaration, isOption: boolean): Blocks {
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

  /** Renders a function or method. The later overloads have docstrings only for editors, which show each alone. */
  #calls({ signatures = [], flags }: Declaration): Blocks {
    const forms = new Set(signatures.map((each) => signatureText(each, flags.isOptional)));
    const lines = [...forms].flatMap((form) => mergedForms(form, forms));
    return [fenced('ts', lines.join('\n')), ...this.#description(signatures[0]!)];
  }

  /**
   * Links to a declaration, or to the one that has this member. Returns only the text if there is no such declaration.
   */
  #link(target: Reflection | undefined, text = target!.name): string {
    if (this.#originals.has(target)) return this.#link(this.#originals.get(target), text);
    const declaration = (this.#places.has(target) ? target : target?.parent) as Declaration;
    const place = this.#places.get(declaration);
    if (target === undefined || place === undefined) return code(text);
    const { page, heading: ofDeclaration } = place;
    const isSection =
      target !== declaration && hasHeading(declaration, target) && !Object.hasOwn(SUMMARIZED, declaration.name);
    const heading = isSection ? `${declaration.name}.${target.name}` : ofDeclaration;
    return `[${code(text)}](${page === this.#name ? '' : this.#pathTo(page)}${anchorOf(heading)})`;
  }

  #pathTo(target: string): string {
    return relative(dirname(this.#name), target);
  }
}
