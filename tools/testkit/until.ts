/** The timeout of a test. It only detects a hang: on a busy machine, a test can take ten times as long as usual. */
export const HANG_MS = 120_000;
/** The default timeout of a wait. It ends before the test does, so that the error names what was awaited. */
export const WAIT_MS = HANG_MS * 0.75;

export type Look<Value> = () => Value | undefined | false | Promise<Value | undefined | false>;

/** Like `until`, but resolves to undefined after `timeoutMs`, or when `signal` aborts. */
export async function waitFor<Value>(
  look: Look<Value>,
  timeoutMs: number,
  intervalMs?: number,
  signal?: AbortSignal,
): Promise<Value | undefined> {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    const value = await look();
    if (value !== undefined && value !== false) return value;
    if (performance.now() >= endMs || signal?.aborted) return undefined;
    await new Promise((resolve) => setTimeout(resolve, intervalMs ?? 50));
  }
}

/** Polls until the value is neither undefined nor false. Rejects after `timeoutMs`, with `what` in the error. */
export async function until<Value>(
  what: string,
  look: Look<Value>,
  timeoutMs = WAIT_MS,
  intervalMs = 10,
): Promise<Value> {
  const value = await waitFor(look, timeoutMs, intervalMs);
  if (value === undefined) throw new Error(`waited ${timeoutMs} ms for ${what}`);
  return value;
}

/** The value of `promise`, or undefined if it takes longer than `timeoutMs`. Rejections pass through. */
export async function within<Value>(promise: Promise<Value>, timeoutMs: number): Promise<Value | undefined> {
  if (timeoutMs === Infinity) return await promise;
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<undefined>((resolve) => {
    timer = setTimeout(resolve, timeoutMs, undefined);
  });
  return await Promise.race([promise, late]).finally(() => clearTimeout(timer));
}
