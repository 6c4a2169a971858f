/**
 * How a request shares its name with others. Also the lowest two bits of a request's flags. A `latch` request (level 2) only waits for a latch to open, and
 * never holds anything.
 */
export const MODE = { exclusive: 0, shared: 1, permit: 2, latch: 3 } as const;
export type Mode = (typeof MODE)[keyof typeof MODE];
