/**
 * A period in which an injected fault was active, so that the checkers relax their time bounds. If `client` is set, the
 * fault affected only that client. Otherwise it affected all clients.
 */
export interface Exemption {
  readonly fromNs: number;
  readonly toNs: number;
  readonly client?: string;
}

/**
 * The extra delay allowed for `client` between the two instants: 0 without a fault, or `byNodesNs` if a fault affected
 * all clients. `undefined` if a fault affected this client itself, in which case there is no bound.
 */
export function delayNs(
  exemptions: readonly Exemption[],
  fromNs: number,
  toNs: number,
  client: string,
  byNodesNs: number,
): number | undefined {
  const inTheWay = exemptions.filter((exemption) => exemption.fromNs < toNs && exemption.toNs > fromNs);
  if (inTheWay.some((exemption) => exemption.client === client)) return undefined;
  return inTheWay.some((exemption) => exemption.client === undefined) ? byNodesNs : 0;
}
