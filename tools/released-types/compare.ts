// Finds the changes between two versions of a module's declarations that break a program written for the older one.
//
// The compiler's assignability cannot decide this. It rejects additions, such as a new error code, and accepts a
// removed option or a narrowed parameter of a method. So the types are walked in parallel, from each exported value. A
// type is an output until a parameter reverses the direction.
import ts, { type Type } from 'typescript';

const { ObjectFlags, SymbolFlags, TypeFlags } = ts;
const ABSENT = TypeFlags.Undefined | TypeFlags.Void;
const ANYTHING = TypeFlags.Any | TypeFlags.Unknown;

/** A module, with the paths of its two declaration files. */
export interface ComparedModule {
  readonly name: string;
  readonly before: string;
  readonly after: string;
}

/**
 * Returns the breaks of each release, one line for each. `handles` names types whose objects only the library creates:
 * their constructors are not compared, and, like all class instances, they are compared only as outputs.
 */
export function findBreaks(
  releases: readonly (readonly ComparedModule[])[],
  {
    handles = [],
    ...compilerOptions
  }: Pick<ts.CompilerOptions, 'lib' | 'types' | 'typeRoots'> & { readonly handles?: readonly string[] } = {},
): string[][] {
  const program = ts.createProgram(
    releases.flat().flatMap(({ before, after }) => [before, after]),
    {
      strict: true,
      module: ts.ModuleKind.NodeNext,
      lib: ['lib.es2025.d.ts', 'lib.esnext.disposable.d.ts'],
      types: [],
      ...compilerOptions,
    },
  );
  return releases.map((modules) => {
    const comparison = new Comparison(program, handles);
    const compare = (meaning: ts.SymbolFlags) => modules.flatMap((module) => comparison.modules(module, meaning));
    return [...new Set([...compare(SymbolFlags.Value), ...compare(SymbolFlags.Type)])];
  });
}

const isOptional = (symbol: ts.Symbol): boolean => (symbol.flags & SymbolFlags.Optional) !== 0;
const variantsOf = (type: Type): Type[] => (type.isUnion() ? type.types : [type]);
const isObject = (type: Type): boolean =>
  type.isIntersection() ? type.types.every(isObject) : (type.flags & TypeFlags.Object) !== 0;
const isLiteral = (type: Type): boolean => (type.flags & TypeFlags.Literal) !== 0;
const nameOf = (type: Type): string | undefined =>
  type.aliasTypeArguments === undefined ? (type.aliasSymbol ?? type.symbol)?.name.match(/^[A-Z].*/)?.[0] : undefined;
/** A brand is a different symbol in each version. */
const unbranded = (type: Type): Type => (type.isIntersection() && type.types.find((part) => !isObject(part))) || type;
const isReference = (type: Type): type is ts.TypeReference =>
  ((type as ts.ObjectType).objectFlags & ObjectFlags.Reference) !== 0;
/** The compiler's API does not declare this field. */
const minArgumentsOf = (signature: ts.Signature): number =>
  (signature as ts.Signature & { minArgumentCount: number }).minArgumentCount;

/** Each method compares `before` with `after`, and returns the breaks. `at` names the place. */
class Comparison {
  readonly #program: ts.Program;
  readonly #checker: ts.TypeChecker;
  readonly #handles: readonly (string | undefined)[];
  readonly #ids = new Map<Type, number>();
  readonly #results = new Map<string, string[]>();
  readonly #reached = new Set<Type>();

  constructor(program: ts.Program, handles: readonly string[]) {
    this.#program = program;
    this.#checker = program.getTypeChecker();
    this.#handles = handles;
  }

  /** Compares the exported values, or else the exported types that no value uses, as outputs. */
  modules({ name, before, after }: ComparedModule, meaning: ts.SymbolFlags): string[] {
    if (this.#program.getSourceFile(after) === undefined) return [`${name}: was removed`];
    const exported = this.#exportsOf(after, meaning);
    return [...this.#exportsOf(before, meaning)].flatMap(([at, old]) => {
      const current = exported.get(at);
      if (current === undefined) return [`${at}: is no longer exported by ${name}`];
      if (meaning === SymbolFlags.Type && this.#reached.has(old)) return this.#newlyOptional(old, current, at);
      return this.#types(old, current, at, false);
    });
  }

  /** A program can also read an input whose type it can name, as a wrapper does. */
  #newlyOptional(before: Type, after: Type, at: string): string[] {
    if (!isObject(before) || this.#checker.isArrayLikeType(before)) return [];
    const currents = this.#membersOf(after);
    return [...this.#membersOf(before)]
      .filter(([name, old]) => !isOptional(old) && currents.has(name) && isOptional(currents.get(name)!))
      .map(([name]) => `${at}.${name}: is now optional`);
  }

  #exportsOf(file: string, meaning: ts.SymbolFlags): Map<string, Type> {
    const checker = this.#checker;
    const module = checker.getSymbolAtLocation(this.#program.getSourceFile(file)!)!;
    const types = new Map<string, Type>();
    for (const symbol of checker.getExportsOfModule(module)) {
      const target = symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
      if (checker.isUnknownSymbol(target)) throw new Error(`${file}: cannot resolve the export ${symbol.name}`);
      if (!(target.flags & meaning)) continue;
      if (meaning === SymbolFlags.Type) types.set(symbol.name, checker.getDeclaredTypeOfSymbol(target));
      // A class in an `export type` is no property of the module.
      else if (checker.getTypeOfSymbol(module).getProperty(symbol.name))
        types.set(symbol.name, checker.getTypeOfSymbol(target));
    }
    return types;
  }

  #types(before: Type, after: Type, at: string, isInput: boolean): string[] {
    this.#reached.add(before);
    if (before === after || (isInput ? after : before).flags & (ANYTHING | TypeFlags.Void)) return [];
    const [olds, currents] = [variantsOf(before).map(unbranded), variantsOf(after).map(unbranded)];
    const changed = (what: string, type: Type) => [`${at}: ${what} ${this.#checker.typeToString(type)}`];
    const kept = new Set<Type | undefined>(olds);
    const breaks = olds.flatMap((old) => {
      this.#reached.add(old);
      if (currents.includes(old)) return [];
      if (isObject(old)) {
        const current = this.#closest(old, currents.filter(isObject));
        kept.add(current);
        // A variant with several tags may have been split.
        const fitsInto = (type: Type) => this.#checker.isTypeAssignableTo(old, type);
        if (
          currents.filter(isObject).length > 1 &&
          !this.#checker.isArrayLikeType(old) &&
          !fitsInto(current!) &&
          fitsInto(after)
        )
          return [];
        if (current !== undefined) return this.#objects(old, current, at, isInput);
      }
      if (currents.some((current) => this.#fits(old, current))) return [];
      if (isInput) return changed('no longer accepts', old);
      // A comparison with a literal that is gone does not compile.
      return old.isLiteral() && olds.length > 1 ? changed('can no longer be', old) : [];
    });
    if (isInput) return breaks;
    const added = currents.filter((current) => !kept.has(current) && !this.#isExpected(current, olds));
    return [...breaks, ...added.flatMap((current) => changed('may now be', current))];
  }

  /** Whether a reader of `olds` can handle this variant. A set of codes or of messages may grow. */
  #isExpected(current: Type, olds: readonly Type[]): boolean {
    if (isObject(current) && olds.filter(isObject).length > 1) return true;
    const isCode = current.isLiteral() || current.flags & TypeFlags.TemplateLiteral;
    return olds.some((old) => (isCode && current.flags === old.flags) || this.#fits(current, old));
  }

  #fits(source: Type, target: Type): boolean {
    if (source.flags & ABSENT && target.flags & ABSENT) return true;
    // Type parameters, and types that depend on them, have no structure until a program instantiates them.
    if (
      source.flags & (TypeFlags.InstantiableNonPrimitive | TypeFlags.Index | TypeFlags.UniqueESSymbol) &&
      source.flags === target.flags
    )
      return true;
    if (isObject(source) && isObject(target)) return false;
    return this.#checker.isTypeAssignableTo(source, target);
  }

  /** Returns the variant of a union that `old` has become: discriminants count most, then shared members. */
  #closest(old: Type, candidates: readonly Type[]): Type | undefined {
    if (candidates.length < 2) return candidates[0];
    const checker = this.#checker;
    // The methods of a tuple distinguish nothing, and are slow to instantiate.
    const wanted = [...this.#membersOf(old)].filter(
      ([name]) => !checker.isArrayLikeType(old) || /^(?:\d+|length)$/.test(name),
    );
    const scores = candidates.map((candidate) => {
      const members = this.#membersOf(candidate);
      let score = -members.size / 1000;
      for (const [name, member] of wanted) {
        if (!members.has(name)) continue;
        const [type, other] = [checker.getTypeOfSymbol(member), checker.getTypeOfSymbol(members.get(name)!)];
        const isTag = name !== 'length' && variantsOf(type).every(isLiteral) && variantsOf(other).every(isLiteral);
        score += isTag && this.#fits(type, other) ? 1000 / variantsOf(type).length : 1;
        if (type === other) score += 1;
      }
      return score;
    });
    return candidates[scores.indexOf(Math.max(...scores))];
  }

  #membersOf(type: Type): Map<string, ts.Symbol> {
    const members = type.getProperties().filter(({ name }) => !name.startsWith('#'));
    return new Map(members.map((member) => [member.name.replace(/@\d+$/, ''), member]));
  }

  #objects(before: Type, after: Type, at: string, isInput: boolean): string[] {
    const checker = this.#checker;
    const isList = [before, after].every((type) => checker.isArrayType(type));
    if (checker.isTupleType(before) && checker.isTupleType(after))
      return this.#tuples(before as ts.TupleTypeReference, after as ts.TupleTypeReference, at, isInput);
    if (isReference(before) && isReference(after) && (isList || before.target === after.target)) {
      const [source, target] = isInput ? [before, after] : [after, before];
      if (nameOf(source) === 'ReadonlyArray' && nameOf(target) === 'Array') return [`${at}: changed its mutability`];
      const currents = checker.getTypeArguments(after);
      const olds = checker.getTypeArguments(before).slice(0, before.target.typeParameters?.length);
      return olds.flatMap((old, index) => this.#types(old, currents[index]!, at, isInput));
    }
    const isHandle = before.symbol?.flags & SymbolFlags.Class || this.#handles.includes(nameOf(before));
    if (isInput && isHandle && nameOf(before) === nameOf(after)) return [];
    const key = [...[before, after].map((type) => this.#ids.getOrInsert(type, this.#ids.size)), isInput].join();
    if (!this.#results.has(key)) {
      // Ends the recursion of a type that contains itself.
      this.#results.set(key, []);
      const place = nameOf(before) ?? at;
      const breaks = [...this.#members(before, after, place, isInput), ...this.#calls(before, after, place, isInput)];
      this.#results.set(key, [...new Set(breaks)]);
    }
    return this.#results.get(key)!;
  }

  #tuples(before: ts.TupleTypeReference, after: ts.TupleTypeReference, at: string, isInput: boolean): string[] {
    const [olds, currents] = [this.#checker.getTypeArguments(before), this.#checker.getTypeArguments(after)];
    if (currents.length < olds.length) return [`${at}: has fewer elements`];
    if (isInput && after.target.minLength > before.target.minLength) return [`${at}: requires more elements`];
    return olds.flatMap((old, index) => this.#types(old, currents[index]!, `${at}[${index}]`, isInput));
  }

  #members(before: Type, after: Type, at: string, isInput: boolean): string[] {
    const checker = this.#checker;
    const [olds, currents] = [this.#membersOf(before), this.#membersOf(after)];
    const breaks = [...olds].flatMap(([name, old]) => {
      const current = currents.get(name);
      if (current === undefined) return [`${at}.${name}: was removed`];
      return this.#types(checker.getTypeOfSymbol(old), checker.getTypeOfSymbol(current), `${at}.${name}`, isInput);
    });
    for (const [name, current] of currents) {
      const wasRequired = olds.has(name) && !isOptional(olds.get(name)!);
      if (isInput && !isOptional(current) && !wasRequired) breaks.push(`${at}.${name}: is now required`);
    }
    for (const { keyType, type } of checker.getIndexInfosOfType(before)) {
      const current = checker.getIndexInfosOfType(after).find((info) => unbranded(info.keyType) === unbranded(keyType));
      breaks.push(...(current ? this.#types(type, current.type, `${at}[]`, isInput) : [`${at}[]: was removed`]));
    }
    return breaks;
  }

  /** Each old overload needs one current overload that can replace it. */
  #calls(before: Type, after: Type, at: string, isInput: boolean): string[] {
    return [ts.SignatureKind.Call, ts.SignatureKind.Construct].flatMap((kind) => {
      if (kind === ts.SignatureKind.Construct && this.#handles.includes(at)) return [];
      const olds = this.#checker.getSignaturesOfType(before, kind);
      const currents = this.#checker.getSignaturesOfType(after, kind);
      return olds.flatMap((old) => {
        const attempts = currents.map((current) => this.#signatures(old, current, at, isInput));
        return attempts.sort((a, b) => a.length - b.length)[0] ?? [`${at}: can no longer be called`];
      });
    });
  }

  #signatures(before: ts.Signature, after: ts.Signature, at: string, isInput: boolean): string[] {
    const breaks = before.parameters.flatMap(({ name }, index) => {
      if (index >= after.parameters.length) return [`${at}(${name}): was removed`];
      const [old, current] = [before.getTypeParameterAtPosition(index), after.getTypeParameterAtPosition(index)];
      return this.#types(old, current, `${at}(${name})`, !isInput);
    });
    if (!isInput && minArgumentsOf(after) > minArgumentsOf(before)) breaks.push(`${at}: requires more arguments`);
    return [...breaks, ...this.#types(before.getReturnType(), after.getReturnType(), `${at}()`, isInput)];
  }
}
