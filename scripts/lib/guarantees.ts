/**
 * Matches the tag by which a test's title names a guarantee of docs/reference/guarantees.md: `(guarantee 6)`, or
 * `(guarantees 4, 5 and 6)`.
 */
export function tagOf(number: number | string): RegExp {
  return new RegExp(String.raw`\(guarantees? (?:\d+(?:, | and ))*${number}(?:(?:, | and )\d+)*\)`);
}

/** Returns the test files in which a title ends with the tag of a guarantee. `files` has paths with their texts. */
export function filesTesting(number: number | string, files: Iterable<readonly [string, string]>): string[] {
  // A line that begins with `/` or `*` is a comment.
  const title = new RegExp(String.raw`^(?! *[/*]).*${tagOf(number).source}['"\x60],`, 'm');
  return [...files]
    .filter(([path, text]) => /\.test\.(?:ts|mjs)$/.test(path) && title.test(text))
    .map(([path]) => path);
}

/** Returns the sections of the safety argument, each with its anchor, and with its own heading and those below it. */
export function sectionsOf(page: string): { anchor: string; headings: string[] }[] {
  return page
    .split(/^(?=## )/m)
    .slice(1)
    .map((text) => {
      const headings = [...text.matchAll(/^#{2,3} (.*)$/gm)].map(([, heading]) => heading!);
      const anchor = headings[0]!
        .toLowerCase()
        .replaceAll(/[^\w -]/g, '')
        .replaceAll(' ', '-');
      return { anchor, headings };
    });
}
