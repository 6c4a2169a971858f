export const HANG_MS = 120_000;
export const WAIT_MS = HANG_MS * 0.75;

export async function waitFor(look, timeoutMs, intervalMs, signal) {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    const value = await look();
    if (value !== undefined && value !== false) return value;
    if (performance.now() >= endMs || signal?.aborted) return undefined;
    await new Promise((resolve) => setTimeout(resolve, intervalMs ?? 50));
  }
}

export async function until(what, look, timeoutMs = WAIT_MS, intervalMs = 10) {
  const value = await waitFor(look, timeoutMs, intervalMs);
  if (value === undefined) throw new Error(`waited ${timeoutMs} ms for ${what}`);
  return value;
}

export async function within(promise, timeoutMs) {
  if (timeoutMs === Infinity) return await promise;
  let timer;
  const late = new Promise((resolve) => {
    timer = setTimeout(resolve, timeoutMs);
  });
  return await Promise.race([promise, late]).finally(() => clearTimeout(timer));
}
