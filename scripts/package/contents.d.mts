export function asLockd(source: string): string;
