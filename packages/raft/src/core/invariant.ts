/** A bug in this package: the node is in a state that the algorithm excludes. The process must stop. */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation';
}

/**
 * Throws {@link InvariantViolation} unless `condition` holds. Also active in production. Pass a function for a message
 * with interpolated values, because building the string takes longer than most checks.
 */
export function invariant(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantViolation(typeof message === 'string' ? message : message());
}

/** For the `default` branch of a switch over a closed union. The type check fails if a case is missing. */
export function assertNever(value: never): never {
  throw new InvariantViolation(`unhandled case: ${JSON.stringify(value)}`);
}
