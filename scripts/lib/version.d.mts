export function withVersion(path: string, text: string, version: string): string;
