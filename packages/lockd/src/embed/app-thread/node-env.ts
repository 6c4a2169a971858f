/** Distinguishes a deployment from tests and development. `CI` is no evidence, because some builders set it in every image. */

/** Returns `NODE_ENV`, or undefined if it is empty. Unlike Jest and Vitest, `node --test` does not set it to `test`. */
export function nodeEnv(): string | undefined {
  return process.env['NODE_ENV'] || (process.env['NODE_TEST_CONTEXT'] ? 'test' : undefined);
}

/** Whether a value of `NODE_ENV` is that of a deployment, such as `production`, `prod` or `staging`. */
export function isDeployment(environment: string | undefined): boolean {
  return environment !== undefined && environment !== 'test' && environment !== 'development';
}
