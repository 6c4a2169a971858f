import { readRepository } from '../architecture/repository.ts';

/** A fenced block of a page. */
export interface Snippet {
  readonly page: string;
  readonly language: string;
  readonly text: string;
}

/** The pages of the manual, by path. Excludes the changelog and the benchmark results. */
export const pages: ReadonlyMap<string, string> = new Map(
  [...readRepository()].filter(([path]) => path.endsWith('.md') && !/^(?:CHANGELOG|bench\/results\/)/.test(path)),
);

const FENCED = /^(?<indent> *)```(?<language>\w*)\n(?<text>[^]*?)^ *```$/gm;

/** Returns the fenced blocks of a page. Blocks in a list lose its indentation. */
export function snippetsOf(page: string, text: string): Snippet[] {
  return [...text.matchAll(FENCED)].map(({ groups }) => {
    const { indent = '', language = '', text: block = '' } = groups ?? {};
    return { page, language, text: block.replaceAll(new RegExp(`^${indent}`, 'gm'), '') };
  });
}

/** Returns the inline code spans of a page, outside its fenced blocks. */
export function codeSpansOf(text: string): string[] {
  return [...text.replaceAll(FENCED, '').matchAll(/`([^`\n]+)`/g)].map(([, code]) => code as string);
}
