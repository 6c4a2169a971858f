export const code = (text) => (text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``);

export const fenced = (language, text) => `\`\`\`${language}\n${text.replace(/^\n+|\s+$/g, '')}\n\`\`\``;

/** Returns an empty string if there are no rows. Columns without content are omitted. */
export function table(header, rows) {
  if (rows.length === 0) return '';
  const cell = (text) => text.replaceAll(/\s*\n\s*/g, ' ').replaceAll('|', '\\|');
  const line = (row) =>
    `| ${row
      .filter((_, at) => rows.some((each) => each[at]))
      .map(cell)
      .join(' | ')} |`;
  return [header, header.map(() => '---'), ...rows].map(line).join('\n');
}

/** Formats the items of a list, each with a term and an optional description on the next line. */
export const definitions = (items) =>
  items.map(([term, text]) => `- ${term}${text && `\\\n${text}`.replaceAll(/\n(?!\n)/g, '\n  ')}`).join('\n');

/** Returns the fragment that links to a heading. */
export const anchorOf = (heading) =>
  `#${heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-')}`;
