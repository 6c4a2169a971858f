export function findBreaks(
  releases: readonly (readonly { name: string; before: string; after: string }[])[],
  options?: {
    handles?: readonly string[];
    lib?: readonly string[];
  },
): string[][];
