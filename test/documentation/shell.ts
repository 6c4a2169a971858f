const TOKEN =
  /(?<blank>\\\n|[^\S\n]+)|(?<comment>#.*)|(?<redirection>\d?>(?:&\d| \/dev\/null))|(?<end>\n|&&|\|\||[&;|])|(?<word>(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s'"\\&;|])+)/gy;

/** A variable assignment, or a keyword of a loop. */
const BEFORE_COMMAND = /^(?:\w+=|(?:until|do|done)$)/;

/**
 * Splits a shell script into commands, and those into unquoted words. Omits what precedes a command's name.
 * Supports only the shell syntax that the manual uses.
 */
export function commandsOf(script: string): string[][] {
  const commands: string[][] = [[]];
  for (const { groups = {} } of script.matchAll(TOKEN)) {
    const { end, word } = groups;
    const command = commands.at(-1) as string[];
    if (end !== undefined) commands.push([]);
    else if (word !== undefined && !(command.length === 0 && BEFORE_COMMAND.test(word)))
      command.push(withoutQuotes(word));
  }
  return commands.filter((command) => command.length > 0);
}

function withoutQuotes(word: string): string {
  return word.replaceAll(/'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)/g, (_all, ...[single, double, escaped]) =>
    String(single ?? double ?? escaped),
  );
}
