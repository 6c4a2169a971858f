/** The lock names for which the history may be incomplete: exact names, and prefixes of names. */
export interface Exceptions {
  readonly except?: readonly string[];
  readonly exceptPrefixes?: readonly string[];
}

const MAX_ENTRIES = 16;

/**
 * A bounded set of names and prefixes that covers all names that were added. When it is full, the two most similar
 * entries are replaced by their common prefix, so that one team's many names do not cover another team's names.
 */
export class NameCover {
  /** Sorted by text. */
  #entries: { readonly text: string; readonly isPrefix: boolean }[] = [];

  get isEmpty(): boolean {
    return this.#entries.length === 0;
  }

  add(text: string, isPrefix = false): void {
    if (this.#entries.some((each) => (each.isPrefix ? text.startsWith(each.text) : !isPrefix && text === each.text)))
      return;
    const others = this.#entries.filter((each) => !(isPrefix && each.text.startsWith(text)));
    const entries = [...others, { text, isPrefix }].sort((a, b) => (a.text < b.text ? -1 : 1));
    this.#entries = entries;
    if (entries.length <= MAX_ENTRIES) return;
    const shared = entries.slice(1).map((each, place) => commonPrefix(each.text, entries[place]?.text ?? ''));
    this.add(
      shared.reduce((longest, each) => (each.length > longest.length ? each : longest)),
      true,
    );
  }

  addAll({ except = [], exceptPrefixes = [] }: Exceptions): void {
    for (const prefix of exceptPrefixes) this.add(prefix, true);
    for (const name of except) this.add(name);
  }

  toJSON(): Exceptions {
    const textsOf = (isPrefix: boolean): string[] =>
      this.#entries.filter((each) => each.isPrefix === isPrefix).map(({ text }) => text);
    const [except, exceptPrefixes] = [textsOf(false), textsOf(true)];
    return { ...(except.length > 0 && { except }), ...(exceptPrefixes.length > 0 && { exceptPrefixes }) };
  }
}

/** Returns the common prefix of two strings, without splitting a surrogate pair. */
export function commonPrefix(one: string, other: string): string {
  let length = 0;
  while (length < one.length && one[length] === other[length]) length++;
  return one.slice(0, length).replace(/[\ud800-\udbff]$/, '');
}
