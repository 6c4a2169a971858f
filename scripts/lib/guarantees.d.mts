export function tagOf(number: string): RegExp;
export function filesTesting(number: string, files: Iterable<readonly [path: string, text: string]>): string[];
export function sectionsOf(page: string): { anchor: string; headings: string[] }[];
