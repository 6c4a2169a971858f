// Adds the markup that the style sheet needs, so that the pages themselves stay plain Markdown for GitHub.
import type { MarkdownOptions, MarkdownRenderer } from 'vitepress';

/** Gives each table cell the title of its column, which the style sheet shows on a phone. */
export function labelCells(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('label-cells', ({ tokens }) => {
    let titles: string[] = [];
    let column = 0;
    for (const [at, token] of tokens.entries()) {
      if (token.type === 'table_open') titles = [];
      if (token.type === 'tr_open') column = 0;
      if (token.type === 'th_open') titles.push(tokens[at + 1]!.children!.map(({ content }) => content).join(''));
      const title = token.type === 'td_open' && titles[column++];
      if (title) token.attrSet('data-label', title);
    }
  });
}

/**
 * Marks the type in a heading of the API such as `EmbedOptions.peers`. The outline omits the class `ignore-header`.
 */
export function markOwners(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('mark-owners', ({ tokens, env, Token }) => {
    if (!env.relativePath?.startsWith('api/')) return;
    for (const [at, { type, tag }] of tokens.entries()) {
      if (type !== 'heading_open' || tag !== 'h3') continue;
      const children = tokens[at + 1]!.children!;
      const first = children[0]!;
      const [owner] = /^\w+\./.exec(first.content) ?? [];
      if (owner === undefined) continue;
      const span = new Token('html_inline', '', 0);
      span.content = `<span class="owner ignore-header">${owner}</span><wbr>`;
      first.content = first.content.slice(owner.length);
      children.unshift(span);
    }
  });
}

/** Lets long inline code break at its punctuation. One long name would otherwise widen a table beyond the page. */
export function breakLongNames({ renderer: { rules } }: MarkdownRenderer): void {
  const render = rules.code_inline!;
  rules.code_inline = (tokens, at, ...rest) => {
    const html = render(tokens, at, ...rest);
    return /\S{16}/.test(tokens[at]!.content) ? html.replaceAll(/(?<=\w[_./(=:])(?=\w)/g, '<wbr>') : html;
  };
}

/** Records the indentation of each line of code, and marks plain text that is aligned in columns. */
export const codeLayout: NonNullable<MarkdownOptions['codeTransformers']>[number] = {
  pre(node) {
    if (['', 'text', 'txt'].includes(this.options.lang) && /\S {2,}\S/.test(this.source))
      this.addClassToHast(node, 'columns');
  },
  line(node, number) {
    const indent = this.tokens[number - 1]!.map(({ content }) => content)
      .join('')
      .search(/\S/);
    if (indent > 0) node.properties['style'] = `--indent:${Math.min(indent, 12)}ch`;
  },
};
