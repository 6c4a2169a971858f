/**
 * A period in which a fault was active, so that time bounds are relaxed. `client` is the only client affected. Without
 * `client`, the fault affected all of them.
 */
export interface Excuse {
  readonly fromNs: number;
  readonly toNs: number;
  readonly client?: string;
}

/**
 * The extra delay allowed for `client` between the two instants: 0 without a fault, or `byNodesNs` if a fault affected
 * all clients. `undefined` if a fault affected this client itself, in which case there is no bound.
 */
export function delayNs(
  excuses: readonly Excuse[],
  fromNs: number,
  toNs: number,
  client: string,
  byNodesNs: number,
): number | undefined {
  const inTheWay = excuses.filter((excuse) => excuse.fromNs < toNs && excuse.toNs > fromNs);
  if (inTheWay.some((excuse) => excuse.client === client)) return undefined;
  return inTheWay.some((excuse) => excuse.client === undefined) ? byNodesNs : 0;
}
