/** The paragraphs, headings and lists of a page. Empty ones are left out. */
export type Blocks = (string | false | undefined)[];

export const code = (text: string): string => (text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``);

export const fenced = (language: string, text: string): string =>
  `\`\`\`${language}\n${text.replace(/^\n+|\s+$/g, '')}\n\`\`\``;

/** Returns an empty string if there are no rows. Columns without content are omitted. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const cell = (text: string) => text.replaceAll(/\s*\n\s*/g, ' ').replaceAll('|', '\\|');
  const line = (row: readonly string[]) =>
    `| ${row
      .filter((_, at) => rows.some((each) => each[at]))
      .map(cell)
      .join(' | ')} |`;
  return [header, header.map(() => '---'), ...rows].map(line).join('\n');
}

/** Formats the items of a list, each with a term and an optional description on the next line. */
export const definitions = (items: readonly (readonly [string, string])[]): string =>
  items.map(([term, text]) => `- ${term}${text && `\\\n${text}`.replaceAll(/\n(?!\n)/g, '\n  ')}`).join('\n');

/** Returns the fragment that links to a heading. */
export const anchorOf = (heading: string): string =>
  `#${heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-')}`;
