/** A request to the baseline server. `wants` is 1 to acquire the lock, and 0 to release it. */
export type PipelineRequest = readonly [id: number, wants: 0 | 1, name: string];

/**
 * The requests that a client sends in one event loop iteration. The leader responds with the IDs of completed requests.
 */
export type PipelineFrame = readonly PipelineRequest[];
