export function withVersion(path: string, text: string, version: string): string;
export function isVersion(text: string): boolean;
