/** The middle value, or the mean of the two middle ones. Throws on an empty list, which has no median. */
export function median(values: readonly number[]): number {
  if (values.length === 0) throw new RangeError('median of no values');
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] as number;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] as number) + upper) / 2;
}

/** Returns the range (maximum minus minimum) as a percentage of the median, to show how much repeated runs vary. */
export function spreadPercent(values: readonly number[]): number {
  const middle = median(values);
  return middle === 0 ? 0 : ((Math.max(...values) - Math.min(...values)) / middle) * 100;
}

/**
 * Returns Jain's fairness index for n shares: 1 if all shares are equal (or all are 0), and 1/n if only one share is
 * nonzero.
 */
export function jainFairness(shares: readonly number[]): number {
  let sum = 0;
  let sumOfSquares = 0;
  for (const share of shares) {
    sum += share;
    sumOfSquares += share * share;
  }
  return sumOfSquares === 0 ? 1 : (sum * sum) / (shares.length * sumOfSquares);
}
