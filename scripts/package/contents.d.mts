interface Description {
  readonly folder: string;
  readonly sources: string;
}

export const publicPackages: readonly [Description, ...Description[]];
export function aliasOf(description: Description): string;
export function asLockd(source: string): string;
export function entriesOf(description: Description): Record<string, string>;
export function exportsOf(description: Description): object;
