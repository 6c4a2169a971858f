export function findBreaks(
  releases: readonly (readonly { name: string; before: string; after: string }[])[],
  options?: {
    handles?: readonly string[];
    internals?: readonly string[];
    isExact?: () => boolean;
    lib?: readonly string[];
  },
): string[][];
