/** The stack of an error, or what else was thrown. */
export function errorText(error: unknown): string {
  return Error.isError(error) ? (error.stack ?? error.message) : String(error);
}
