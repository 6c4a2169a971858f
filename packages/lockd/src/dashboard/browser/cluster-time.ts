/** The cluster's time. All times in replies come from the nodes' clocks, and the browser's clock may be wrong. */

let offsetMs = 0;

/** Milliseconds since the Unix epoch. It is the browser's time until a node has reported its own. */
export function clusterNowMs(): number {
  return Date.now() + offsetMs;
}

/** Runs a request whose reply may have the node's time, and adjusts `clusterNowMs` to it. */
export async function withClockSync<Reply extends { readonly wallMs?: number | undefined }>(
  request: () => Promise<Reply>,
): Promise<Reply> {
  const sentMs = Date.now();
  const reply = await request();
  // The node read its clock at some time during the request. The least change that fits keeps latency from causing jitter.
  if (reply.wallMs !== undefined)
    offsetMs = Math.min(Math.max(offsetMs, reply.wallMs - Date.now()), reply.wallMs - sentMs);
  return reply;
}
