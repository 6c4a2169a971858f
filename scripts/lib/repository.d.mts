export function repositoryFiles(): string[];
