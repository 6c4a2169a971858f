/** Whether a typed name stands for a known one. Both are in lower case and without separators. */
type Rule = (typed: string, known: string) => boolean;

const plain = (name: string): string => name.toLowerCase().replace(/[-_]/g, '');

/** Returns the name for a "did you mean": the first of `known` that fits the earliest rule. */
export function meantName(typed: string, known: readonly string[], ...rules: Rule[]): string | undefined {
  if (plain(typed) === '') return undefined;
  return rules.flatMap((fits) => known.filter((name) => fits(plain(typed), plain(name))))[0];
}

export function synonymOf(name: string, pattern: RegExp): Rule {
  return (typed, known) => known === plain(name) && pattern.test(typed);
}

/** Whether two names differ only by one inserted, deleted or replaced letter, or by one transposition. */
export function isTypo(typed: string, name: string): boolean {
  if (typed === name) return true;
  let start = 0;
  while (start < name.length && typed[start] === name[start]) start++;
  const [rest, meant] = [typed.slice(start), name.slice(start)];
  const isSwapped = rest[0] === meant[1] && rest[1] === meant[0] && rest.slice(2) === meant.slice(2);
  const isOneOff = rest.slice(1) === meant || rest === meant.slice(1) || rest.slice(1) === meant.slice(1);
  return name.length > 3 && (isSwapped || isOneOff);
}
